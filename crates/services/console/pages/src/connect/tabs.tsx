// The tabs of a connector.

import { useState } from "preact/hooks";
import {
  ActionButton,
  api,
  Button,
  type Column,
  ConfirmDialog,
  CopyButton,
  common,
  Empty,
  Facts,
  Field,
  FormDialog,
  formatNumber,
  formatRate,
  get,
  Joined,
  List,
  Loaded,
  send,
  showDialog,
  Table,
  TextArea,
  TopicLink,
  toast,
  useLoad,
  useQuery,
  Visible,
} from "../kit";
import type { Message } from "../messages/api";
import { MessageList } from "../messages/MessageList";
import { useReader } from "../messages/reader";
import type { Config, Connector, Offset, Task } from "./api";
import { ConfigForm } from "./ConfigForm";
import { changedKeys, withKeysOf } from "./draft";
import { Ago, StateBadge } from "./parts";
import { t } from "./texts";

interface TabProps {
  connector: Connector;
  mayControl: boolean;
}

const mono = (text: string) => (
  <span class="mono">
    <Visible text={text} />
  </span>
);

const taskColumns: Column<Task>[] = [
  { title: t.task, sort: "id", cell: (task) => task.id },
  {
    title: common.state,
    sort: "state",
    cell: (task) => (
      <StateBadge state={task.state === "RUNNING" && task.retrying_since !== null ? "RETRYING" : task.state} />
    ),
  },
  { title: t.worker, sort: "worker", isMinor: true, cell: (task) => <Visible text={task.worker ?? "–"} /> },
  {
    title: t.records,
    hint: t.ownWorkersOnly,
    sort: "records",
    isNumber: true,
    isMinor: true,
    cell: (task) => formatNumber(task.records),
  },
  {
    title: t.rate,
    sort: "records_per_second",
    isNumber: true,
    isMinor: true,
    cell: (task) => formatRate(task.records_per_second),
  },
  {
    title: t.lastProgress,
    hint: t.lastProgressHint,
    sort: "last_progress",
    isMinor: true,
    cell: (task) => <Ago time={task.last_progress} />,
  },
  { title: t.errors, sort: "errors", isNumber: true, cell: (task) => formatNumber(task.errors) },
  {
    title: t.restarts,
    hint: t.restartsHint,
    sort: "restarts",
    isNumber: true,
    isMinor: true,
    cell: (task) => formatNumber(task.restarts),
  },
];

export function TasksTab({ connector: { name, worker, topics }, mayControl }: TabProps) {
  const restart = async (task: number) => {
    await send("POST", api`/connectors/${name}/actions`, { action: "restart_task", task });
    toast(t.taskRestarted(task));
  };
  const button = ({ id }: Task) => (
    <ActionButton kind="quiet" action={() => restart(id)}>
      {t.restartTask}
    </ActionButton>
  );
  return (
    <>
      <List
        url={api`/connectors/${name}/tasks`}
        columns={mayControl ? [...taskColumns, { title: "", isNumber: true, cell: button }] : taskColumns}
        rowKey={(task) => task.id}
        defaultSort="id"
        refreshMs={3000}
        empty={<Empty title={t.noTasks} />}
      />
      <Facts
        facts={[
          [t.ownWorker, <Visible key="worker" text={worker ?? "–"} />],
          [
            common.topics,
            topics.length === 0 ? "–" : <Joined items={topics} each={(topic) => <TopicLink topic={topic} />} />,
          ],
        ]}
      />
    </>
  );
}

const configColumns: Column<[string, string]>[] = [
  { title: t.setting, cell: ([key]) => mono(key) },
  { title: t.value, cell: ([, value]) => mono(value) },
];

export function ConfigTab({ connector: { name }, mayControl }: TabProps) {
  const url = api`/connectors/${name}/config`;
  const load = useLoad<Config>(url);
  const [isEditing, setEditing] = useQuery("edit");
  return (
    <Loaded load={load}>
      {(config) =>
        isEditing && mayControl ? (
          <EditConfig name={name} url={url} initial={config} onEnd={() => setEditing("")} />
        ) : (
          <>
            <div class="toolbar">
              <span class="spacer" />
              <CopyButton text={JSON.stringify({ name, config }, null, 2)}>{t.copyJson}</CopyButton>
              {mayControl && <Button onClick={() => setEditing("true")}>{common.edit}</Button>}
            </div>
            <Table rows={Object.entries(config)} rowKey={([key]) => key} columns={configColumns} />
          </>
        )
      }
    </Loaded>
  );
}

/** Saves only the keys that the user has changed, so that what others have changed meanwhile stays. */
function EditConfig({ name, url, initial, onEnd }: { name: string; url: string; initial: Config; onEnd: () => void }) {
  const [opened] = useState(initial);
  // The values of others that the user has been told about, and may now replace.
  const [seen, setSeen] = useState(initial);
  const save = async ({ config }: { config: Config }) => {
    const current = await get<Config>(url);
    const own = changedKeys(opened, config);
    const conflicts = own.filter((key) => current[key] !== seen[key] && current[key] !== config[key]);
    setSeen(withKeysOf(seen, current, conflicts));
    if (conflicts.length > 0)
      throw new Error(t.changedMeanwhile(conflicts.map((key) => `${key}=${current[key] ?? ""}`)));
    await send("PUT", url, withKeysOf(current, config, own));
    toast(t.saved);
    onEnd();
  };
  return <ConfigForm connector={name} initial={opened} submit={common.save} onSubmit={save} onCancel={onEnd} />;
}

export function OffsetsTab({ connector: { name, own_state }, mayControl }: TabProps) {
  const url = api`/connectors/${name}/offsets`;
  const isStopped = own_state === "STOPPED";
  const edit = (row: Offset) => (
    <Button kind="quiet" disabled={!isStopped} onClick={() => showDialog(<ChangeOffset url={url} row={row} />)}>
      {common.edit}
    </Button>
  );
  const columns: Column<Offset>[] = [
    { title: common.partition, sort: "partition", cell: (row) => mono(row.partition) },
    { title: common.offset, sort: "offset", cell: (row) => mono(row.offset) },
  ];
  const reset = () =>
    showDialog(
      <ConfirmDialog
        title={t.resetOffsets}
        name={name}
        submit={t.resetOffsets}
        onSubmit={() => send("DELETE", url).then(() => toast(t.offsetsChanged))}
      >
        {t.resetWarning}
      </ConfirmDialog>,
    );
  const tools = mayControl && (
    <>
      <Button disabled={!isStopped} onClick={reset}>
        {t.resetOffsets}
      </Button>
      {!isStopped && <span class="muted">{t.stopFirst}</span>}
    </>
  );
  return (
    <List
      url={url}
      columns={mayControl ? [...columns, { title: "", isNumber: true, cell: edit }] : columns}
      rowKey={(row) => row.partition}
      defaultSort="partition"
      filters={tools}
      empty={<Empty title={t.noOffsets} />}
    />
  );
}

function ChangeOffset({ url, row }: { url: string; row: Offset }) {
  const [offset, setOffset] = useState(row.offset);
  const save = () => send("PATCH", url, { ...row, offset }).then(() => toast(t.offsetsChanged));
  return (
    <FormDialog title={t.changeOffset} submit={common.save} onSubmit={save}>
      {mono(row.partition)}
      <Field label={common.offset} hint={t.offsetHint}>
        <TextArea required rows={3} value={offset} onChange={setOffset} />
      </Field>
    </FormDialog>
  );
}

export function DeadLettersTab({ connector }: TabProps) {
  if (connector.dead_letter_topic !== null)
    return <DeadLetters topic={connector.dead_letter_topic} connector={connector} />;
  return (
    <div class="card stack">
      <Empty title={t.noDeadLetterTopic}>{connector.kind === "source" ? t.onlySinks : t.deadLettersHint}</Empty>
      {connector.kind !== "source" && (
        <pre>{`errors.tolerance=all\nerrors.deadletterqueue.topic.name=dlq.connect\nerrors.deadletterqueue.context.headers.enable=true`}</pre>
      )}
    </div>
  );
}

const reasonColumn: Column<Message> = {
  title: t.reason,
  cell: ({ headers }) => {
    // A record that has failed before has the headers of each failure, the newest last.
    const reason = headers.findLast(({ name }) => name === "__connect.errors.exception.message")?.value;
    return <div class="reason">{reason ? <Visible text={reason.text + (reason.is_cut ? "…" : "")} /> : "–"}</div>;
  },
};

/** Connectors can share a topic. Only the context headers tell their letters apart. */
function DeadLetters({ topic, connector: { name, has_context_headers } }: { topic: string; connector: Connector }) {
  const [round, setRound] = useState(0);
  const own = { header: `__connect.errors.connector.name=${name}`, match: "equals" };
  const reader = useReader(topic, { from: "end", ...(has_context_headers ? own : {}) }, round);
  return (
    <>
      <div class="toolbar">
        <TopicLink topic={topic} />
        {!has_context_headers && <span class="muted">{t.noContextHeaders}</span>}
        <span class="spacer" />
        <Button kind="quiet" icon="refresh" label={t.refresh} onClick={() => setRound(round + 1)} />
      </div>
      <div class="dead-letters">
        <MessageList
          reader={reader}
          extraColumn={has_context_headers ? reasonColumn : undefined}
          empty={<Empty title={t.noDeadLetters} />}
        />
      </div>
    </>
  );
}
