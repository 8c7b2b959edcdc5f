// The page Balancing: a button for each job, the jobs that run, the load of the brokers, the mode, and pinned topics.

import { useState } from "preact/hooks";
import { BalanceLeaders } from "../brokers/BalanceLeaders";
import { StateBadges } from "../brokers/parts";
import {
  ActionButton,
  api,
  Badge,
  Button,
  Card,
  type Column,
  common,
  Field,
  FormDialog,
  formatBytes,
  formatNumber,
  formatPercent,
  LinkButton,
  Loaded,
  Page,
  SearchBox,
  Select,
  send,
  showDialog,
  Table,
  TopicLink,
  ui,
  useQuery,
  Visible,
} from "../kit";
import { type BrokerStatus, MODES, type Mode, type Status, useStatus } from "./api";
import { BrokerNotices, Jobs } from "./Jobs";
import { BalanceNow, ChangeFactor, RemoveBroker, StartMaintenance } from "./jobDialogs";
import { AddBroker, ReplaceNode } from "./nodeDialogs";
import { BalancingTabs, NoBalancer } from "./parts";
import { t } from "./texts";

const PINNED_SHOWN = 20;

const columns: Column<BrokerStatus>[] = [
  { title: common.broker, cell: ({ id }) => <a class="whole" href={ui`/brokers/${id}`}>{`${common.broker} ${id}`}</a> },
  {
    title: common.state,
    cell: (row) => (
      <span class="row">
        <StateBadges online={row.has_responded} unreachable={row.is_online} intent={row.state} />
        {row.failed_directories.length > 0 && <Badge tone="bad">{t.failedDisk}</Badge>}
      </span>
    ),
  },
  { title: t.rack, isMinor: true, cell: ({ rack }) => (rack ? <Visible text={rack} /> : "–") },
  { title: t.replicas, isNumber: true, cell: (row) => formatNumber(row.load.replicas) },
  { title: t.leaders, isNumber: true, cell: (row) => formatNumber(row.load.leaders) },
  {
    title: t.stored,
    isNumber: true,
    isMinor: true,
    cell: (row) => formatBytes(row.has_responded ? row.load.bytes : null),
  },
  {
    title: t.disk,
    isNumber: true,
    isMinor: true,
    cell: ({ disk_percent }) => formatPercent(disk_percent && disk_percent / 100),
  },
];

export function BalancingPage() {
  const load = useStatus();
  return (
    <Page title={t.balancing} hint={t.hint}>
      <BalancingTabs current="balancing" />
      <Loaded load={load}>
        {(status) => (
          <>
            <Buttons hasBalancer={status.mode !== null} />
            {status.mode === null && <NoBalancer>{t.balanceInstead}</NoBalancer>}
            <BrokerNotices status={status} isStale={load.error !== undefined} />
            <Jobs status={status} />
            <Table columns={columns} rows={status.brokers} rowKey={(row) => row.id} />
            {status.mode !== null && (
              <div class="columns">
                <ModeCard mode={status.mode} />
                <Pinned status={status} />
              </div>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}

/** A user who can change nothing has these buttons too, for their dry runs. */
function Buttons({ hasBalancer }: { hasBalancer: boolean }) {
  return (
    <div class="row">
      {hasBalancer ? (
        <Button kind="primary" onClick={() => showDialog(<BalanceNow />)}>
          {t.balanceNow}
        </Button>
      ) : (
        <LinkButton kind="primary" href={ui`/reassignment`}>
          {t.balanceNow}
        </LinkButton>
      )}
      <Button onClick={() => showDialog(<AddBroker />)}>{t.addBroker}</Button>
      <Button onClick={() => showDialog(<RemoveBroker />)}>{t.removeBroker}</Button>
      <Button onClick={() => showDialog(<StartMaintenance />)}>{t.startMaintenance}</Button>
      <Button onClick={() => showDialog(<ReplaceNode />)}>{t.replaceNode}</Button>
      <Button onClick={() => showDialog(<ChangeFactor />)}>{t.changeFactor}</Button>
      <BalanceLeaders />
    </div>
  );
}

function ModeCard({ mode }: { mode: Mode }) {
  const change = (
    <Button writes needs={["alter", "alter_configs"]} onClick={() => showDialog(<ChangeMode now={mode} />)}>
      {t.changeMode}
    </Button>
  );
  return (
    <Card title={t.automatic} actions={change}>
      <strong>{t.modes[mode]}</strong>
      <p class="muted">{t.modeHints[mode]}</p>
    </Card>
  );
}

function ChangeMode({ now }: { now: Mode }) {
  const [mode, setMode] = useState(now);
  return (
    <FormDialog title={t.automatic} submit={common.save} onSubmit={() => send("PUT", api`/balancer/mode`, { mode })}>
      <Field label={t.mode} hint={t.modeHints[mode]}>
        <Select value={mode} onChange={setMode} options={MODES.map((one) => [one, t.modes[one]])} />
      </Field>
      <code>{`barnabas.balancer.mode=${mode}`}</code>
    </FormDialog>
  );
}

const pinnedColumns: Column<string>[] = [
  { title: common.topic, cell: (topic) => <TopicLink topic={topic} /> },
  {
    title: "",
    isNumber: true,
    cell: (topic) => (
      <ActionButton
        kind="quiet"
        writes
        needs={["alter", "alter_configs"]}
        action={() => send("DELETE", api`/balancer/pinned/${topic}`)}
      >
        {t.unpin}
      </ActionButton>
    ),
  },
];

function Pinned({ status: { pinned_topics } }: { status: Status }) {
  const [search, setSearch] = useQuery("search");
  const found = pinned_topics.filter((topic) => topic.includes(search));
  const box = (pinned_topics.length > PINNED_SHOWN || search !== "") && (
    <SearchBox value={search} onChange={setSearch} />
  );
  return (
    <Card title={t.pinned} actions={box}>
      <p class="muted">{pinned_topics.length > 0 ? t.pinnedHint : t.nonePinned}</p>
      {found.length > 0 && (
        <Table columns={pinnedColumns} rows={found.slice(0, PINNED_SHOWN)} rowKey={(topic) => topic} />
      )}
      {found.length > PINNED_SHOWN && <p class="muted">{t.more(found.length - PINNED_SHOWN)}</p>}
    </Card>
  );
}
