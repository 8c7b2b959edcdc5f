// Runs a count, and tells what a search, a count or a download may have missed.

import { useEffect, useState } from "preact/hooks";
import { Notice, visibleText } from "../kit";
import { type Count, type Doubts, type ReadEvent, type ReadQuery, readEvents } from "./api";
import { t } from "./texts";

interface Counting {
  /** Of the messages that are read so far. */
  count?: Count;
  isComplete: boolean;
  fraction: number;
  ends_before_open_transaction?: boolean;
  error?: unknown;
}

/** Counts once. Removing the component stops the count. */
export function useCount(topic: string, query: ReadQuery): Counting {
  const [state, setState] = useState<Counting>({ isComplete: false, fraction: 0 });
  useEffect(() => {
    const running = new AbortController();
    const update = (change: Partial<Counting>) => setState((state) => ({ ...state, ...change }));
    let offsets = 0;
    const take = (events: ReadEvent[]) => {
      for (const event of events) {
        if (event.type === "start") {
          offsets = event.remaining;
          update({ ends_before_open_transaction: event.ends_before_open_transaction });
        }
        if (event.type === "progress") update({ fraction: 1 - event.remaining / offsets });
        if (event.type === "partial_count") update({ count: event });
        if (event.type === "count") update({ count: event, isComplete: true });
      }
    };
    readEvents(topic, query, running.signal, take).catch((error) => update({ error }));
    return () => running.abort();
  }, []);
  return state;
}

export function doubtsOf({ undecoded, first_undecoded: first, missing_fields = [], ...rest }: Doubts): string[] {
  const doubts = missing_fields.map((name) => t.missingField(visibleText(name)));
  if (undecoded && first) {
    doubts.unshift(
      `${t.undecoded(undecoded)} ${t.messageAt(first.partition, first.offset)}: ${visibleText(first.reason)}`,
    );
  }
  if (rest.ends_before_open_transaction) doubts.push(t.openTransaction);
  return doubts;
}

export function DoubtNotices(doubts: Doubts) {
  return (
    <>
      {doubtsOf(doubts).map((text) => (
        <Notice key={text} tone="warn">
          {text}
        </Notice>
      ))}
    </>
  );
}
