// The API of messages: its types, and its response of JSON lines.

import { ApiError, api, common, request, withQuery } from "../kit";

export interface Content {
  format: string;
  text: string;
  size: number;
  is_cut: boolean;
  is_fallback: boolean;
  schema?: SchemaOfContent;
  /** Set if the bytes can be both a number and a value with a schema. */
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
}

export interface Progress {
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

export interface Count {
  count: number;
  /** A value is JSON. */
  groups: { value: string; count: number }[];
  undecoded: number;
  missing_fields: string[];
}

export type ReadEvent =
  | ({ type: "count" } & Count)
  | ({ type: "start" } & Start)
  | ({ type: "message" } & Message)
  | ({ type: "progress" | "end" } & Progress)
  | { type: "error"; error_code: number; message: string };

export interface Sent {
  warnings?: string[];
  count: number;
  partition: number;
  offset: number;
}

/** Parameters of the API. The page's address has the same ones. */
export type ReadQuery = Record<string, string | undefined>;

export const CONDITIONS = ["search", "key", "value", "header", "field", "filter"];

export function isSearch(query: ReadQuery): boolean {
  return CONDITIONS.some((name) => query[name]);
}

export function placeOf({ partition, offset }: Message): string {
  return `${partition}:${offset}`;
}

/** Colons and commas stay as they are, so that the cursor of a wide topic fits into a request. */
export function messagesUrl(topic: string, query: ReadQuery): string {
  return withQuery(api`/topics/${topic}/messages`, { ...query, readable: true })
    .replaceAll("%3A", ":")
    .replaceAll("%2C", ",");
}

/** All matches of a list, also those that are not loaded. For a live list, these are the matches in the whole topic. */
export function allMatchesUrl(topic: string, query: ReadQuery): string {
  return messagesUrl(topic, { ...query, from: query.from === "live" ? "beginning" : query.from, all: "true" });
}

export function messageUrl(topic: string, { partition, offset }: Pick<Message, "partition" | "offset">): string {
  return api`/topics/${topic}/partitions/${partition}/messages/${offset}`;
}

/** The newest few messages of a topic. */
export async function sampleOf(topic: string, signal: AbortSignal): Promise<Message[]> {
  const messages: Message[] = [];
  await readEvents(messagesUrl(topic, { limit: "20" }), signal, (events) =>
    messages.push(...events.filter((event) => event.type === "message")),
  );
  return messages;
}

/** Gives the events as they arrive, several at a time. Throws if the response ends without its `end`. */
export async function readEvents(url: string, signal: AbortSignal, take: (events: ReadEvent[]) => void) {
  const reader = (await request(url, { signal })).body?.pipeThrough(new TextDecoderStream()).getReader();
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
