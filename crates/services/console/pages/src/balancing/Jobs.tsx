// The jobs that run: their progress, why they wait, and their cancellation.

import {
  ActionButton,
  Button,
  Card,
  type Column,
  ConfirmDialog,
  formatBytes,
  formatNumber,
  formatRate,
  formatSeconds,
  Notice,
  Progress,
  Stat,
  Stats,
  showDialog,
  Table,
  ui,
  Visible,
} from "../kit";
import { type BrokerStatus, cancelJob, type Job, type RunningMove, type Status } from "./api";
import { MOVES_SHOWN, moveColumns, Sentences } from "./parts";
import { t } from "./texts";

const columns: Column<RunningMove>[] = [
  ...moveColumns,
  { title: t.to, cell: (move) => move.to.join(", ") },
  { title: t.bytesLeft, isNumber: true, isMinor: true, cell: (move) => formatBytes(move.bytes_left) },
  { title: t.reason, cell: ({ reason }) => (reason ? t.reasons[reason] : <a href={ui`/reassignment`}>{t.byHand}</a>) },
];

function titleOf(job: Job): string {
  switch (job.kind) {
    case "balance":
      return t.balanceJob;
    case "add":
      return t.addJob(job.broker);
    case "remove":
      return t.removeJob(job.brokers.join(", "));
    case "maintenance":
      return t.intents.maintenance;
    case "replication_factor":
      return t.factorJob(job.topic, job.factor);
  }
}

function CancelJob({ job }: { job: Job }) {
  return (
    <ConfirmDialog title={titleOf(job)} submit={t.cancelJob} cancel={t.keepRunning} onSubmit={() => cancelJob(job)}>
      {t.cancelHint}
    </ConfirmDialog>
  );
}

export function Figures({ status: { progress, waiting } }: { status: Status }) {
  const reason = waiting && (
    <Notice tone="warn" title={t.waiting}>
      <Visible text={waiting} />
    </Notice>
  );
  if (progress === null) return <>{reason}</>;
  const moves = progress.moves_done + progress.moves_left;
  const bytes = progress.bytes_done + progress.bytes_left;
  const { bytes_per_second: rate, bytes_per_second_max: rateMax } = progress;
  const isLowered = rate !== null && rateMax !== null && rate < rateMax;
  const rateDetail = isLowered ? t.lowered(formatRate(rateMax, formatBytes)) : t.perBroker;
  return (
    <>
      {reason}
      <Progress label={t.progress} fraction={bytes > 0 ? progress.bytes_done / bytes : progress.moves_done / moves} />
      <Stats>
        <Stat label={t.movesDone} value={`${formatNumber(progress.moves_done)} / ${formatNumber(moves)}`} />
        <Stat label={t.bytesLeft} value={formatBytes(progress.bytes_left)} detail={t.ofAll(formatBytes(bytes))} />
        <Stat label={t.timeLeft} value={formatSeconds(progress.seconds_left)} detail={t.estimate} />
        <Stat label={t.throttle} value={formatRate(rate, formatBytes)} detail={rateDetail} />
      </Stats>
    </>
  );
}

export function Jobs({ status }: { status: Status }) {
  const jobs = status.jobs.filter((job) => job.kind !== "maintenance");
  const { moves } = status;
  if (jobs.length === 0 && moves.length === 0 && status.waiting === null) return <Notice tone="good">{t.idle}</Notice>;
  return (
    <Card title={t.running}>
      {jobs.map((job) => (
        <div key={titleOf(job)} class="toolbar">
          <strong>{titleOf(job)}</strong>
          <span class="spacer" />
          <Button writes needs={["alter", "alter_configs"]} onClick={() => showDialog(<CancelJob job={job} />)}>
            {t.cancelJob}
          </Button>
        </div>
      ))}
      <Figures status={status} />
      {moves.length > 0 && (
        <Table
          columns={columns}
          rows={moves.slice(0, MOVES_SHOWN)}
          rowKey={(move) => `${move.topic}/${move.partition}`}
        />
      )}
      {moves.length > MOVES_SHOWN && <a href={ui`/reassignment`}>{t.allMoves}</a>}
    </Card>
  );
}

export function CatchingUp({ broker: { id, load, lagging_replicas } }: { broker: BrokerStatus }) {
  const inSync = load.replicas - lagging_replicas;
  return (
    <Notice title={t.catchingUp(id, inSync, load.replicas)}>
      <Progress label={t.progress} fraction={inSync / load.replicas} />
    </Notice>
  );
}

function InMaintenance({
  broker,
  state,
  isStale,
}: {
  broker: BrokerStatus;
  state: Status["maintenance"][number];
  isStale: boolean;
}) {
  const until_restart = broker.state === "maintenance_until_restart";
  const end = (
    <ActionButton
      writes
      needs={["alter", "alter_configs"]}
      action={() => cancelJob({ kind: "maintenance", broker: broker.id, until_restart })}
    >
      {t.endMaintenance}
    </ActionButton>
  );
  const next = <p>{until_restart ? t.endsAtRestart : t.endsByHand}</p>;
  if (!broker.is_online) {
    return (
      <Notice title={t.downForMaintenance(broker.id)} action={end}>
        {next}
      </Notice>
    );
  }
  const isSafe = state.is_safe_to_stop && !isStale;
  return (
    <Notice
      tone={isSafe ? "good" : "warn"}
      title={isSafe ? t.safeToStop(broker.id) : t.notSafeToStop(broker.id)}
      action={end}
    >
      {isSafe ? next : <Sentences sentences={isStale ? [t.unchecked] : [...state.never_safe, ...state.waiting_for]} />}
    </Notice>
  );
}

function Removed({ broker }: { broker: BrokerStatus }) {
  const takeBack = (
    <ActionButton
      writes
      needs={["alter", "alter_configs"]}
      action={() => cancelJob({ kind: "remove", brokers: [broker.id] })}
    >
      {t.takeBack}
    </ActionButton>
  );
  return (
    <Notice tone="good" title={t.removed(broker.id)} action={takeBack}>
      {broker.is_controller ? t.removedVoter : t.removedHint}
    </Notice>
  );
}

/** What the operator can do next with each broker. `isStale` means that the last reading has failed. */
export function BrokerNotices({ status, isStale }: { status: Status; isStale: boolean }) {
  const notice = (broker: BrokerStatus) => {
    const state = status.maintenance.find((one) => one.broker === broker.id);
    if (state) return <InMaintenance key={broker.id} broker={broker} state={state} isStale={isStale} />;
    if (broker.state === "removed") return <Removed key={broker.id} broker={broker} />;
    const isCatchingUp = broker.is_online && broker.lagging_replicas > 0 && status.moves.length === 0;
    return isCatchingUp && <CatchingUp key={broker.id} broker={broker} />;
  };
  return <>{status.brokers.map(notice)}</>;
}
