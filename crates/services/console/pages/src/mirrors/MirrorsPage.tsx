// The mirrors, and the lag of their topics.

import {
  api,
  Badge,
  type Column,
  common,
  Empty,
  formatNumber,
  formatSeconds,
  List,
  type Listed,
  Notice,
  Page,
  type Tone,
  TopicLink,
  useLoad,
  Visible,
} from "../kit";
import { t } from "./texts";

const TONES = {
  mirroring: "good",
  failing: "bad",
  paused: "warn",
  promoting: "info",
  stopping: "info",
  stopped: "neutral",
} as const satisfies Record<string, Tone>;

interface MirrorRow {
  mirror: string;
  source: string;
  problem: string | null;
  problem_count: number;
  waiting: string | null;
}

interface TopicRow {
  topic: string;
  mirror: string;
  state: keyof typeof TONES;
  partitions: number;
  lag_records: number | null;
  lag_seconds: number | null;
  skipped_records: number | null;
  problem: string | null;
  defects: string[];
}

const SHOWN_DEFECTS_MAX = 3;

function Problems({ row: { problem, defects } }: { row: TopicRow }) {
  const isOther = problem !== null && !defects.some((defect) => problem.startsWith(defect));
  const lines = [...(isOther ? [problem] : []), ...defects.slice(0, SHOWN_DEFECTS_MAX)];
  return (
    <>
      {lines.map((line) => (
        <p key={line}>
          <Visible text={line} />
        </p>
      ))}
      {defects.length > 0 && <p class="muted">{t.repair(defects.length)}</p>}
    </>
  );
}

const columns: Column<TopicRow>[] = [
  { title: common.topic, sort: "topic", cell: (row) => <TopicLink topic={row.topic} /> },
  { title: t.mirror, sort: "mirror", isMinor: true, cell: (row) => row.mirror },
  {
    title: common.state,
    sort: "state",
    cell: (row) => (
      <span class="row">
        <Badge tone={TONES[row.state]}>{t[row.state]}</Badge>
        {row.defects.length > 0 && <Badge tone="bad">{t.incomplete}</Badge>}
      </span>
    ),
  },
  {
    title: t.partitions,
    sort: "partitions",
    isNumber: true,
    isMinor: true,
    cell: (row) => formatNumber(row.partitions),
  },
  { title: t.lagRecords, sort: "lag_records", isNumber: true, cell: (row) => formatNumber(row.lag_records) },
  {
    title: t.lagTime,
    hint: t.lagTimeHint,
    sort: "lag_seconds",
    isNumber: true,
    cell: (row) => formatSeconds(row.lag_seconds),
  },
  {
    title: t.skipped,
    hint: t.skippedHint,
    isNumber: true,
    appliesTo: (row) => Boolean(row.skipped_records),
    cell: (row) => formatNumber(row.skipped_records),
  },
  {
    title: t.problem,
    isMinor: true,
    appliesTo: (row) => row.problem !== null || row.defects.length > 0,
    cell: (row) => <Problems row={row} />,
  },
];

function Summary({ row }: { row: MirrorRow }) {
  if (row.problem !== null) {
    return (
      <Notice tone="bad" title={t.fails(row.mirror, row.problem_count)}>
        <Visible text={row.problem} />
      </Notice>
    );
  }
  if (row.waiting !== null) {
    return (
      <Notice tone="warn" title={t.waits(row.mirror)}>
        <Visible text={row.waiting} />
      </Notice>
    );
  }
  return <Notice title={<Visible text={t.copies(row.mirror, row.source)} />} />;
}

export function MirrorsPage() {
  const mirrors = useLoad<Listed<MirrorRow>>(api`/mirrors`);
  const none = (
    <Empty title={t.none} icon="copy" action={<code>barnabas mirror create NAME --source HOST:PORT</code>}>
      {t.noneHint}
    </Empty>
  );
  return (
    <Page title={t.mirrors} hint={t.hint}>
      {mirrors.data?.items.map((row) => (
        <Summary key={row.mirror} row={row} />
      ))}
      <List
        url={api`/mirrors/topics`}
        columns={columns}
        rowKey={(row) => row.topic}
        defaultSort="topic"
        searchHint={t.search}
        empty={none}
      />
    </Page>
  );
}
