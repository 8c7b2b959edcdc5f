// Health first, then the main figures, their course, and the topics and groups that matter most.

import type { BrokerRow, Overview, TopicRow } from "../api/cluster";
import { addressOf } from "../brokers/parts";
import { groupColumns } from "../groups/columns";
import { HistoryChart } from "../history/HistoryChart";
import {
  api,
  Card,
  type Column,
  CopyButton,
  common,
  Empty,
  formatBytes,
  formatCompact,
  formatNumber,
  formatRate,
  HiddenNotice,
  type Listed,
  Loaded,
  may,
  mayMissGroups,
  mayMissTopics,
  Page,
  Stat,
  Stats,
  Table,
  ui,
  useLoad,
  withQuery,
} from "../kit";
import { LettersStat } from "../queues/DeadLetters";
import { CreateTopicButton } from "../topics/CreateTopic";
import { topicColumns } from "../topics/columns";
import { Health } from "./Health";
import { t } from "./texts";

export function OverviewPage() {
  const load = useLoad<Overview>(api`/overview?services=false`, { isCached: true, refreshMs: 3000 });
  return (
    <Page title={t.overview}>
      <Loaded load={load}>
        {(overview) => (
          <>
            <Health overview={overview} />
            {mayMissTopics() && <HiddenNotice title={mayMissGroups() ? common.hiddenBoth : common.hiddenTopics} />}
            {overview.topics === 0 && !mayMissTopics() && <FirstSteps />}
            <Figures overview={overview} />
            {overview.topics > 0 && may("describe") && <HistoryChart kind="cluster" />}
            {overview.topics > 0 && <Rankings overview={overview} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function FirstSteps() {
  const brokers = useLoad<Listed<BrokerRow>>(api`/brokers`, { refreshMs: 0 }).data?.items ?? [];
  const servers = brokers
    .filter((broker) => broker.online)
    .slice(0, 3)
    .map(addressOf)
    .join(",");
  return (
    <Card title={t.welcome}>
      <ol class="steps">
        {t.steps.map((step) => (
          <li key={step}>{step}</li>
        ))}
      </ol>
      <div class="row">
        <CreateTopicButton />
        <span class="spacer" />
        {servers && (
          <>
            <span class="muted">{t.connectTo}</span>
            <code>{servers}</code>
            <CopyButton text={servers} />
          </>
        )}
      </div>
    </Card>
  );
}

function Figures({ overview }: { overview: Overview }) {
  const { brokers_online, brokers_total, controller, groups, disk_usable } = overview;
  const isBrokerMissing = overview.findings.some(
    ({ kind }) => kind === "brokers_offline" || kind === "brokers_unreachable",
  );
  const shown = (figure: number | null, text: string) => (figure === null && !overview.loading ? common.unknown : text);
  return (
    <Stats>
      <Stat
        label={t.brokersOnline}
        value={`${brokers_online} / ${brokers_total}`}
        tone={isBrokerMissing ? "bad" : undefined}
        detail={controller !== null && t.controller(controller)}
        href={ui`/brokers`}
      />
      <Stat
        label={common.topics}
        value={formatNumber(overview.topics)}
        detail={t.partitions(overview.partitions)}
        href={ui`/topics`}
      />
      <Stat
        label={t.written}
        value={formatRate(overview.records_per_second)}
        detail={overview.bytes_per_second !== null && formatRate(overview.bytes_per_second, formatBytes)}
        href={withQuery(ui`/topics`, { sort: "-records_per_second" })}
      />
      <Stat
        label={t.lag}
        value={shown(overview.lag, formatCompact(overview.lag))}
        detail={groups !== null && t.groups(groups)}
        href={ui`/groups`}
      />
      <LettersStat letters={overview.dead_letters} href={withQuery(ui`/queues`, { sort: "-dead_letters" })} />
      {may("describe") && (
        <Stat
          label={t.stored}
          value={shown(overview.size, formatBytes(overview.size))}
          detail={disk_usable !== null && t.diskFree(formatBytes(disk_usable))}
          href={withQuery(ui`/topics`, { sort: "-size" })}
        />
      )}
    </Stats>
  );
}

function Rankings({ overview }: { overview: Overview }) {
  const { name, rate, records, size } = topicColumns;
  const topics = (title: string, rows: TopicRow[], columns: Column<TopicRow>[]) =>
    rows.length > 0 && (
      <Card title={title}>
        <Table rows={rows} rowKey={(topic) => topic.name} columns={columns} />
      </Card>
    );
  return (
    <div class="columns">
      {topics(t.busiest, overview.busiest_topics, [name, rate])}
      {topics(t.largest, overview.largest_topics, [name, records, size])}
      <Card title={t.lagging}>
        <Table
          rows={overview.lagging_groups}
          rowKey={(group) => group.id}
          columns={[groupColumns.id, groupColumns.status, groupColumns.lag]}
          empty={overview.lag === null ? <Empty title={common.noneKnown} /> : <Empty title={t.noLag} icon="good" />}
        />
      </Card>
    </div>
  );
}
