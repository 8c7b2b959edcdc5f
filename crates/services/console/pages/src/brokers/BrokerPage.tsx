// One broker: its disks, its settings, and the versions that it supports.

import type { Broker, Feature, LogDir } from "../api/cluster";
import { brokerActions } from "../balancing/actions";
import { Configs } from "../configs/Configs";
import { HistoryChart } from "../history/HistoryChart";
import {
  api,
  Card,
  type Column,
  common,
  Empty,
  formatBytes,
  formatNumber,
  Loaded,
  Menu,
  may,
  Page,
  type PageProps,
  Stat,
  Stats,
  Table,
  Tabs,
  ui,
  useLoad,
  Visible,
  visibleText,
} from "../kit";
import { addressOf, DiskUse, StateBadges } from "./parts";
import { t } from "./texts";

const range = (row: { min_version: number; max_version: number }) => `${row.min_version}–${row.max_version}`;

const diskColumns: Column<LogDir>[] = [
  { title: t.path, cell: (directory) => <Visible text={directory.path} /> },
  { title: common.state, cell: (directory) => <StateBadges online={directory.online} /> },
  { title: t.replicas, isNumber: true, isMinor: true, cell: (directory) => formatNumber(directory.replicas) },
  { title: t.size, isNumber: true, isMinor: true, cell: (directory) => formatBytes(directory.size) },
  { title: t.disk, cell: (directory) => <DiskUse {...directory} /> },
];

const featureColumns: Column<Feature>[] = [
  { title: common.name, cell: (feature) => feature.name },
  { title: t.level, isNumber: true, cell: (feature) => feature.level },
  { title: t.supported, isNumber: true, cell: range },
];

const apiColumns: Column<Broker["apis"][number]>[] = [
  { title: common.name, cell: (request) => request.name },
  { title: t.key, isNumber: true, cell: (request) => request.key },
  { title: t.supported, isNumber: true, cell: range },
];

const TABS = [
  { name: "disks", needs: ["describe"] },
  { name: "charts", needs: ["describe"] },
  { name: "configs", needs: ["describe_configs"] },
  { name: "versions", needs: [] },
] as const;

export function BrokerPage({ params }: PageProps) {
  const id = params.broker ?? "";
  const offered = TABS.filter(({ name, needs }) => name === params.tab || may(...needs));
  const tab = params.tab ?? offered[0]?.name ?? "";
  const load = useLoad<Broker>(api`/brokers/${id}`, { isCached: true });
  const tabs = offered.map(({ name }) => ({
    id: name,
    title: t[name],
    href: ui`/brokers/${id}/${name}`,
  }));
  const place =
    load.data && [addressOf(load.data), load.data.rack && `${t.rack} ${load.data.rack}`].filter(Boolean).join(" · ");
  return (
    <Page
      title={`${common.broker} ${id}`}
      hint={place && visibleText(place)}
      parent={{ title: t.brokers, href: ui`/brokers` }}
      badges={load.data && <StateBadges {...load.data} />}
      actions={load.data && <Menu title={common.actions} items={brokerActions(load.data.id, load.data.intent)} />}
    >
      <Loaded load={load}>
        {(broker) => (
          <>
            <Stats>
              <Stat label={t.leaders} value={formatNumber(broker.leaders)} />
              <Stat label={t.replicas} value={formatNumber(broker.replicas)} />
              <Stat
                label={t.outOfSync}
                value={formatNumber(broker.out_of_sync)}
                tone={broker.out_of_sync > 0 ? "bad" : undefined}
              />
              <Stat label={t.size} value={formatBytes(broker.size)} />
              <Stat label={t.version} value={broker.version ?? "–"} />
            </Stats>
            <Tabs tabs={tabs} current={tab} />
            {tab === "disks" && (
              <Table
                columns={diskColumns}
                rows={broker.log_dirs}
                rowKey={(row) => row.path}
                empty={<Empty title={common.unknown} />}
              />
            )}
            {tab === "charts" && <HistoryChart kind="broker" name={id} />}
            {tab === "configs" && <Configs kind="broker" name={id} mayChange={may("alter_configs")} />}
            {tab === "versions" && <Versions broker={broker} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Versions({ broker }: { broker: Broker }) {
  return (
    <div class="columns">
      <Card title={t.features}>
        <Table columns={featureColumns} rows={broker.features} rowKey={(feature) => feature.name} />
      </Card>
      <Card title={t.apis}>
        <Table columns={apiColumns} rows={broker.apis} rowKey={(request) => request.key} />
      </Card>
    </div>
  );
}
