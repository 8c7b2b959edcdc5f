// Reading from the API: the states of a request, and its repetition while the page is visible.

import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { ApiError, get, messageOf, withQuery } from "./http";
import { Notice, Spinner } from "./layout";
import { Store } from "./store";
import { common } from "./texts";
import { Visible } from "./Visible";

export interface Load<T> {
  /** The last good answer. It stays while a refresh runs or fails. */
  data?: T;
  error?: unknown;
  /** Whether the first answer for this address is still missing. */
  isLoading: boolean;
}

export interface LoadOptions {
  /** The pause between reads. With 0, only `refreshAll` reads again. */
  refreshMs?: number;
  /** The server keeps this answer for a while, and takes `fresh=true`. Reads just after a change then pass that. */
  isCached?: boolean;
}

const SOON_MS = 1000;
const refreshes = new Store(0);
let changedAt = Number.NEGATIVE_INFINITY;

/** Repeats all loads now, and again a moment later: a change takes a moment to reach every broker. */
export function refreshAll() {
  const refresh = () => refreshes.set(refreshes.value + 1);
  changedAt = performance.now();
  refresh();
  setTimeout(refresh, SOON_MS);
}

/** Calls `read` now, again after the pause that it returns, and on `refreshAll`. Calls never overlap. */
function repeat(read: () => Promise<number>, signal: AbortSignal) {
  let timer: number | undefined;
  let isReading = false;
  let isDue = false;
  let pauseMs = 0;
  const run = async () => {
    clearTimeout(timer);
    isDue = isReading;
    if (isReading || signal.aborted) return;
    isReading = true;
    pauseMs = await read();
    isReading = false;
    if (isDue) run();
    else if (pauseMs > 0) timer = setTimeout(runIfVisible, pauseMs);
  };
  const runIfVisible = () => pauseMs > 0 && !document.hidden && run();
  document.addEventListener("visibilitychange", runIfVisible, { signal });
  signal.addEventListener("abort", refreshes.subscribe(run));
  run();
}

/**
 * Reads JSON from `url`, and again after a pause, which is short if the answer has `loading: true`. A null `url` reads nothing.
 * The old data stay while only the query of `url` changes, so that a list does not flicker.
 */
export function useLoad<T>(url: string | null, { refreshMs = 5000, isCached = false }: LoadOptions = {}): Load<T> {
  const [last, setLast] = useState<{ url?: string; data?: T; error?: unknown }>({});
  useEffect(() => {
    if (url === null) return;
    const stop = new AbortController();
    const read = async () => {
      try {
        const isAfterChange = isCached && performance.now() - changedAt < 2 * SOON_MS;
        const data = await get<T & { loading?: boolean }>(
          isAfterChange ? withQuery(url, { fresh: true }) : url,
          stop.signal,
        );
        if (!stop.signal.aborted) setLast({ url, data });
        if (data?.loading) return SOON_MS;
      } catch (error) {
        const isGone = error instanceof ApiError && (error.status === 403 || error.status === 404);
        if (!stop.signal.aborted)
          setLast((old) => ({ url, error, data: old.url === url && !isGone ? old.data : undefined }));
      }
      return refreshMs;
    };
    repeat(read, stop.signal);
    return () => stop.abort();
  }, [url, refreshMs, isCached]);
  if (last.url === url) return { data: last.data, error: last.error, isLoading: false };
  const isSamePath = last.url?.split("?")[0] === url?.split("?")[0];
  return { data: isSamePath ? last.data : undefined, isLoading: url !== null };
}

/** Says what failed and what to do. */
export function ErrorNotice({ error, title, onRetry }: { error: unknown; title?: string; onRetry?: () => void }) {
  const status = error instanceof ApiError ? error.status : 0;
  const usualTitle = { 403: common.forbidden, 404: common.notFound }[status] ?? common.failed;
  const retry = onRetry && (
    <button type="button" class="button" onClick={onRetry}>
      {common.retry}
    </button>
  );
  return (
    <Notice tone={status === 403 || status === 404 ? "warn" : "bad"} title={title ?? usualTitle} action={retry}>
      <Visible text={messageOf(error)} multiline />
    </Notice>
  );
}

/** Shows a spinner, the error, or what `children` makes of the data. */
export function Loaded<T>({ load, children }: { load: Load<T>; children: (data: T) => ComponentChildren }) {
  const { data, error } = load;
  const title = data === undefined ? undefined : common.stale;
  return (
    <>
      {error !== undefined && <ErrorNotice error={error} title={title} onRetry={refreshAll} />}
      {data !== undefined ? children(data) : load.isLoading && <Spinner />}
    </>
  );
}
