// What the form Produce holds, the request that it gives, and its start from an existing message.

import { ApiError, messageOf, send } from "../kit";
import { indented } from "../schemas/indent";
import { type Content, decodingOf, type MessageProps, type SchemaChoice, type Sent } from "./api";
import { fileBody, type Upload } from "./FileFields";
import { filesOf } from "./schemaFiles";
import { t } from "./texts";

export interface Header {
  name: string;
  value: string | null;
  encoding?: string;
}

export function emptyDraft(topic: string) {
  return {
    kind: "one",
    key: "",
    // With "auto", the server applies the topic's schema. So nothing depends on what the page has loaded.
    keyEncoding: "auto",
    value: "",
    valueEncoding: "auto",
    keySchema: { subject: `${topic}-key` } as SchemaChoice,
    valueSchema: { subject: `${topic}-value` } as SchemaChoice,
    isTombstone: false,
    separator: "",
    upload: { options: {} } as Upload,
    partition: null as number | null,
    headers: [] as Header[],
    /** The whole message that is edited, how it was read, and the first text of its key. */
    original: undefined as (MessageProps & { key?: string }) | undefined,
  };
}
export type Draft = ReturnType<typeof emptyDraft>;

// A browser changes a carriage return in any input, and drops a line feed in an input of one line.
const RETURN = /\r/;
const ANY_BREAK = /[\r\n]/;

/** The draft of a whole message. */
export function draftOf(original: MessageProps): Draft {
  const { topic, message } = original;
  const empty = emptyDraft(topic);
  const key = message.key && (asShown(message.key, true) ?? asBytes(message.key, ANY_BREAK));
  const value = message.value && (asShown(message.value, false) ?? asBytes(message.value, RETURN));
  return {
    ...empty,
    key: key?.text ?? "",
    keyEncoding: key?.encoding ?? "auto",
    keySchema: schemaOf(message.key) ?? empty.keySchema,
    value: value?.text ?? "",
    // Text in a topic with a schema is a mistake that an edit should not repeat. A key must stay the same, though.
    valueEncoding: !value || (value.encoding === "text" && !message.value?.schema) ? "auto" : value.encoding,
    valueSchema: schemaOf(message.value) ?? empty.valueSchema,
    isTombstone: !value,
    headers: message.headers.map(({ name, value }) => {
      const { text = null, encoding } = value ? asBytes(value, ANY_BREAK) : {};
      return { name, value: text, encoding };
    }),
    original: { ...original, key: key?.text },
  };
}

/** The text of decoded bytes, which the server encodes as the original was. */
function asShown({ text, format, schema, base64 }: Content, isKey: boolean) {
  const isPlain = !schema && base64 === undefined && !RETURN.test(text);
  const isInexact = format === "text" && /[\r\ufffd]/.test(text);
  if (isPlain || isInexact || schema?.problem || ["hex", "internal"].includes(format)) return undefined;
  if (isKey) return ANY_BREAK.test(text) ? undefined : { text, encoding: "original" };
  // The layout of JSON is a part of its bytes.
  return { text: ["avro", "protobuf", "msgpack"].includes(format) ? indented(text) : text, encoding: "original" };
}

/** The bytes as text if an input keeps them, and otherwise as hex. */
function asBytes({ text, base64 }: Content, changedByInput: RegExp) {
  if (base64 === undefined && !changedByInput.test(text)) return { text, encoding: "text" };
  const bytes =
    base64 === undefined ? new TextEncoder().encode(text) : Array.from(atob(base64), (byte) => byte.charCodeAt(0));
  const pairs = Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0"));
  return { text: pairs.join(" "), encoding: "hex" };
}

function schemaOf(content: Content | null): SchemaChoice | undefined {
  const { subject, version, name } = content?.schema ?? {};
  return subject ? { subject, version, message: content?.format === "protobuf" ? name : undefined } : undefined;
}

/** An edited message stays in its partition as long as it keeps its key. */
export function ownPartition({ original, key }: Draft): number | undefined {
  return original && (original.key ?? "") === key ? original.message.partition : undefined;
}

/** The encoding of the values that is in effect. Lines and files have fewer than one message has. */
export function valueEncodingOf({ kind, valueEncoding }: Draft): string {
  return kind === "one" || !["hex", "base64"].includes(valueEncoding) ? valueEncoding : "auto";
}

export async function bodyOf(draft: Draft) {
  const encoding = (chosen: string) => (chosen === "schema" ? "text" : chosen);
  const shared = {
    key: draft.key || (draft.original?.key === "" ? "" : null),
    key_encoding: encoding(draft.keyEncoding),
    key_schema: draft.keyEncoding === "schema" ? { ...draft.keySchema, readable: true } : undefined,
    value_encoding: encoding(valueEncodingOf(draft)),
    value_schema: draft.valueEncoding === "schema" ? { ...draft.valueSchema, readable: true } : undefined,
    partition: draft.partition ?? ownPartition(draft),
    headers: draft.headers,
  };
  if (draft.kind === "one") {
    if (draft.isTombstone && shared.key === null) throw new Error(t.tombstoneNeedsKey);
    return {
      ...shared,
      value: draft.isTombstone ? null : draft.value,
      original: draft.original && originalOf(draft.original),
    };
  }
  const separator = draft.separator.replaceAll("\\t", "\t") || undefined;
  const key = separator ? null : shared.key;
  const { file, options } = draft.upload;
  if (file) return { ...shared, key, ...(await fileBody(file, options, separator)) };
  return { ...shared, key, key_separator: separator, each_line: true, value: draft.value };
}

function originalOf({ topic, message: { partition, offset }, query }: MessageProps) {
  const decoding = { ...decodingOf(query), key_file: undefined, value_file: undefined };
  const given = Object.entries(decoding).filter(([, value]) => value);
  return { partition, offset, query: Object.fromEntries(given), files: filesOf(topic, query) };
}

/** Without the console's own response, the messages may be written or not, and a second attempt could double them. */
export async function sendMessages(url: string, body: unknown): Promise<Sent> {
  try {
    return await send<Sent>("POST", url, body);
  } catch (error) {
    // The error of a proxy has only its status as its text.
    const isOfProxy = (found: ApiError) => found.status >= 500 && found.message.startsWith(`${found.status} `);
    if (error instanceof ApiError && error.status !== 0 && !isOfProxy(error)) throw error;
    throw new Error(`${t.maybeSent} (${messageOf(error)})`);
  }
}
