// All brokers, and the quorum of the controllers.

import type { BrokerRow, Quorum } from "../api/cluster";
import { brokerActions } from "../balancing/actions";
import {
  api,
  Badge,
  Card,
  type Column,
  common,
  Facts,
  formatAgo,
  formatBytes,
  formatNumber,
  LinkButton,
  List,
  Loaded,
  Menu,
  may,
  mayMissTopics,
  Page,
  Table,
  ui,
  useLoad,
  Visible,
} from "../kit";
import { BalanceLeaders } from "./BalanceLeaders";
import { LegacyClients } from "./LegacyClients";
import { addressOf, DiskUse, StateBadges } from "./parts";
import { t } from "./texts";

const columns: Column<BrokerRow>[] = [
  {
    title: common.broker,
    sort: "id",
    cell: ({ id }) => <a class="whole" href={ui`/brokers/${id}`}>{`${common.broker} ${id}`}</a>,
  },
  { title: common.state, sort: "online", cell: (broker) => <StateBadges {...broker} /> },
  { title: t.address, sort: "host", isMinor: true, cell: (broker) => <Visible text={addressOf(broker)} /> },
  { title: t.rack, sort: "rack", isMinor: true, cell: ({ rack }) => (rack ? <Visible text={rack} /> : "–") },
  { title: t.leaders, sort: "leaders", hint: t.leadersHint, isNumber: true, cell: (row) => formatNumber(row.leaders) },
  { title: t.replicas, sort: "replicas", isNumber: true, isMinor: true, cell: (row) => formatNumber(row.replicas) },
  {
    title: t.outOfSync,
    sort: "out_of_sync",
    isNumber: true,
    isMinor: true,
    cell: (row) => <span class={row.out_of_sync > 0 ? "bad" : ""}>{formatNumber(row.out_of_sync)}</span>,
  },
  { title: t.size, sort: "size", isNumber: true, isMinor: true, cell: (row) => formatBytes(row.size) },
  { title: t.disk, sort: "disk_usable", isMinor: true, cell: (broker) => <DiskUse {...broker} /> },
  { title: "", isNumber: true, cell: ({ id, intent }) => <Menu items={brokerActions(id, intent)} /> },
];

const memberColumns: Column<Quorum["members"][number]>[] = [
  { title: t.node, cell: (member) => member.id },
  { title: t.role, cell: ({ role }) => <Badge tone={role === "leader" ? "info" : "neutral"}>{t.roles[role]}</Badge> },
  {
    title: t.endOffset,
    isNumber: true,
    isMinor: true,
    cell: (member) => (member.log_end_offset < 0 ? "–" : formatNumber(member.log_end_offset)),
  },
  { title: t.lag, isNumber: true, cell: (member) => formatNumber(member.lag) },
  { title: t.caughtUp, isNumber: true, cell: (member) => formatAgo(member.last_caught_up_at) },
];

export function BrokersPage() {
  const actions = (
    <>
      <LinkButton needs={["describe", "describe_configs"]} href={ui`/balancing`}>
        {t.openBalancing}
      </LinkButton>
      <BalanceLeaders />
    </>
  );
  return (
    <Page title={t.brokers} hint={t.hint} actions={actions}>
      {mayMissTopics() && <p class="muted">{t.onlyVisible}</p>}
      <List
        url={api`/brokers`}
        columns={columns}
        rowKey={(broker) => broker.id}
        defaultSort="id"
        isCached
        refreshMs={3000}
      />
      {may("describe") && <QuorumCard />}
      {may("describe_configs") && <LegacyClients />}
    </Page>
  );
}

function QuorumCard() {
  return (
    <Card title={t.quorum}>
      <p class="muted">{t.quorumHint}</p>
      <Loaded load={useLoad<Quorum>(api`/quorum`)}>
        {(quorum) => (
          <>
            <Facts
              facts={[
                [t.metadataVersion, quorum.metadata_version ?? "–"],
                [t.epoch, formatNumber(quorum.epoch)],
                [t.highWatermark, formatNumber(quorum.high_watermark)],
              ]}
            />
            <Table columns={memberColumns} rows={quorum.members} rowKey={({ id, role }) => `${id} ${role}`} />
          </>
        )}
      </Loaded>
    </Card>
  );
}
