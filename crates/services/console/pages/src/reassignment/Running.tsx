// The moves that run: their progress, their speed limit, and their cancellation.

import { useState } from "preact/hooks";
import type { Changed, MovingRow, Reassignments } from "../api/cluster";
import { useStatus } from "../balancing/api";
import {
  ActionButton,
  api,
  Button,
  Card,
  type Column,
  ConfirmDialog,
  common,
  FormDialog,
  formatBytes,
  formatNumber,
  formatPercent,
  formatRate,
  LinkButton,
  List,
  Notice,
  Progress,
  Stat,
  Stats,
  send,
  showDialog,
  ui,
} from "../kit";
import { bytesPerSecond, MIB, placeColumns, placeKey, ThrottleField, tellFailures } from "./parts";
import { t } from "./texts";

function fractionOf({ bytes, bytes_copied }: Pick<MovingRow, "bytes" | "bytes_copied">): number {
  return bytes ? (bytes_copied ?? 0) / bytes : 0;
}

const columns: Column<MovingRow>[] = [
  ...placeColumns,
  { title: t.adding, cell: (row) => row.adding.join(", ") },
  { title: t.removing, isMinor: true, cell: (row) => row.removing.join(", ") },
  { title: t.size, sort: "bytes", isNumber: true, cell: (row) => formatBytes(row.bytes) },
  { title: t.progress, cell: (row) => <Progress fraction={fractionOf(row)} label={t.progress} /> },
];

function setThrottle(bytes_per_second: number | null) {
  return send("PUT", api`/reassignments/throttle`, { bytes_per_second });
}

function ChangeThrottle({ rate }: { rate: number | null }) {
  const [mib, setMib] = useState(rate === null ? null : rate / MIB);
  return (
    <FormDialog title={t.changeThrottle} submit={common.save} onSubmit={() => setThrottle(bytesPerSecond(mib))}>
      <ThrottleField value={mib} onChange={setMib} />
    </FormDialog>
  );
}

function Cancel() {
  const cancel = async () => tellFailures((await send<Changed>("POST", api`/reassignments/cancel`, {})).failed);
  return (
    <ConfirmDialog title={t.cancelMoves} submit={t.cancelMoves} onSubmit={cancel}>
      {t.cancelHint}
    </ConfirmDialog>
  );
}

/** Cancelling one of the balancer's moves would pin its topic, and leave the job running. */
function BalancerNotice() {
  if (!useStatus().data?.progress) return null;
  return <Notice action={<LinkButton href={ui`/balancing`}>{t.openBalancing}</LinkButton>}>{t.ofBalancer}</Notice>;
}

/** A limit stays if the console stops before the moves end, or if a tool has set it. */
function Idle({ rate }: { rate: number | null }) {
  if (rate === null) return <Notice tone="good">{t.nothingMoves}</Notice>;
  const remove = (
    <ActionButton writes needs={["alter_configs"]} action={() => setThrottle(null)}>
      {t.removeThrottle}
    </ActionButton>
  );
  return (
    <Notice tone="warn" title={t.leftThrottle(formatRate(rate, formatBytes))} action={remove}>
      {t.leftThrottleHint}
    </Notice>
  );
}

export function Running({ state }: { state: Reassignments }) {
  const rate = state.throttle_bytes_per_second;
  if (state.total === 0) return <Idle rate={rate} />;
  const actions = (
    <>
      <Button writes needs={["alter_configs"]} onClick={() => showDialog(<ChangeThrottle rate={rate} />)}>
        {t.changeThrottle}
      </Button>
      <Button writes needs={["alter"]} kind="danger" onClick={() => showDialog(<Cancel />)}>
        {t.cancelMoves}
      </Button>
    </>
  );
  const copied = t.copied(formatBytes(state.bytes_copied), formatBytes(state.bytes));
  return (
    <Card title={t.running} actions={actions}>
      <BalancerNotice />
      <Stats>
        <Stat label={common.partitions} value={formatNumber(state.total)} />
        <Stat label={t.progress} value={formatPercent(fractionOf(state))} detail={copied} />
        <Stat label={t.throttle} value={rate === null ? t.noThrottle : formatRate(rate, formatBytes)} />
      </Stats>
      <List url={api`/reassignments`} columns={columns} rowKey={placeKey} refreshMs={2000} pageSize={20} />
    </Card>
  );
}
