// A plan with its cost, and the button that starts it.

import { useEffect, useMemo, useState } from "preact/hooks";
import type { Changed, Move, Plan, StartRequest } from "../api/cluster";
import { t as balancing } from "../balancing/texts";
import {
  api,
  Card,
  type Column,
  common,
  Form,
  formatBytes,
  formatDuration,
  formatNumber,
  isReadOnly,
  LinkButton,
  may,
  Notice,
  Stat,
  Stats,
  send,
  Table,
  toast,
} from "../kit";
import { bytesPerSecond, placeColumns, placeKey, ThrottleField, tellFailures } from "./parts";
import { t } from "./texts";

const MOVES_SHOWN = 20;
const THROTTLE_MIB = 50;

function change(before: number, after: number): string {
  return before === after ? formatNumber(after) : `${formatNumber(before)} → ${formatNumber(after)}`;
}

const brokerColumns: Column<Plan["brokers"][number]>[] = [
  { title: common.broker, cell: (row) => row.id },
  { title: t.replicas, isNumber: true, cell: (row) => change(row.replicas_before, row.replicas_after) },
  { title: t.leaders, isNumber: true, isMinor: true, cell: (row) => change(row.leaders_before, row.leaders_after) },
  { title: t.bytesIn, isNumber: true, cell: (row) => formatBytes(row.bytes_in) },
  { title: t.bytesOut, isNumber: true, cell: (row) => formatBytes(row.bytes_out) },
];

const moveColumns: Column<Move>[] = [
  ...placeColumns,
  { title: t.from, cell: (row) => row.from.join(", ") },
  { title: t.to, cell: (row) => row.to.join(", ") },
  { title: t.size, isNumber: true, isMinor: true, cell: (row) => formatBytes(row.bytes) },
  { title: balancing.reason, isMinor: true, cell: (row) => balancing.reasons[row.reason] },
];

function Download({ moves }: { moves: Move[] }) {
  const href = useMemo(() => {
    const partitions = moves.map(({ topic, partition, to }) => ({ topic, partition, replicas: to }));
    return URL.createObjectURL(new Blob([JSON.stringify({ version: 1, partitions })], { type: "application/json" }));
  }, [moves]);
  useEffect(() => () => URL.revokeObjectURL(href), [href]);
  return (
    <LinkButton kind="quiet" icon="download" href={href} download="reassignment.json">
      {t.download}
    </LinkButton>
  );
}

export function PlanView({ plan, onStarted }: { plan: Plan; onStarted: () => void }) {
  const [mib, setMib] = useState<number | null>(THROTTLE_MIB);
  if (plan.moves.length === 0) {
    return (
      <Notice tone="good" title={t.balanced}>
        {t.balancedHint}
      </Notice>
    );
  }
  const rate = bytesPerSecond(mib);
  const start = async () => {
    const moves = plan.moves.map(({ topic, partition, to }) => ({ topic, partition, to }));
    const request: StartRequest = { moves, throttle_bytes_per_second: rate ?? undefined };
    const { partitions, failed } = await send<Changed>("POST", api`/reassignments`, request);
    toast(t.started(formatNumber(partitions)));
    tellFailures(failed);
    onStarted();
    scrollTo(0, 0);
  };
  const mostReceived = Math.max(...plan.brokers.map((broker) => broker.bytes_in));
  const hidden = plan.moves.length - MOVES_SHOWN;
  return (
    <Card title={t.plan} actions={<Download moves={plan.moves} />}>
      <Stats>
        <Stat label={t.moves} value={formatNumber(plan.moves.length)} detail={t.ofAll(formatNumber(plan.partitions))} />
        <Stat label={t.copies} value={formatNumber(plan.replicas_to_copy)} />
        <Stat label={t.size} value={formatBytes(plan.bytes)} />
        <Stat
          label={t.duration}
          value={formatDuration(rate ? (mostReceived / rate) * 1000 : null)}
          detail={t.atLeast}
        />
      </Stats>
      <Table columns={brokerColumns} rows={plan.brokers} rowKey={(row) => row.id} />
      <Table columns={moveColumns} rows={plan.moves.slice(0, MOVES_SHOWN)} rowKey={placeKey} />
      {hidden > 0 && <p class="muted">{t.more(formatNumber(hidden))}</p>}
      {!isReadOnly() && may("alter") && (
        <Form submit={t.start} onSubmit={start}>
          <ThrottleField value={mib} onChange={setMib} />
        </Form>
      )}
    </Card>
  );
}
