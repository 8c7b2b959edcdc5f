// Why a connector or its tasks have failed, and the last record that each task has failed on.

import { Card, CopyButton, common, Facts, formatTime, Notice, TopicLink, Visible } from "../kit";
import { OpenMessage } from "../messages/OpenMessage";
import type { Connector, FailedRecord } from "./api";
import { t } from "./texts";

/** The tasks of a connector mostly fail for one reason. */
const SHOWN_MAX = 3;

export function Failures({ connector: { trace, failed, failed_records } }: { connector: Connector }) {
  const traces = Map.groupBy(failed, (task) => task.trace ?? "");
  const records = failed_records.toSorted((a, b) => b.time_ms - a.time_ms).slice(0, SHOWN_MAX);
  return (
    <>
      {trace !== null && <Trace title={t.connectorFailed} trace={trace} />}
      {[...traces].map(([trace, tasks]) => (
        <Trace key={tasks[0]?.id} title={t.tasksFailed(tasks.map((task) => task.id))} trace={trace} />
      ))}
      {records.map((record) => (
        <Failed key={record.task} record={record} />
      ))}
    </>
  );
}

/** Java names the real reason last. */
function reason(trace: string): string {
  const lines = trace.split(/\r?\n/);
  return lines.findLast((line) => line.startsWith("Caused by: "))?.slice("Caused by: ".length) ?? lines[0] ?? "";
}

function Trace({ title, trace }: { title: string; trace: string }) {
  return (
    <Notice tone="bad" title={title} action={<CopyButton text={trace} />}>
      <Visible text={reason(trace)} />
      {trace.trim().includes("\n") && (
        <details>
          <summary>{t.trace}</summary>
          <pre class="trace">
            <Visible text={trace.replaceAll("\r\n", "\n")} multiline />
          </pre>
        </details>
      )}
    </Notice>
  );
}

function Failed({ record }: { record: FailedRecord }) {
  const { topic, partition, offset } = record;
  const open = topic !== null && partition !== null && offset !== null && (
    <OpenMessage topic={topic} partition={partition} offset={offset}>
      {t.openRecord}
    </OpenMessage>
  );
  return (
    <Card title={t.failedRecord(record.task)} actions={open}>
      <p>
        <Visible text={record.error} multiline />
      </p>
      <Facts
        facts={[
          [t.time, formatTime(record.time_ms)],
          [t.stage, <Visible key="stage" text={record.stage} />],
          [common.topic, topic === null ? "–" : <TopicLink topic={topic} />],
          [common.partition, <Visible key="partition" text={String(record.source_partition ?? partition ?? "–")} />],
          [common.offset, <Visible key="offset" text={String(record.source_offset ?? offset ?? "–")} />],
        ]}
      />
      <Part title={t.key} part={record.key} />
      <Part title={t.value} part={record.value} />
    </Card>
  );
}

function Part({ title, part }: { title: string; part: string | null }) {
  if (part === null) return null;
  return (
    <section aria-label={title}>
      <p class="muted">{title}</p>
      <pre class="trace">
        <Visible text={part} multiline />
      </pre>
    </section>
  );
}
