// The dialogs that start a job. Each shows the dry run first.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import type { List, TopicRow } from "../api/cluster";
import {
  api,
  Checkbox,
  common,
  Dialog,
  Field,
  FormDialog,
  isReadOnly,
  may,
  NumberInput,
  navigate,
  Select,
  send,
  TextInput,
  toast,
  ui,
  useLoad,
  withQuery,
} from "../kit";
import type { BrokerStatus, Job } from "./api";
import { DryRun, useDryRun } from "./DryRun";
import { brokerLabel, WithBalancer } from "./parts";
import { t } from "./texts";

interface JobDialogProps {
  title: string;
  hint: string;
  submit: string;
  /** Undefined while the inputs are incomplete. */
  job: Job | undefined;
  children?: ComponentChildren;
}

function JobDialog({ title, hint, submit, job, children }: JobDialogProps) {
  const dryRun = useDryRun(job);
  const start = async () => {
    await send("POST", api`/balancer/jobs`, job);
    toast(t.started);
    navigate(ui`/balancing`);
  };
  const content = (
    <>
      <p>{hint}</p>
      {children}
      <DryRun load={dryRun} />
    </>
  );
  if (isReadOnly() || !may("alter", "alter_configs")) {
    return (
      <Dialog title={title} isWide>
        {content}
      </Dialog>
    );
  }
  return (
    <FormDialog
      title={title}
      isWide
      submit={submit}
      onSubmit={start}
      isDanger={job?.kind === "remove"}
      disabled={dryRun.data?.refusals.length !== 0}
    >
      {content}
    </FormDialog>
  );
}

export function BalanceNow() {
  return <JobDialog title={t.balanceNow} hint={t.balanceHint} submit={t.start} job={{ kind: "balance" }} />;
}

interface BrokerChoice {
  brokers: BrokerStatus[];
  broker?: number;
}

export function RemoveBroker({ broker }: { broker?: number }) {
  return (
    <WithBalancer title={t.removeBroker} instead={t.removeInstead}>
      {({ brokers }) => <Removal brokers={brokers} broker={broker} />}
    </WithBalancer>
  );
}

function Removal({ brokers, broker }: BrokerChoice) {
  const [ids, setIds] = useState(broker === undefined ? [] : [broker]);
  const job: Job | undefined = ids.length > 0 ? { kind: "remove", brokers: ids } : undefined;
  return (
    <JobDialog title={t.removeBroker} hint={t.removeHint} submit={common.remove} job={job}>
      <div class="row">
        {brokers.map((one) => (
          <Checkbox
            key={one.id}
            label={brokerLabel(one)}
            value={ids.includes(one.id)}
            onChange={(isChosen) => setIds(isChosen ? [...ids, one.id] : ids.filter((id) => id !== one.id))}
          />
        ))}
      </div>
    </JobDialog>
  );
}

export function StartMaintenance({ broker }: { broker?: number }) {
  return (
    <WithBalancer title={t.startMaintenance} instead={t.maintenanceInstead}>
      {({ brokers }) => <Maintenance brokers={brokers} broker={broker} />}
    </WithBalancer>
  );
}

export function BrokerSelect({ brokers, broker, onChange }: BrokerChoice & { onChange: (id: number) => void }) {
  return (
    <Field label={common.broker}>
      <Select
        value={String(broker)}
        onChange={(id) => onChange(Number(id))}
        options={brokers.map((one) => [String(one.id), brokerLabel(one)])}
      />
    </Field>
  );
}

function Maintenance({ brokers, broker }: BrokerChoice) {
  const [id, setId] = useState(broker ?? brokers[0]?.id ?? 0);
  const [untilRestart, setUntilRestart] = useState(false);
  const job: Job = { kind: "maintenance", broker: id, until_restart: untilRestart };
  return (
    <JobDialog title={t.startMaintenance} hint={t.maintenanceHint} submit={t.start} job={job}>
      <BrokerSelect brokers={brokers} broker={id} onChange={setId} />
      <Checkbox label={t.untilRestart} value={untilRestart} onChange={setUntilRestart} />
    </JobDialog>
  );
}

export function ChangeFactor({ topic }: { topic?: TopicRow }) {
  return (
    <WithBalancer title={t.changeFactor} instead={t.factorInstead}>
      {() => <Factor topic={topic} />}
    </WithBalancer>
  );
}

function Factor({ topic }: { topic?: TopicRow }) {
  const [name, setName] = useState(topic?.name ?? "");
  const [factor, setFactor] = useState(topic?.replication_factor ?? null);
  const url = withQuery(api`/topics`, { search: name, internal: true, page_size: 20 });
  const found = useLoad<List<TopicRow>>(url, { refreshMs: 0 }).data?.items ?? [];
  const now = found.find((one) => one.name === name)?.replication_factor;
  const isComplete = name !== "" && factor !== null && Number.isSafeInteger(factor) && factor >= 0;
  const job: Job | undefined = isComplete ? { kind: "replication_factor", topic: name, factor } : undefined;
  return (
    <JobDialog title={t.changeFactor} hint={t.factorHint} submit={t.start} job={job}>
      <div class="fields">
        <Field label={common.topic}>
          <TextInput value={name} onChange={(text) => setName(text.trim())} list="factor-topics" />
        </Field>
        <Field label={t.factor} hint={now !== undefined && t.factorNow(now)}>
          <NumberInput min={1} value={factor} onChange={setFactor} />
        </Field>
      </div>
      <datalist id="factor-topics">
        {found.map((one) => (
          <option key={one.name} value={one.name} />
        ))}
      </datalist>
    </JobDialog>
  );
}
