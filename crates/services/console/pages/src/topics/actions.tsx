// The menu of a topic, and its dialogs.

import { useState } from "preact/hooks";
import type { Emptied, TopicRow } from "../api/cluster";
import { ChangeFactor } from "../balancing/jobDialogs";
import { t as balancing } from "../balancing/texts";
import {
  api,
  Checkbox,
  ConfirmDialog,
  common,
  Field,
  FormDialog,
  type MenuItem,
  may,
  Notice,
  NumberInput,
  navigate,
  type Operation,
  send,
  showDialog,
  toast,
  ui,
  v3,
} from "../kit";
import { CloneTopic } from "./CreateTopic";
import { OwnerNotice, useOwner } from "./owners";
import { t } from "./texts";

/** `onChange` is called when the records or the partitions have changed. */
export function topicActions(topic: TopicRow, onChange?: () => void): MenuItem[] {
  const allows = (operation: Operation) => topic.operations.includes(operation);
  // Other actions than the first two would destroy the offsets of groups or the state of transactions.
  const isOrdinary = !topic.internal;
  const takesRecords = isOrdinary && topic.mirror === null;
  const items = [
    allows("alter_configs") && { title: t.change, onSelect: () => navigate(ui`/topics/${topic.name}/configs`) },
    may("alter", "alter_configs") && {
      title: balancing.changeFactor,
      onSelect: () => showDialog(<ChangeFactor topic={topic} />),
    },
    takesRecords &&
      allows("alter") && {
        title: t.addPartitions,
        onSelect: () => showDialog(<AddPartitions topic={topic} onChange={onChange} />),
      },
    isOrdinary &&
      allows("describe_configs") &&
      (allows("create") || may("create")) && {
        title: t.clone,
        onSelect: () => showDialog(<CloneTopic topic={topic} />),
      },
    takesRecords &&
      allows("delete") && {
        title: t.empty,
        isDanger: true,
        onSelect: () => showDialog(<EmptyTopic topic={topic} onChange={onChange} />),
      },
    isOrdinary &&
      allows("delete") && {
        title: common.delete,
        isDanger: true,
        onSelect: () => showDialog(<DeleteTopic topic={topic} />),
      },
  ];
  return items.filter((item) => item !== false).map((item) => ({ ...item, writes: true }));
}

interface ChangeProps {
  topic: TopicRow;
  onChange?: () => void;
}

function AddPartitions({ topic, onChange }: ChangeProps) {
  const [count, setCount] = useState<number | null>(topic.partitions + 1);
  const { owner } = useOwner(topic);
  const add = async () => {
    await send("PATCH", v3`/topics/${topic.name}`, { partitions_count: count });
    toast(t.added(count ?? 0));
    onChange?.();
  };
  return (
    <FormDialog title={t.addPartitions} submit={t.addPartitions} onSubmit={add}>
      <Field label={t.newCount} hint={t.countNow(topic.partitions)}>
        <NumberInput required min={topic.partitions + 1} value={count} onChange={setCount} />
      </Field>
      {owner ? (
        <Notice tone="bad" title={t.owners[owner]}>
          {t.movesKeys}
        </Notice>
      ) : (
        <Notice tone="warn">{t.addWarning}</Notice>
      )}
    </FormDialog>
  );
}

interface DestroyProps {
  title: string;
  topic: TopicRow;
  warning: string;
  onSubmit: () => Promise<void>;
}

/** The topic of a service needs a second confirmation. */
function Destroy({ title, topic, warning, onSubmit }: DestroyProps) {
  const { owner, isKnown } = useOwner(topic);
  const [isAccepted, setAccepted] = useState(false);
  const isAllowed = isKnown && (owner === undefined || isAccepted);
  return (
    <ConfirmDialog title={title} name={topic.name} submit={title} disabled={!isAllowed} onSubmit={onSubmit}>
      <div class="stack">
        {owner && <OwnerNotice owner={owner} tone="bad" />}
        <p>{warning}</p>
        {owner && <Checkbox label={t.acceptLoss} value={isAccepted} onChange={setAccepted} />}
      </div>
    </ConfirmDialog>
  );
}

function EmptyTopic({ topic, onChange }: ChangeProps) {
  const empty = async () => {
    const { records, failed } = await send<Emptied>("POST", api`/topics/${topic.name}/empty`, {});
    onChange?.();
    if (failed[0]) throw new Error(t.notEmptied(failed.length, failed[0].message));
    toast(t.emptied(records));
  };
  return <Destroy title={t.emptyTopic} topic={topic} warning={t.emptyWarning} onSubmit={empty} />;
}

function DeleteTopic({ topic }: { topic: TopicRow }) {
  const remove = async () => {
    await send("DELETE", v3`/topics/${topic.name}`);
    toast(t.deleted(topic.name));
    if (location.pathname !== "/ui/topics") navigate(ui`/topics`);
  };
  return <Destroy title={t.deleteTopic} topic={topic} warning={t.deleteWarning} onSubmit={remove} />;
}
