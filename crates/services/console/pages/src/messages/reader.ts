// The state of one list of messages: it reads, stops, and goes on from its cursor.

import { useEffect, useMemo, useState } from "preact/hooks";
import {
  isSearch,
  type Message,
  type Progress,
  placeOf,
  type ReadEvent,
  type ReadQuery,
  readEvents,
  type Start,
} from "./api";

/** The rows of a live list, and the earlier messages with which it starts. */
const LIVE_ROWS = 200;
const LIVE_BACKLOG = "10";
/** A longer list drops its first rows. */
const ROWS_MAX = 2000;
/** The server takes no longer address. */
const CURSOR_LENGTH_MAX = 24_000;

const NOTHING: Progress = { cursor: "", records: 0, bytes: 0, remaining: 0, skipped: 0, undecoded: 0 };

export class Reader {
  messages: Message[] = [];
  /** Older messages of the page, shown while the newer offsets are searched for late ones. */
  early: Message[] = [];
  /** The first event of the first response, with the unavailable partitions of all responses. */
  start?: Start;
  /** The sums over all responses. */
  progress = NOTHING;
  /** The rows that were dropped from a long list. */
  dropped = 0;
  isRunning = false;
  isStopped = false;
  error?: unknown;
  onChange = () => {};
  readonly isLive: boolean;
  private running?: AbortController;

  constructor(
    readonly topic: string,
    readonly query: ReadQuery,
  ) {
    this.isLive = query.from === "live";
  }

  get hasMore(): boolean {
    return !this.isLive && !this.isRunning && this.progress.remaining > 0;
  }

  /** Whether each message of the range was looked at. */
  get isComplete(): boolean {
    const { remaining, undecoded } = this.progress;
    const lacksPartitions = (this.start?.unavailable.length ?? 0) > 0;
    return remaining === 0 && undecoded === 0 && !lacksPartitions && this.error === undefined;
  }

  /** Reads the first page, or goes on. */
  async run() {
    this.running?.abort();
    const running = new AbortController();
    this.running = running;
    this.update({ isRunning: true, isStopped: false, error: undefined });
    try {
      if (this.isLive && !this.start && !isSearch(this.query)) await this.readBacklog(running.signal);
      if (this.query.from === "end" && this.query.until && !this.start) this.readEarly(running).catch(() => {});
      const before = this.progress;
      const cursor = this.isLive && before.cursor.length > CURSOR_LENGTH_MAX ? "" : before.cursor;
      const query = { ...this.query, cursor, outline: "true" };
      await readEvents(this.topic, query, running.signal, (events) => this.take(events, before));
      running.abort();
      this.update({ isRunning: false, early: [] });
    } catch (error) {
      if (!running.signal.aborted) this.update({ isRunning: false, isStopped: true, error });
    }
  }

  stop() {
    this.running?.abort();
    this.update({ isRunning: false, isStopped: true });
  }

  /** Lists the newest messages. The live list goes on from the ends that this list has started at. */
  private async readBacklog(signal: AbortSignal) {
    const events: ReadEvent[] = [];
    const query = { ...this.query, from: "end", limit: LIVE_BACKLOG, outline: "true" };
    await readEvents(this.topic, query, signal, (more) => events.push(...more));
    const start = events.find((event) => event.type === "start");
    const messages = events.filter((event) => event.type === "message");
    this.update({ start, messages, progress: { ...NOTHING, cursor: start?.cursor ?? "" } });
  }

  /** Lists the messages before the first one of the end time, which the search from the end may reach only much later. */
  private async readEarly({ signal }: AbortController) {
    let cursor = "";
    const { partitions, until } = this.query;
    await readEvents(this.topic, { partitions, time: until, limit: "1" }, signal, (events) => {
      cursor ||= events.find((event) => event.type === "start")?.cursor ?? "";
    });
    await readEvents(this.topic, { ...this.query, cursor, outline: "true" }, signal, (events) =>
      this.update({ early: [...this.early, ...events.filter((event) => event.type === "message")] }),
    );
  }

  private take(events: ReadEvent[], before: Progress) {
    // Messages that came after the last cursor of a stopped response come again.
    const known = new Set(this.messages.map(placeOf));
    const added: Message[] = [];
    for (const event of events) {
      if (event.type === "start") {
        const unavailable = [...new Set([...(this.start?.unavailable ?? []), ...event.unavailable])];
        this.start = { ...(this.start ?? event), unavailable };
      }
      if (event.type === "message") {
        if (!known.has(placeOf(event))) added.push(event);
      } else if ("cursor" in event) {
        const sum = (name: "records" | "bytes" | "skipped" | "undecoded") => before[name] + event[name];
        const sums = {
          records: sum("records"),
          bytes: sum("bytes"),
          skipped: sum("skipped"),
          undecoded: sum("undecoded"),
        };
        this.progress = { ...event, ...sums, first_undecoded: before.first_undecoded ?? event.first_undecoded };
        // A field is missing only if the earlier pages lacked it too.
        if (before.records > 0) {
          this.progress.missing_fields = event.missing_fields?.filter((name) => before.missing_fields?.includes(name));
        }
      }
    }
    if (this.isLive) return this.update({ messages: [...added.reverse(), ...this.messages].slice(0, LIVE_ROWS) });
    const all = [...this.messages, ...added];
    this.update({ messages: all.slice(-ROWS_MAX), dropped: this.dropped + Math.max(0, all.length - ROWS_MAX) });
  }

  private update(change: Partial<Reader>) {
    Object.assign(this, change);
    this.onChange();
  }
}

/** A reader that starts again when the query or `round` changes. A live one rests while the window is hidden. */
export function useReader(topic: string, query: ReadQuery, round = 0): Reader {
  const key = JSON.stringify({ topic, query, round });
  const reader = useMemo(() => new Reader(topic, query), [key]);
  const [, redraw] = useState({});
  useEffect(() => {
    let isResting = false;
    const rest = () => {
      if (isResting) reader.run();
      isResting = document.hidden && reader.isLive && reader.isRunning;
      if (isResting) reader.stop();
    };
    reader.onChange = () => redraw({});
    reader.run();
    document.addEventListener("visibilitychange", rest);
    return () => {
      document.removeEventListener("visibilitychange", rest);
      reader.onChange = () => {};
      reader.stop();
    };
  }, [reader]);
  return reader;
}
