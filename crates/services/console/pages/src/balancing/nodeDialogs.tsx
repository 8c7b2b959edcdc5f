// Adding and replacing a node. The console cannot start a process on another machine, so it gives the command.

import { useState } from "preact/hooks";
import type { Quorum } from "../api/cluster";
import {
  api,
  CopyButton,
  currentCluster,
  Dialog,
  Field,
  Loaded,
  Notice,
  NumberInput,
  TextInput,
  useLoad,
  visibleText,
} from "../kit";
import { type BrokerStatus, type Status, useStatus } from "./api";
import { DryRun, useDryRun } from "./DryRun";
import { CatchingUp, Figures } from "./Jobs";
import { BrokerSelect } from "./jobDialogs";
import { Sentences, WithBalancer } from "./parts";
import { t } from "./texts";

/** One word for a POSIX shell. Racks and addresses are text that users chose. */
function quoted(word: string): string {
  return /^[\w.,:/@=+-]+$/.test(word) ? word : `'${visibleText(word).replaceAll("'", `'\\''`)}'`;
}

function Command({ words, brokers }: { words: string[]; brokers: BrokerStatus[] }) {
  const server = brokers.find((one) => one.is_online)?.address ?? "HOST:9092";
  const needsLogin = currentCluster()?.needs_login;
  const login = needsLogin ? ["--command-config", "admin.properties"] : [];
  const text = ["barnabas", "broker", ...words, "--bootstrap-server", server, ...login].map(quoted).join(" ");
  return (
    <div class="stack tight">
      <div class="toolbar">
        <p>{t.runThere}</p>
        <CopyButton text={text} />
      </div>
      <pre>{text}</pre>
      <small class="muted">{needsLogin ? t.commandConfig : t.commandConfigIfSecured}</small>
    </div>
  );
}

export function AddBroker() {
  // Brokers and controllers share one range of ids.
  const quorum = useLoad<Quorum>(api`/quorum`, { refreshMs: 0 });
  return (
    <WithBalancer title={t.addBroker} instead={t.addInstead}>
      {({ brokers }) => (
        <Dialog title={t.addBroker} isWide>
          <Loaded load={quorum}>
            {({ members }) => <Addition brokers={brokers} nodes={[...brokers, ...members].map((one) => one.id)} />}
          </Loaded>
        </Dialog>
      )}
    </WithBalancer>
  );
}

function Addition({ brokers, nodes }: { brokers: BrokerStatus[]; nodes: number[] }) {
  const [taken] = useState(nodes);
  const [id, setId] = useState<number | null>(Math.max(0, ...taken) + 1);
  const [rack, setRack] = useState("");
  const status = useStatus().data;
  const needsRack = brokers.some((one) => one.rack !== null);
  const isFree = id !== null && Number.isInteger(id) && id >= 0 && id < 2 ** 31 - 1 && !taken.includes(id);
  const isComplete = isFree && (rack !== "" || !needsRack);
  const joined = isFree ? status?.brokers.find((one) => one.id === id) : undefined;
  const dryRun = useDryRun(isComplete && !joined ? { kind: "add", broker: id, rack: rack || undefined } : undefined);
  return (
    <>
      <p>{t.addHint}</p>
      <div class="fields">
        <Field label={t.nodeId} hint={!isFree && t.idTaken}>
          <NumberInput min={0} value={id} onChange={setId} />
        </Field>
        <Field label={t.rack} hint={needsRack ? t.rackNeeded : t.rackOptional}>
          <TextInput value={rack} onChange={setRack} />
        </Field>
      </div>
      {isComplete && (
        <Command brokers={brokers} words={["add", "--id", String(id), ...(rack ? ["--rack", rack] : [])]} />
      )}
      {status && joined ? <Joined broker={joined} status={status} /> : <DryRun load={dryRun} />}
    </>
  );
}

function Joined({ broker, status }: { broker: BrokerStatus; status: Status }) {
  const isFilling = status.jobs.some((job) => job.kind === "add" || job.kind === "balance");
  return (
    <>
      <Notice tone={isFilling ? "info" : "good"} title={t.joined(broker.id, broker.load.replicas)}>
        {isFilling && t.filling}
      </Notice>
      <Figures status={status} />
    </>
  );
}

export function ReplaceNode({ broker }: { broker?: number }) {
  return (
    <WithBalancer title={t.replaceNode} instead={t.replaceInstead}>
      {(status) => <Replacement first={status} broker={broker} />}
    </WithBalancer>
  );
}

function Replacement({ first, broker }: { first: Status; broker?: number }) {
  const status = useStatus().data ?? first;
  const [id, setId] = useState(broker ?? first.replacements[0]?.broker ?? first.brokers[0]?.id);
  const [seenDown] = useState(new Set<number>());
  for (const one of [...first.replacements, ...status.replacements]) seenDown.add(one.broker);
  const chosen = status.brokers.find((one) => one.id === id);
  const risks = status.replacements.find((one) => one.broker === id)?.risks ?? [];
  return (
    <Dialog title={t.replaceNode} isWide>
      <p>{t.replaceHint}</p>
      <BrokerSelect brokers={status.brokers} broker={id} onChange={setId} />
      <Command brokers={status.brokers.filter((one) => one.id !== id)} words={["replace", "--id", String(id)]} />
      <p class="muted">{t.replaceWithFile}</p>
      {risks.length > 0 && (
        <Notice tone="bad" title={t.replaceRisks}>
          <Sentences sentences={risks} />
        </Notice>
      )}
      {chosen && <ReplacementStage broker={chosen} wasDown={seenDown.has(chosen.id)} />}
    </Dialog>
  );
}

function ReplacementStage({ broker, wasDown }: { broker: BrokerStatus; wasDown: boolean }) {
  if (!broker.is_online) return <Notice>{t.awaitingNode(broker.id, broker.load.replicas)}</Notice>;
  if (!wasDown) return <Notice tone="warn">{t.stillRuns(broker.id)}</Notice>;
  return broker.lagging_replicas > 0 ? (
    <CatchingUp broker={broker} />
  ) : (
    <Notice tone="good">{t.inSync(broker.id)}</Notice>
  );
}
