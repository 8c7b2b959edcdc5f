// The tab Produce: a form, and below it the live list in which the message arrives.

import { useEffect, useRef, useState } from "preact/hooks";
import {
  api,
  Button,
  Card,
  Checkbox,
  common,
  Field,
  Form,
  formatBytes,
  get,
  isReadOnly,
  type Listed,
  Notice,
  NumberInput,
  Segments,
  Select,
  send,
  TextArea,
  TextInput,
  toast,
  useLoad,
  withQuery,
} from "../kit";
import type { Registry, SubjectRow } from "../schemas/api";
import type { SchemaChoice, Sent } from "./api";
import { MessageList } from "./MessageList";
import { useReader } from "./reader";
import { SchemaFields } from "./schemas";
import { t } from "./texts";

/** As base64, such a file fits into the largest body that the server takes. */
const FILE_BYTES_MAX = 10 << 20;

interface Header {
  name: string;
  value: string;
}

const EMPTY = {
  kind: "one",
  key: "",
  keyEncoding: "text",
  value: "",
  valueEncoding: "text",
  keySchema: { subject: "" } as SchemaChoice,
  valueSchema: { subject: "" } as SchemaChoice,
  isTombstone: false,
  separator: "",
  file: undefined as File | undefined,
  partition: null as number | null,
  headers: [] as Header[],
};
type Draft = typeof EMPTY;

export function ProduceTab({ topic }: { topic: string }) {
  const reader = useReader(topic, { from: "live" });
  const [draft, setDraft] = useState<Draft>({
    ...EMPTY,
    keySchema: { subject: `${topic}-key` },
    valueSchema: { subject: `${topic}-value` },
  });
  const registry = useLoad<Registry>(api`/schema-registry`, { refreshMs: 0 });
  // Only a registry that exists can fail. Sending then says what is wrong.
  const hasRegistry = registry.data?.is_configured ?? registry.error !== undefined;
  // The topic's own subjects are proposed, unless the user has begun to type.
  useEffect(() => {
    if (!registry.data?.is_configured) return;
    for (const part of ["key", "value"] as const) {
      hasSubject(`${topic}-${part}`).then((has) => {
        if (has) setDraft((old) => (old[part] === "" ? { ...old, [`${part}Encoding`]: "schema" } : old));
      });
    }
  }, [registry.data?.is_configured]);
  const examples = useRef({ key: "", value: "" });
  const showExample = (part: "key" | "value") => (indented: string, isAskedFor: boolean) => {
    const earlier = examples.current[part];
    const text = part === "key" || draft.kind !== "one" ? oneLine(indented) : indented;
    examples.current[part] = text;
    setDraft((old) => (isAskedFor || ["", earlier].includes(old[part]) ? { ...old, [part]: text } : old));
  };
  const bound = <Name extends keyof Draft>(name: Name) => ({
    value: draft[name],
    onChange: (value: Draft[Name]) => setDraft((old) => ({ ...old, [name]: value })),
  });
  // Each line of an indented example would become a message.
  const setKind = (kind: string) =>
    setDraft((old) => ({ ...old, kind, value: old.value === examples.current.value ? oneLine(old.value) : old.value }));
  const produce = async () => {
    toast(t.sent(await send<Sent>("POST", api`/topics/${topic}/messages`, await bodyOf(draft))));
    if (!reader.isRunning) reader.run();
  };
  const isOne = draft.kind === "one";
  const texts = [["text", t.text] as const, ...(hasRegistry ? [["schema", t.withSchema] as const] : [])];
  const encodings = [...texts, ["hex", "hex"] as const, ["base64", "base64"] as const];
  const lastPartition = reader.start && reader.start.partition_count - 1;
  const form = (
    <Form submit={t.send} onSubmit={produce}>
      <div class="toolbar">
        <Segments label={t.produce} options={Object.entries(t.kinds)} value={draft.kind} onChange={setKind} />
        {isOne && <Checkbox label={t.sendTombstone} {...bound("isTombstone")} />}
        <span class="spacer" />
        <Button
          kind="quiet"
          icon="plus"
          onClick={() => bound("headers").onChange([...draft.headers, { name: "", value: "" }])}
        >
          {t.addHeader}
        </Button>
      </div>
      {draft.kind === "file" ? (
        <Field label={t.file} hint={t.fileHint(formatBytes(FILE_BYTES_MAX))}>
          <input type="file" required onChange={(event) => bound("file").onChange(event.currentTarget.files?.[0])} />
        </Field>
      ) : (
        <Field label={isOne ? t.value : t.lines}>
          <TextArea
            rows={Math.min(Math.max(isOne ? 2 : 5, draft.value.split("\n").length), 14)}
            disabled={isOne && draft.isTombstone}
            placeholder={t.valueHint}
            {...bound("value")}
          />
        </Field>
      )}
      <div class="fields">
        <Field label={t.key}>
          <TextInput placeholder={t.optional} disabled={!isOne && draft.separator !== ""} {...bound("key")} />
        </Field>
        <Field label={common.partition}>
          <NumberInput min={0} max={lastPartition} placeholder={t.byKey} {...bound("partition")} />
        </Field>
        <Field label={t.keyEncoding}>
          <Select options={encodings} {...bound("keyEncoding")} />
        </Field>
        {(isOne || hasRegistry) && (
          <Field label={t.valueEncoding}>
            <Select
              options={isOne ? encodings : texts}
              {...bound("valueEncoding")}
              value={isOne || draft.valueEncoding === "schema" ? draft.valueEncoding : "text"}
            />
          </Field>
        )}
        {!isOne && (
          <Field label={t.separator} hint={t.separatorHint}>
            <TextInput placeholder={t.optional} {...bound("separator")} />
          </Field>
        )}
      </div>
      {draft.keyEncoding === "schema" && (
        <SchemaFields part="key" {...bound("keySchema")} onExample={showExample("key")} />
      )}
      {draft.valueEncoding === "schema" && (
        <SchemaFields part="value" {...bound("valueSchema")} onExample={showExample("value")} />
      )}
      <HeaderRows {...bound("headers")} />
    </Form>
  );
  return (
    <div class="stack">
      {isReadOnly() ? <Notice>{t.readOnly}</Notice> : <Card>{form}</Card>}
      <MessageList reader={reader} />
    </div>
  );
}

async function hasSubject(subject: string): Promise<boolean> {
  const found = await get<Listed<SubjectRow>>(withQuery(api`/subjects`, { search: subject })).catch(() => undefined);
  return found?.items.some((row) => row.subject === subject) ?? false;
}

function oneLine(indented: string): string {
  return indented.replace(/\n */g, " ");
}

function HeaderRows({ value: headers, onChange }: { value: Header[]; onChange: (headers: Header[]) => void }) {
  const change = (at: number, part: Partial<Header>) =>
    onChange(headers.map((header, index) => (index === at ? { ...header, ...part } : header)));
  return (
    <>
      {headers.map((header, at) => (
        <div class="row" key={at}>
          <TextInput
            required
            aria-label={t.headerName}
            placeholder={t.headerName}
            value={header.name}
            onChange={(name) => change(at, { name })}
          />
          <TextInput
            aria-label={t.headerValue}
            placeholder={t.headerValue}
            value={header.value}
            onChange={(value) => change(at, { value })}
          />
          <Button
            kind="quiet"
            icon="close"
            label={common.remove}
            onClick={() => onChange(headers.filter((_, index) => index !== at))}
          />
        </div>
      ))}
    </>
  );
}

async function bodyOf(draft: Draft) {
  const encoding = (chosen: string) => (chosen === "schema" ? "text" : chosen);
  const shared = {
    key: draft.key || null,
    key_encoding: encoding(draft.keyEncoding),
    key_schema: draft.keyEncoding === "schema" ? { ...draft.keySchema, readable: true } : undefined,
    value_schema: draft.valueEncoding === "schema" ? { ...draft.valueSchema, readable: true } : undefined,
    partition: draft.partition,
    headers: draft.headers,
  };
  if (draft.kind === "one") {
    if (draft.isTombstone && !draft.key) throw new Error(t.tombstoneNeedsKey);
    return { ...shared, value: draft.isTombstone ? null : draft.value, value_encoding: encoding(draft.valueEncoding) };
  }
  const keys = draft.separator ? { key: null, key_separator: draft.separator.replaceAll("\\t", "\t") } : {};
  const lines = { ...shared, ...keys, each_line: true };
  if (draft.kind === "lines" || !draft.file) return { ...lines, value: draft.value };
  if (draft.file.size > FILE_BYTES_MAX) throw new Error(t.fileTooLarge(formatBytes(FILE_BYTES_MAX)));
  return { ...lines, value: await base64Of(draft.file), value_encoding: "base64" };
}

/** The server gets the file's bytes, and finds out its encoding. */
async function base64Of(file: File): Promise<string> {
  const bytes = new Uint8Array(await file.arrayBuffer());
  let letters = "";
  for (let at = 0; at < bytes.length; at += 8192) letters += String.fromCharCode(...bytes.subarray(at, at + 8192));
  return btoa(letters);
}
