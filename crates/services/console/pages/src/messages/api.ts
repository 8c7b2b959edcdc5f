// The API of messages: its types, and its response of JSON lines.

import { ApiError, api, common, messageOf, request, toast, withQuery } from "../kit";
import { filesOf } from "./schemaFiles";

export interface Content {
  format: string;
  text: string;
  size: number;
  is_cut: boolean;
  is_fallback: boolean;
  schema?: SchemaOfContent;
  /** The exact bytes of a whole message, unless they are those of `text`. */
  base64?: string;
  /** Set if the bytes can be both a number and a value with a schema, or have fields that a chosen schema lacks. */
  doubt?: string;
}

/** The schema that a key or a value names. With a `problem`, the content is shown without it. */
export interface SchemaOfContent {
  id?: number;
  guid?: string;
  subject?: string;
  version?: number;
  /** The name of the record or the message. */
  name?: string;
  is_in_header: boolean;
  /** The user has chosen the schema, and the bytes name none. */
  is_chosen?: boolean;
  problem?: string;
}

/** The schema with which a new key or value is written. */
export interface SchemaChoice {
  subject: string;
  /** Without it, the latest. */
  version?: number;
  message?: string;
}

export interface Message {
  partition: number;
  offset: number;
  timestamp: number;
  is_append_time: boolean;
  key: Content | null;
  value: Content | null;
  headers: { name: string; value: Content | null }[];
  header_count: number;
  is_cut: boolean;
  compression: string;
  producer_id: number;
  is_transactional: boolean;
  problem?: string;
  matches?: Excerpt[];
  transaction?: "aborted" | "pending";
  /** The value with all its fields, if the value is cut. Each long field is a string with its start. */
  outline?: { text: string; is_cut: boolean };
}

/** The first match of a search in a part of a message, with the text around it. */
export interface Excerpt {
  part: "key" | "value" | "header";
  before: string;
  text: string;
  after: string;
  is_cut_before: boolean;
  is_cut_after: boolean;
}

export interface MessageProps {
  topic: string;
  message: Message;
  query: ReadQuery;
}

export function matchIn({ matches }: Message, part: Excerpt["part"]): Excerpt | undefined {
  return matches?.find((match) => match.part === part);
}

/** Why a result may be wrong. */
export interface Doubts {
  undecoded?: number;
  first_undecoded?: { partition: number; offset: number; reason: string };
  missing_fields?: string[];
  ends_before_open_transaction?: boolean;
}

export interface Progress extends Doubts {
  undecoded: number;
  cursor: string;
  records: number;
  bytes: number;
  remaining: number;
  skipped: number;
}

export interface Start extends Progress {
  partition_count: number;
  unavailable: number[];
}

export interface Count extends Doubts {
  count: number;
  groups: Group[];
}

export interface Group {
  timestamp?: number;
  /** JSON: an array for several fields. */
  value?: string;
  count: number;
}

export type ReadEvent =
  | ({ type: "count" | "partial_count" } & Count)
  | ({ type: "start" } & Start)
  | ({ type: "message" } & Message)
  | ({ type: "progress" | "end" } & Progress)
  | { type: "error"; error_code: number; message: string };

export interface Sent {
  warnings?: string[];
  schema?: string;
  count: number;
  partition: number;
  offset: number;
}

/** Parameters of the API. The page's address has the same ones, and the names of schema files. */
export type ReadQuery = Record<string, string | undefined>;

export const CONDITIONS = ["search", "key", "value", "header", "field", "filter"];

/** The parameters that say how a message is decoded. */
export const DECODING = ["format", "subject", "message", "file"]
  .flatMap((name) => [`key_${name}`, `value_${name}`])
  .concat("encoding");

export function decodingOf(query: ReadQuery): ReadQuery {
  return Object.fromEntries(DECODING.map((name) => [name, query[name]]));
}

export function isSearch(query: ReadQuery): boolean {
  return CONDITIONS.some((name) => query[name]);
}

export function placeOf({ partition, offset }: Message): string {
  return `${partition}:${offset}`;
}

export function postOf(body: unknown): RequestInit {
  return { method: "POST", body: JSON.stringify(body), headers: { "Content-Type": "application/json" } };
}

/** The request that reads from `path`. Schema files do not fit into an address, so they need a POST. */
function reading(path: string, topic: string, query: ReadQuery): { url: string; init?: RequestInit } {
  const files = filesOf(topic, query);
  const parameters = { ...query, key_file: null, value_file: null, readable: true };
  // Colons and commas stay as they are, so that the cursor of a wide topic fits into a request.
  const url = withQuery(files ? `${path}/preview` : path, parameters)
    .replaceAll("%3A", ":")
    .replaceAll("%2C", ",");
  return { url, init: files && postOf(files) };
}

/** Makes the browser save what `path` gives. It streams a GET to the disk, and marks one that breaks off as failed. */
export async function save(path: string, topic: string, query: ReadQuery, name = "") {
  const link = document.createElement("a");
  link.download = name;
  try {
    const { url, init } = reading(path, topic, query);
    link.href = url;
    if (init) {
      const response = await request(url, init);
      link.download ||= response.headers.get("Content-Disposition")?.match(/filename="(.*)"/)?.[1] ?? topic;
      link.href = URL.createObjectURL(await response.blob());
      setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
    }
    link.click();
  } catch (error) {
    toast(messageOf(error), "bad");
  }
}

export function messagesUrl(topic: string): string {
  return api`/topics/${topic}/messages`;
}

/** All matches of a list, also those that are not loaded. For a live list, these are the matches in the whole topic. */
export function allMatches(query: ReadQuery): ReadQuery {
  return { ...query, from: query.from === "live" ? "beginning" : query.from, all: "true" };
}

export async function wholeMessage({ topic, message, query }: MessageProps): Promise<Message> {
  const { url, init } = reading(messageUrl(topic, message), topic, decodingOf(query));
  return (await request(url, init)).json();
}

export function messageUrl(topic: string, { partition, offset }: Pick<Message, "partition" | "offset">): string {
  return api`/topics/${topic}/partitions/${partition}/messages/${offset}`;
}

/** The newest few messages of a topic. */
export async function sampleOf(topic: string, signal: AbortSignal, query: ReadQuery = {}): Promise<Message[]> {
  const messages: Message[] = [];
  await readEvents(topic, { ...query, limit: "20" }, signal, (events) =>
    messages.push(...events.filter((event) => event.type === "message")),
  );
  return messages;
}

/** Gives the events as they arrive, several at a time. Throws if the response ends without its `end`. */
export async function readEvents(
  topic: string,
  query: ReadQuery,
  signal: AbortSignal,
  take: (events: ReadEvent[]) => void,
) {
  const { url, init } = reading(messagesUrl(topic), topic, query);
  const reader = (await request(url, { ...init, signal })).body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (;;) {
    const piece = await reader?.read().catch(() => undefined);
    signal.throwIfAborted();
    if (!piece || piece.done) throw new ApiError(0, 0, common.unreachable);
    const lines = (rest + piece.value).split("\n");
    rest = lines.pop() ?? "";
    const events: ReadEvent[] = lines.map((line) => JSON.parse(line));
    take(events);
    const last = events.at(-1);
    if (last?.type === "end") return;
    if (last?.type === "error") {
      const status = Number(String(last.error_code).slice(0, 3));
      throw new ApiError(status, last.error_code, last.message);
    }
  }
}
