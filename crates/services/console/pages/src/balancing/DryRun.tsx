// The dry run of a job, which follows the inputs of its dialog.

import { useEffect, useState } from "preact/hooks";
import {
  api,
  type Column,
  common,
  ErrorNotice,
  formatBytes,
  formatNumber,
  type Load,
  Notice,
  Spinner,
  Stat,
  Stats,
  send,
  Table,
  Visible,
} from "../kit";
import type { BrokerLoad, Job, JobPlan, PlannedMove, Reason, StopSafety } from "./api";
import { MOVES_SHOWN, moveColumns, Sentences, TopicLinks } from "./parts";
import { t } from "./texts";

/** A plan reads the whole cluster, so it waits until the user pauses. */
const PAUSE_MS = 200;

export function useDryRun(job: Job | undefined): Load<JobPlan> {
  const asked = JSON.stringify(job);
  const [last, setLast] = useState<{ asked?: string; data?: JobPlan; error?: unknown }>({});
  useEffect(() => {
    if (asked === undefined) return;
    let isCurrent = true;
    const plan = () =>
      send<JobPlan>("POST", api`/balancer/plan`, JSON.parse(asked)).then(
        (data) => isCurrent && setLast({ asked, data }),
        (error: unknown) => isCurrent && setLast({ asked, error }),
      );
    const timer = setTimeout(plan, PAUSE_MS);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [asked]);
  return last.asked === asked ? { ...last, isLoading: false } : { isLoading: job !== undefined };
}

type Change = JobPlan["brokers"][number];

function changeOf(field: keyof BrokerLoad, format = formatNumber) {
  return ({ before, after }: Change) =>
    before[field] === after[field] ? format(after[field]) : `${format(before[field])} → ${format(after[field])}`;
}

const brokerColumns: Column<Change>[] = [
  { title: common.broker, cell: (row) => row.id },
  { title: t.rack, isMinor: true, cell: ({ rack }) => (rack ? <Visible text={rack} /> : "–") },
  { title: t.replicas, isNumber: true, cell: changeOf("replicas") },
  { title: t.preferredLeaders, isNumber: true, cell: changeOf("leaders") },
  { title: t.stored, isNumber: true, isMinor: true, cell: changeOf("bytes", formatBytes) },
];

const plannedColumns: Column<PlannedMove>[] = [
  ...moveColumns,
  { title: t.to, cell: ({ to, directory }) => (directory ? <Visible text={directory} /> : to.join(", ")) },
  { title: t.toCopy, isNumber: true, isMinor: true, cell: (move) => formatBytes(move.bytes) },
  { title: t.reason, cell: (move) => t.reasons[move.reason] },
];

export function DryRun({ load }: { load: Load<JobPlan> }) {
  if (load.error !== undefined) return <ErrorNotice error={load.error} />;
  const plan = load.data;
  if (plan === undefined) return load.isLoading ? <Spinner /> : null;
  if (plan.refusals.length > 0) {
    return (
      <Notice tone="bad" title={t.refused}>
        <Sentences sentences={plan.refusals} />
      </Notice>
    );
  }
  return (
    <>
      <p class="muted">{t.dryRun}</p>
      {plan.warnings.length > 0 && (
        <Notice tone="warn">
          <Sentences sentences={plan.warnings} />
        </Notice>
      )}
      {plan.pinned_topics.length > 0 && (
        <Notice title={t.pinnedStay}>
          <TopicLinks topics={plan.pinned_topics} />
        </Notice>
      )}
      {plan.stop_safety ? <Outlook safety={plan.stop_safety} /> : <Moves plan={plan} />}
    </>
  );
}

function Outlook({ safety }: { safety: StopSafety }) {
  return (
    <>
      {safety.never_safe.length > 0 ? (
        <Notice tone="warn" title={t.stopHarms}>
          <Sentences sentences={safety.never_safe} />
        </Notice>
      ) : (
        <Notice tone="good">{t.willBeSafe}</Notice>
      )}
      {safety.waiting_for.length > 0 && (
        <Notice title={t.willWaitFor}>
          <Sentences sentences={safety.waiting_for} />
        </Notice>
      )}
    </>
  );
}

function Moves({ plan }: { plan: JobPlan }) {
  const reasons = Object.entries(plan.reasons) as [Reason, number][];
  const total = reasons.reduce((sum, [, count]) => sum + count, 0);
  if (total === 0) return <Notice tone="good">{t.nothingToMove}</Notice>;
  const why = reasons.map(([reason, count]) => `${t.reasons[reason]} ${formatNumber(count)}`).join(" · ");
  return (
    <>
      <Stats>
        <Stat label={t.moves} value={formatNumber(total)} detail={why} />
        <Stat label={t.toCopy} value={formatBytes(plan.bytes)} />
      </Stats>
      <Table columns={brokerColumns} rows={plan.brokers} rowKey={(row) => row.id} />
      <details>
        <summary>{t.showMoves}</summary>
        <Table
          columns={plannedColumns}
          rows={plan.moves.slice(0, MOVES_SHOWN)}
          rowKey={(move) => `${move.topic}/${move.partition}/${move.from}/${move.directory}`}
        />
        {total > MOVES_SHOWN && <p class="muted">{t.more(total - MOVES_SHOWN)}</p>}
      </details>
    </>
  );
}
