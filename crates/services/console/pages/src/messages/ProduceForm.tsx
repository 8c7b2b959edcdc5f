// The form that sends one message, many lines or a file.

import { useEffect, useRef, useState } from "preact/hooks";
import {
  api,
  Button,
  Checkbox,
  closeDialog,
  common,
  Field,
  Form,
  get,
  type Listed,
  messageOf,
  Notice,
  NumberInput,
  Segments,
  Select,
  TextArea,
  TextInput,
  toast,
  useLoad,
  visibleText,
  withQuery,
} from "../kit";
import type { Registry, SubjectRow } from "../schemas/api";
import { bodyOf, type Draft, emptyDraft, type Header, ownPartition, sendMessages, valueEncodingOf } from "./draft";
import { EditPreview } from "./EditPreview";
import { FileFields } from "./FileFields";
import { SchemaFields } from "./schemas";
import { t } from "./texts";
import { UploadPreview } from "./UploadPreview";

interface Props {
  topic: string;
  partitionCount?: number;
  /** The message to start from. */
  edited?: Draft;
  onSent: () => void;
}

export function ProduceForm({ topic, partitionCount, edited, onSent }: Props) {
  const [typed, setDraft] = useState(edited ?? emptyDraft(topic));
  // A file has its own draft: a proposed key or schema must not replace those of a dump.
  const [uploaded, setUploaded] = useState<Draft>({ ...emptyDraft(topic), kind: "file" });
  const [sentUpload, setSentUpload] = useState<Draft>();
  // An edit is sent only after its changes are shown.
  const [reviewed, setReviewed] = useState<Draft>();
  const isFile = typed.kind === "file";
  const draft = isFile ? uploaded : typed;
  const [warnings, setWarnings] = useState<string[]>([]);
  const [lookupError, setLookupError] = useState<unknown>();
  const registry = useLoad<Registry>(api`/schema-registry`, { refreshMs: 0 });
  // Only a registry that exists can fail. Sending then says what is wrong.
  const hasRegistry = registry.data?.is_configured ?? registry.error !== undefined;
  // The topic's own subjects are proposed, unless the user has begun to type.
  useEffect(() => {
    if (!registry.data?.is_configured || edited) return;
    for (const part of ["key", "value"] as const) {
      hasSubject(`${topic}-${part}`).then((has) => {
        if (has)
          setDraft((old) =>
            old[part] === "" && old[`${part}Encoding`] === "auto" ? { ...old, [`${part}Encoding`]: "schema" } : old,
          );
      }, setLookupError);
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
    onChange: (value: Draft[Name]) => (isFile ? setUploaded : setDraft)((old) => ({ ...old, [name]: value })),
  });
  // Each line of an indented example would become a message.
  const setKind = (kind: string) =>
    setDraft((old) => ({ ...old, kind, value: old.value === examples.current.value ? oneLine(old.value) : old.value }));
  const produce = async () => {
    setWarnings([]);
    const sent = await sendMessages(api`/topics/${topic}/messages`, await bodyOf(draft));
    toast(visibleText(t.sent(sent)));
    setWarnings(sent.warnings ?? []);
    setSentUpload(draft);
    onSent();
  };
  const isOne = draft.kind === "one";
  const texts = [
    ["auto", t.byKey] as const,
    // A file has its own option for that.
    ...(isFile ? [] : [["text", t.text] as const]),
    ...(hasRegistry || edited ? [["schema", t.withSchema] as const] : []),
  ];
  const encodings = (first: string | undefined) => [
    ...(first === "original" ? [["original", t.asOriginal] as const] : []),
    ...texts,
    ["hex", "hex"] as const,
    ["base64", "base64"] as const,
  ];
  const lastPartition = partitionCount && partitionCount - 1;
  const schemaError = lookupError ?? registry.error;
  return (
    <Form submit={t.send} onSubmit={produce} onCancel={edited && closeDialog} disabled={edited && reviewed !== draft}>
      <div class="toolbar">
        {!edited && (
          <Segments label={t.produce} options={Object.entries(t.kinds)} value={draft.kind} onChange={setKind} />
        )}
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
      {schemaError !== undefined && (
        <Notice tone="warn" title={t.schemaUnknown}>
          {messageOf(schemaError)}
        </Notice>
      )}
      {isFile ? (
        <FileFields {...bound("upload")} />
      ) : (
        <Field label={isOne ? t.value : t.lines}>
          <TextArea
            rows={Math.min(Math.max(isOne && !edited ? 2 : 5, draft.value.split("\n").length), 14)}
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
          <NumberInput
            min={0}
            max={lastPartition}
            placeholder={String(ownPartition(draft) ?? t.byKey)}
            {...bound("partition")}
          />
        </Field>
        <Field label={t.keyEncoding}>
          <Select options={encodings(edited?.keyEncoding)} {...bound("keyEncoding")} />
        </Field>
        {(isOne || hasRegistry) && (
          <Field label={t.valueEncoding}>
            <Select
              options={isOne ? encodings(edited?.valueEncoding) : texts}
              {...bound("valueEncoding")}
              value={valueEncodingOf(draft)}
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
        <SchemaFields
          part="key"
          {...bound("keySchema")}
          onExample={isFile || edited ? undefined : showExample("key")}
        />
      )}
      {draft.valueEncoding === "schema" && (
        <SchemaFields
          part="value"
          {...bound("valueSchema")}
          onExample={isFile || edited ? undefined : showExample("value")}
        />
      )}
      <HeaderRows {...bound("headers")} />
      {draft.original && (
        <EditPreview topic={topic} draft={draft} original={draft.original.message} onShown={setReviewed} />
      )}
      {draft.upload.file && draft !== sentUpload && <UploadPreview topic={topic} draft={draft} />}
      {(!isFile || draft === sentUpload) &&
        warnings.map((warning) => (
          <Notice tone="warn" key={warning}>
            {warning}
          </Notice>
        ))}
    </Form>
  );
}

async function hasSubject(subject: string): Promise<boolean> {
  const found = await get<Listed<SubjectRow>>(withQuery(api`/subjects`, { search: subject }));
  return found.items.some((row) => row.subject === subject);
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
            placeholder={header.value === null ? "null" : t.headerValue}
            value={header.value ?? ""}
            onChange={(value) => change(at, { value })}
          />
          {header.encoding === "hex" && <span class="muted">hex</span>}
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
