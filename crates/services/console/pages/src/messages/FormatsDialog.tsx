// How keys and values are shown: a format, or a schema for bytes without a schema id.

import { useState } from "preact/hooks";
import { Checkbox, Field, FormDialog, Select, setQuery, TextInput, visibleText } from "../kit";
import { type ReadQuery, readEvents } from "./api";
import { keepFiles, type Side } from "./schemaFiles";
import { t } from "./texts";

const FORMATS = "text json hex msgpack int16 int32 int64 float32 float64 avro protobuf json_schema".split(" ");
const ENCODINGS = "gbk big5 shift_jis euc-jp euc-kr windows-1250 windows-1251 windows-1252 utf-16le utf-16be".split(
  " ",
);

interface Choice {
  /** A format, or `subject` or `file`. */
  source: string;
  subject: string;
  message: string;
  /** The name of the file that is in use. */
  file?: string;
  newFiles: File[];
}

function choiceOf(topic: string, query: ReadQuery, side: Side): Choice {
  const file = query[`${side}_file`];
  const subject = query[`${side}_subject`];
  return {
    source: file ? "file" : subject ? "subject" : (query[`${side}_format`] ?? ""),
    subject: subject ?? `${topic}-${side}`,
    message: query[`${side}_message`] ?? "",
    file,
    newFiles: [],
  };
}

async function parametersOf(topic: string, side: Side, choice: Choice): Promise<ReadQuery> {
  const { source, subject, message, newFiles } = choice;
  const hasSchema = source === "file" || source === "subject";
  const file = source === "file" && (newFiles.length > 0 ? await keepFiles(topic, side, newFiles) : choice.file);
  return {
    [`${side}_format`]: hasSchema ? "" : source,
    [`${side}_subject`]: source === "subject" ? subject.trim() : "",
    [`${side}_message`]: hasSchema ? message.trim() : "",
    [`${side}_file`]: file || "",
  };
}

/** `onApplied` reads the list again: a new file can have the name of the old one. */
export function FormatsDialog({ topic, query, onApplied }: { topic: string; query: ReadQuery; onApplied: () => void }) {
  const [key, setKey] = useState(choiceOf(topic, query, "key"));
  const [value, setValue] = useState(choiceOf(topic, query, "value"));
  const [encoding, setEncoding] = useState(query.encoding ?? "");
  const [isCommitted, setCommitted] = useState(query.committed === "true");
  const apply = async () => {
    const sides = { ...(await parametersOf(topic, "key", key)), ...(await parametersOf(topic, "value", value)) };
    // The dialog stays open if the server cannot use a schema.
    await readEvents(topic, { ...sides, limit: "1" }, new AbortController().signal, () => {});
    setQuery({ ...sides, encoding, committed: isCommitted || null });
    onApplied();
  };
  // The address may name an encoding that the list does not have.
  const encodings = [...new Set(["", ...ENCODINGS, encoding])].map((name) => [name, name || "utf-8"] as const);
  return (
    <FormDialog title={t.formats} submit={t.apply} onSubmit={apply}>
      <SideFields side="value" choice={value} onChange={setValue} />
      <SideFields side="key" choice={key} onChange={setKey} />
      <Field label={t.encoding}>
        <Select value={encoding} options={encodings} onChange={setEncoding} />
      </Field>
      <Checkbox label={t.committed} value={isCommitted} onChange={setCommitted} />
    </FormDialog>
  );
}

function SideFields({ side, choice, onChange }: { side: Side; choice: Choice; onChange: (choice: Choice) => void }) {
  const bound = (name: "source" | "subject" | "message") => ({
    value: choice[name],
    onChange: (text: string) => onChange({ ...choice, [name]: text }),
  });
  const sources = [...Object.entries(t.sources), ...FORMATS.map((format) => [format, format] as const)];
  return (
    <>
      <Field label={t.formatOf[side]}>
        <Select options={sources} {...bound("source")} />
      </Field>
      {choice.source === "subject" && (
        <Field label={t.subjectOf[side]} hint={t.subjectHint}>
          <TextInput required {...bound("subject")} />
        </Field>
      )}
      {choice.source === "file" && (
        <Field label={t.fileOf[side]} hint={choice.file ? t.fileInUse(visibleText(choice.file)) : t.schemaFileHint}>
          <input
            type="file"
            multiple
            required={!choice.file}
            onChange={(event) => onChange({ ...choice, newFiles: [...(event.currentTarget.files ?? [])] })}
          />
        </Field>
      )}
      {["subject", "file"].includes(choice.source) && (
        <Field label={t.messageOf[side]}>
          <TextInput placeholder={t.ifSeveral} {...bound("message")} />
        </Field>
      )}
    </>
  );
}
