// The state of the backups, the recent ones, and the commands that use them.

import {
  api,
  Badge,
  Card,
  type Column,
  CopyButton,
  common,
  Empty,
  formatBytes,
  formatDuration,
  formatNumber,
  formatRanges,
  formatTime,
  HowToSet,
  Loaded,
  Notice,
  Page,
  Stat,
  Stats,
  Table,
  useLoad,
  Visible,
} from "../kit";
import { t } from "./texts";

interface Backup {
  number: number;
  time_ms: number;
  topics: number;
  bytes: number;
  partitions_behind: number;
  consistent?: boolean;
}

interface Report {
  url: string;
  encrypted: boolean;
  interval_ms: number;
  retention_ms: number;
  complete_ms: number | null;
  recent: Backup[];
}

interface Backups {
  report: Report | null;
  age_ms: number | null;
  failures: { broker: number; reason: string }[];
  brokers_without_backups: number[];
  unreachable_brokers: number[];
}

function State({ backup }: { backup: Backup }) {
  const behind = backup.partitions_behind;
  return (
    <span class="row">
      {behind === 0 ? <Badge tone="good">{t.complete}</Badge> : <Badge tone="warn">{t.behind(behind)}</Badge>}
      {backup.consistent === false && (
        <Badge tone="warn" title={t.noCutHint}>
          {t.noCut}
        </Badge>
      )}
    </span>
  );
}

const COLUMNS: Column<Backup>[] = [
  { title: t.backup, cell: (backup) => backup.number },
  { title: t.time, cell: (backup) => formatTime(backup.time_ms) },
  { title: common.state, cell: (backup) => <State backup={backup} /> },
  { title: common.topics, isNumber: true, isMinor: true, cell: (backup) => formatNumber(backup.topics) },
  { title: t.size, hint: t.sizeHint, isNumber: true, cell: (backup) => formatBytes(backup.bytes) },
];

function Problems({ backups }: { backups: Backups }) {
  const { report, failures, brokers_without_backups: without, unreachable_brokers: unreachable } = backups;
  // All brokers usually fail for the same reason.
  const reasons = [...new Set(failures.map(({ reason }) => reason))];
  const brokersWith = (text: string) => failures.filter(({ reason }) => reason === text).map(({ broker }) => broker);
  return (
    <>
      {reasons.map((reason) => (
        <Notice key={reason} tone="bad" title={t.fail(formatRanges(brokersWith(reason)))}>
          <Visible text={reason} />
        </Notice>
      ))}
      {unreachable.length > 0 && <Notice tone="warn" title={t.unreachable(formatRanges(unreachable))} />}
      {report && without.length > 0 && (
        <Notice tone="warn" title={t.without(formatRanges(without))}>
          {t.withoutHint}
        </Notice>
      )}
    </>
  );
}

function Figures({ report, ageMs }: { report: Report; ageMs: number | null }) {
  // The limit of the alert BarnabasBackupTooOld.
  const isTooOld = ageMs === null || ageMs > 3 * report.interval_ms + 60_000;
  return (
    <Stats>
      <Stat
        label={t.age}
        value={ageMs === null ? t.noneKnown : t.old(formatDuration(ageMs))}
        detail={ageMs !== null && formatTime(report.complete_ms)}
        tone={isTooOld ? "bad" : undefined}
      />
      <Stat label={t.interval} value={formatDuration(report.interval_ms)} />
      <Stat label={t.retention} value={formatDuration(report.retention_ms)} />
      <Stat label={t.encryption} value={report.encrypted ? t.on : t.off} detail={report.encrypted && t.keepKey} />
    </Stats>
  );
}

function shellWord(text: string): string {
  return /^[\w:/.-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

function Commands({ report }: { report: Report }) {
  const commands = [
    [t.now, "barnabas backup now server.properties"],
    [t.list, "barnabas backup list server.properties"],
    [t.verify, "barnabas backup verify server.properties"],
    [t.restoreTopic, "barnabas backup restore-topic server.properties --topic NAME --bootstrap-server HOST:PORT"],
    [t.restore, `barnabas restore new-node.properties --from ${shellWord(report.url)} --backup NUMBER`],
  ] as const;
  return (
    <Card title={t.commands}>
      <p class="muted">{t.commandsHint}</p>
      {commands.map(([purpose, command]) => (
        <div key={purpose} class="stack tight">
          <div class="toolbar">
            <p>{purpose}</p>
            <CopyButton text={command} />
          </div>
          <pre>{command}</pre>
        </div>
      ))}
    </Card>
  );
}

export function BackupsPage() {
  const load = useLoad<Backups>(api`/backups`);
  const report = load.data?.report;
  return (
    <Page title={t.backups} hint={report ? <Visible text={t.storedIn(report.url)} /> : undefined}>
      <Loaded load={load}>
        {(backups) => (
          <>
            <Problems backups={backups} />
            {report ? (
              <>
                <Figures report={report} ageMs={backups.age_ms} />
                <Table
                  columns={COLUMNS}
                  rows={report.recent}
                  rowKey={(backup) => backup.number}
                  empty={<Empty title={t.noneYet} icon="backups" />}
                />
                <Commands report={report} />
              </>
            ) : (
              <Card>
                <Empty title={t.none} icon="backups">
                  {t.noneHint}
                </Empty>
                <HowToSet purpose={t.turnOn} settings={["barnabas.backup.url=s3://my-bucket/production"]} />
              </Card>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
