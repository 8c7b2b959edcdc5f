// The dialogs that make a topic: a new one, or one with the settings of another.

import { useState } from "preact/hooks";
import type { CloneRequest, TopicRow } from "../api/cluster";
import {
  api,
  Button,
  common,
  Field,
  FormDialog,
  formatDuration,
  get,
  NumberInput,
  navigate,
  Select,
  send,
  showDialog,
  TextArea,
  TextInput,
  toast,
  ui,
  v3,
} from "../kit";
import { t } from "./texts";

const HOUR_MS = 3_600_000;

/** Each choice is the line of settings that it stands for. */
const RETENTIONS: [string, string][] = [
  ["", t.clusterDefault],
  ...[1, 24, 7 * 24, 30 * 24].map((hours): [string, string] => [
    `retention.ms=${hours * HOUR_MS}`,
    formatDuration(hours * HOUR_MS),
  ]),
  ["retention.ms=-1", t.forever],
  ["cleanup.policy=compact", t.lastOfKey],
];

const TIERINGS: [string, string][] = [
  ["", t.tieringOff],
  ...[1, 6, 24].map((hours): [string, string] => [
    `remote.storage.enable=true\nlocal.retention.ms=${hours * HOUR_MS}`,
    t.tieringOn(formatDuration(hours * HOUR_MS)),
  ]),
];

/** Reads lines of `name=value`. A later line replaces an earlier one of the same name. */
function parseConfigs(text: string): { name: string; value: string }[] {
  const configs = new Map<string, string>();
  for (const line of text.split("\n").map((raw) => raw.trim())) {
    if (line === "" || line.startsWith("#")) continue;
    const at = line.indexOf("=");
    if (at < 1) throw new Error(t.badLine(line));
    configs.set(line.slice(0, at).trim(), line.slice(at + 1).trim());
  }
  return [...configs].map(([name, value]) => ({ name, value }));
}

/** Opens a new topic. The brokers learn of it a moment after the controller has answered. */
async function openCreated(name: string) {
  // The topic exists whatever this answer is, and its page will show a failure.
  await get(api`/topics/${name}?new=true`).catch(() => {});
  toast(t.created(name));
  navigate(ui`/topics/${name}`);
}

function ShapeFields({
  shape,
  onChange,
  isRequired,
}: {
  shape: CloneRequest;
  isRequired?: boolean;
  onChange: (shape: CloneRequest) => void;
}) {
  const count = (field: "partitions" | "replication_factor") => (
    <NumberInput
      min={1}
      required={isRequired}
      placeholder={isRequired ? undefined : t.clusterDefault}
      value={shape[field] ?? null}
      onChange={(value) => onChange({ ...shape, [field]: value ?? undefined })}
    />
  );
  return (
    <>
      <Field label={common.name} hint={t.nameHint}>
        <TextInput required value={shape.name} onChange={(name) => onChange({ ...shape, name })} />
      </Field>
      <div class="fields">
        <Field label={common.partitions} hint={t.partitionsHint}>
          {count("partitions")}
        </Field>
        <Field label={t.replicas} hint={t.replicasHint}>
          {count("replication_factor")}
        </Field>
      </div>
    </>
  );
}

export function CreateTopicButton() {
  return (
    <Button kind="primary" icon="plus" writes onClick={() => showDialog(<CreateTopic />)}>
      {t.create}
    </Button>
  );
}

export function CreateTopic() {
  const [shape, setShape] = useState<CloneRequest>({ name: "" });
  const [retention, setRetention] = useState("");
  const [tiering, setTiering] = useState("");
  const [more, setMore] = useState("");
  const create = async () => {
    const name = shape.name.trim();
    await send("POST", v3`/topics`, {
      topic_name: name,
      partitions_count: shape.partitions,
      replication_factor: shape.replication_factor,
      configs: parseConfigs(`${retention}\n${tiering}\n${more}`),
    });
    await openCreated(name);
  };
  return (
    <FormDialog title={t.create} submit={common.create} onSubmit={create}>
      <ShapeFields shape={shape} onChange={setShape} />
      <Field label={t.keep}>
        <Select value={retention} onChange={setRetention} options={RETENTIONS} />
      </Field>
      <details>
        <summary>{t.moreConfigs}</summary>
        <Field label={t.tiering} hint={t.tieringHint}>
          <Select value={tiering} onChange={setTiering} options={TIERINGS} />
        </Field>
        <Field label={t.moreConfigsHint}>
          <TextArea rows={3} value={more} onChange={setMore} placeholder="min.insync.replicas=2" />
        </Field>
      </details>
    </FormDialog>
  );
}

export function CloneTopic({ topic }: { topic: TopicRow }) {
  const { partitions, replication_factor } = topic;
  const [shape, setShape] = useState<CloneRequest>({ name: `${topic.name}-copy`, partitions, replication_factor });
  const clone = async () => {
    const name = shape.name.trim();
    await send("POST", api`/topics/${topic.name}/clone`, { ...shape, name });
    await openCreated(name);
  };
  return (
    <FormDialog title={t.cloneOf(topic.name)} submit={t.clone} onSubmit={clone}>
      <p class="muted">{t.cloneHint}</p>
      <ShapeFields shape={shape} onChange={setShape} isRequired />
    </FormDialog>
  );
}
