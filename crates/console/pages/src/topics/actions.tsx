// The menu of a topic, and its dialogs.

import { useState } from "preact/hooks";
import type { Emptied, TopicRow } from "../api/cluster";
import {
  api,
  ConfirmDialog,
  common,
  Field,
  FormDialog,
  type MenuItem,
  Notice,
  NumberInput,
  navigate,
  send,
  showDialog,
  toast,
  ui,
  v3,
} from "../kit";
import { CloneTopic } from "./CreateTopic";
import { t } from "./texts";

export function topicActions(topic: TopicRow): MenuItem[] {
  const items = [
    { title: t.change, onSelect: () => navigate(ui`/topics/${topic.name}/configs`) },
    { title: t.addPartitions, onSelect: () => showDialog(<AddPartitions topic={topic} />) },
    { title: t.clone, onSelect: () => showDialog(<CloneTopic topic={topic} />) },
    { title: t.empty, isDanger: true, onSelect: () => showDialog(<EmptyTopic name={topic.name} />) },
    { title: common.delete, isDanger: true, onSelect: () => showDialog(<DeleteTopic name={topic.name} />) },
  ];
  // The other actions would destroy the offsets of groups or the state of transactions.
  const offered = topic.internal ? items.slice(0, 1) : items;
  return offered.map((item) => ({ ...item, writes: true }));
}

function AddPartitions({ topic }: { topic: TopicRow }) {
  const [count, setCount] = useState<number | null>(topic.partitions + 1);
  const add = async () => {
    await send("PATCH", v3`/topics/${topic.name}`, { partitions_count: count });
    toast(t.added(count ?? 0));
  };
  return (
    <FormDialog title={t.addPartitions} submit={t.addPartitions} onSubmit={add}>
      <Field label={t.newCount} hint={t.countNow(topic.partitions)}>
        <NumberInput required min={topic.partitions + 1} value={count} onChange={setCount} />
      </Field>
      <Notice tone="warn">{t.addWarning}</Notice>
    </FormDialog>
  );
}

function EmptyTopic({ name }: { name: string }) {
  const empty = async () => {
    const { records, failed } = await send<Emptied>("POST", api`/topics/${name}/empty`, {});
    if (failed[0]) throw new Error(t.notEmptied(failed.length, failed[0].message));
    toast(t.emptied(records));
  };
  return (
    <ConfirmDialog title={t.emptyTopic} name={name} submit={t.emptyTopic} onSubmit={empty}>
      {t.emptyWarning}
    </ConfirmDialog>
  );
}

function DeleteTopic({ name }: { name: string }) {
  const remove = async () => {
    await send("DELETE", v3`/topics/${name}`);
    toast(t.deleted(name));
    if (location.pathname !== "/ui/topics") navigate(ui`/topics`);
  };
  return (
    <ConfirmDialog title={t.deleteTopic} name={name} submit={t.deleteTopic} onSubmit={remove}>
      {t.deleteWarning}
    </ConfirmDialog>
  );
}
