// Resets a group's offsets in two steps: the user chooses the target, and then sees what will change.

import { useState } from "preact/hooks";
import type { Group, Reset, ResetRequest } from "../api/cluster";
import {
  api,
  type Column,
  closeDialog,
  common,
  Dialog,
  Field,
  Form,
  formatNumber,
  localTimeInput,
  Notice,
  NumberInput,
  parseLocalTime,
  Select,
  send,
  Table,
  TextInput,
  toast,
  zoneName,
} from "../kit";
import { t } from "./texts";

const ROWS_MAX = 100;
const RANGE_MAX = 100_000;

interface Choice {
  to: ResetRequest["to"];
  time: string;
  number: number | null;
  /** Empty for all topics. */
  topic: string;
  partitions: string;
}

const columns: Column<Reset["partitions"][number]>[] = [
  { title: common.topic, cell: (row) => row.topic },
  { title: common.partition, isNumber: true, cell: (row) => row.partition },
  { title: t.oldOffset, isNumber: true, cell: (row) => formatNumber(row.old_offset) },
  { title: t.newOffset, isNumber: true, cell: (row) => <strong>{formatNumber(row.new_offset)}</strong> },
  { title: t.newLag, isNumber: true, isMinor: true, cell: (row) => formatNumber(row.new_lag) },
];

/** Reads `0, 2-5`. An empty text means all partitions. */
function parsePartitions(text: string): number[] | undefined {
  const parts = text
    .replace(/\s*[-–]\s*/g, "-")
    .split(/[\s,，、]+/)
    .filter(Boolean);
  const partitions = parts.flatMap((part) => {
    const [, first, last = first] = part.match(/^(\d+)(?:-(\d+))?$/) ?? [];
    const length = Number(last) - Number(first) + 1;
    if (!(length > 0 && length <= RANGE_MAX)) throw new Error(t.badPartitions(part));
    return Array.from({ length }, (_, index) => Number(first) + index);
  });
  return partitions.length > 0 ? [...new Set(partitions)] : undefined;
}

function requestOf({ to, time, number, topic, partitions }: Choice, preview: boolean): ResetRequest {
  const value = to === "time" ? parseLocalTime(time) : to === "offset" || to === "shift" ? number : null;
  const topics = topic === "" ? undefined : [{ topic, partitions: parsePartitions(partitions) }];
  return { to, value: value ?? undefined, topics, preview };
}

export function ResetOffsets({ group }: { group: Group }) {
  const [choice, setChoice] = useState<Choice>({
    to: "earliest",
    time: localTimeInput(Date.now() - 3_600_000),
    number: null,
    topic: "",
    partitions: "",
  });
  const [preview, setPreview] = useState<Reset>();
  const ask = (isPreview: boolean) => send<Reset>("POST", api`/groups/${group.id}/reset`, requestOf(choice, isPreview));
  const apply = async () => {
    await ask(false);
    toast(t.wasReset);
    closeDialog();
  };
  return (
    <Dialog title={t.reset} isWide={preview !== undefined}>
      {preview ? (
        <Form
          key="apply"
          submit={t.reset}
          isDanger
          onSubmit={apply}
          cancel={t.back}
          onCancel={() => setPreview(undefined)}
        >
          <Preview preview={preview} />
        </Form>
      ) : (
        <Form key="choose" submit={t.preview} onSubmit={async () => setPreview(await ask(true))} onCancel={closeDialog}>
          <ChoiceFields group={group} choice={choice} change={(part) => setChoice({ ...choice, ...part })} />
        </Form>
      )}
    </Dialog>
  );
}

function ChoiceFields({
  group,
  choice,
  change,
}: {
  group: Group;
  choice: Choice;
  change: (part: Partial<Choice>) => void;
}) {
  const isShift = choice.to === "shift";
  const topics = group.topic_lags.map(({ topic }) => [topic, topic] as const);
  return (
    <>
      <div class="fields">
        <Field label={t.resetTo}>
          <Select
            value={choice.to}
            onChange={(to) => change({ to })}
            options={Object.entries(t.targets) as [Choice["to"], string][]}
          />
        </Field>
        {choice.to === "time" && (
          <Field label={t.time} hint={zoneName()}>
            <TextInput type="datetime-local" required value={choice.time} onChange={(time) => change({ time })} />
          </Field>
        )}
        {(isShift || choice.to === "offset") && (
          <Field label={isShift ? t.shift : common.offset} hint={isShift && t.shiftHint}>
            <NumberInput
              required
              min={isShift ? undefined : 0}
              value={choice.number}
              onChange={(number) => change({ number })}
            />
          </Field>
        )}
      </div>
      <div class="fields">
        <Field label={common.topic}>
          <Select
            value={choice.topic}
            onChange={(topic) => change({ topic })}
            options={[["", t.allTopics], ...topics]}
          />
        </Field>
        {choice.topic !== "" && (
          <Field label={common.partitions} hint={t.partitionsHint}>
            <TextInput value={choice.partitions} onChange={(partitions) => change({ partitions })} />
          </Field>
        )}
      </div>
    </>
  );
}

function Preview({ preview: { members, skipped, repeated, is_upper_bound, partitions } }: { preview: Reset }) {
  return (
    <>
      {members > 0 && <Notice tone="warn">{t.stopFirst(members)}</Notice>}
      <p>
        {t.effect(skipped, repeated)} {is_upper_bound && t.upperBounds}
      </p>
      <Table columns={columns} rows={partitions.slice(0, ROWS_MAX)} rowKey={(row) => `${row.topic} ${row.partition}`} />
      {partitions.length > ROWS_MAX && <p class="muted">{t.andMore(partitions.length - ROWS_MAX)}</p>}
    </>
  );
}
