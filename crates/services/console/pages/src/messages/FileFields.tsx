// The file of an upload, and how the server is to read it. Its messages name the flags of `barnabas produce`, so each
// field shows its flag.

import { Checkbox, Field, formatBytes, NumberInput, Select, TextInput } from "../kit";
import { t } from "./texts";

/** As base64, such a file fits into the largest body that the server takes. */
const FILE_BYTES_MAX = 10 << 20;

type Name = keyof typeof t.fileOptions;

export interface Upload {
  file?: File;
  options: Partial<Record<Name, string | number | boolean | null>>;
}

export function FileFields({ value: upload, onChange }: { value: Upload; onChange: (upload: Upload) => void }) {
  const bound = <T extends Upload["options"][Name]>(name: Name, empty: T) => ({
    value: (upload.options[name] ?? empty) as T,
    onChange: (value: T) => onChange({ ...upload, options: { ...upload.options, [name]: value || undefined } }),
  });
  const flag = (name: Name) => `--${name.replace("_", "-")}`;
  const labels = (name: Name) => ({ label: t.fileOptions[name], hint: flag(name) });
  const text = (name: Name, placeholder: string) => (
    <Field {...labels(name)}>
      <TextInput placeholder={placeholder} {...bound<string>(name, "")} />
    </Field>
  );
  const number = (name: Name, placeholder: string) => (
    <Field {...labels(name)}>
      <NumberInput min={1} placeholder={placeholder} {...bound<number | null>(name, null)} />
    </Field>
  );
  const choice = (name: Name, values: string[]) => (
    <Field {...labels(name)}>
      <Select
        options={["", ...values].map((value) => [value, value || t.byKey] as const)}
        {...bound<string>(name, "")}
      />
    </Field>
  );
  const checkbox = (name: Name) => (
    <Checkbox label={`${t.fileOptions[name]} (${flag(name)})`} {...bound<boolean>(name, false)} />
  );
  return (
    <>
      <Field label={t.file} hint={t.fileHint(formatBytes(FILE_BYTES_MAX))}>
        <input
          type="file"
          required
          onChange={(event) => onChange({ ...upload, file: event.currentTarget.files?.[0] })}
        />
      </Field>
      <div class="fields">
        {choice("format", ["lines", "json", "csv", "mysql", "dump", "binary"])}
        {text("key_field", t.optional)}
        {text("encoding", "UTF-8")}
      </div>
      <details>
        <summary>{t.moreFileOptions}</summary>
        <div class="stack">
          <div class="fields">
            {text("delimiter", t.byKey)}
            {number("header_line", t.byKey)}
            {text("columns", "id,name")}
            {text("null", t.nullHint)}
          </div>
          <div class="fields">
            {choice("decimal_separator", [",", "."])}
            {choice("date_order", ["dmy", "mdy"])}
            {text("time_zone", t.optional)}
            {choice("epoch_unit", ["s", "ms", "us", "ns"])}
          </div>
          <div class="fields">
            {choice("timestamps", ["keep", "now"])}
            {text("from_topic", t.optional)}
            {number("skip", "0")}
          </div>
          {checkbox("keep_partitions")}
          {checkbox("allow_rounding")}
          {checkbox("raw")}
        </div>
      </details>
    </>
  );
}

/** The server gets the file's bytes, and finds out its encoding and format. */
export async function fileBody(file: File, given: Upload["options"], separator: string | undefined) {
  if (file.size > FILE_BYTES_MAX) throw new Error(t.fileTooLarge(formatBytes(FILE_BYTES_MAX)));
  const bytes = new Uint8Array(await file.arrayBuffer());
  let letters = "";
  for (let at = 0; at < bytes.length; at += 8192) letters += String.fromCharCode(...bytes.subarray(at, at + 8192));
  const options = {
    ...given,
    null: given.null === "''" ? "" : given.null,
    from_topic: String(given.from_topic ?? "").match(/[^\s,]+/g) ?? [],
    key_separator: separator,
  };
  return { value: btoa(letters), value_encoding: "base64", file: { name: file.name, options } };
}
