// Addresses of the API, and requests to it.

import { currentCluster, isLoggedOut } from "./session";
import { common } from "./texts";

export type Query = Record<string, string | number | boolean | null | undefined>;

/** A failed request. `status` is 0 if no answer came. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    readonly code: number,
    message: string,
  ) {
    super(message);
  }
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Joins a template, and encodes each value as one segment of a path. */
export function encodePath(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  return String.raw({ raw: parts }, ...values.map(encodeURIComponent));
}

/** `` api`/topics/${name}` `` is an address below `/api/clusters/{cluster_id}`. */
export function api(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  return encodePath`/api/clusters/${currentCluster()?.cluster_id ?? ""}` + encodePath(parts, ...values);
}

/** `` v3`/topics/${name}` `` is an address below `/v3/clusters/{cluster_id}`. */
export function v3(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  return encodePath`/v3/clusters/${currentCluster()?.cluster_id ?? ""}` + encodePath(parts, ...values);
}

/** Sets parameters of an address. An empty, null or undefined value removes its parameter. */
export function withQuery(address: string, query: Query): string {
  const url = new URL(address, location.origin);
  for (const [key, value] of Object.entries(query)) {
    if (value === undefined || value === null || value === "") url.searchParams.delete(key);
    else url.searchParams.set(key, String(value));
  }
  return url.pathname + url.search;
}

/** `fetch` that throws an `ApiError` unless the answer is a success. Use it directly for streams and files. */
export async function request(url: string, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers);
  headers.set("X-Requested-With", "console");
  const response = await fetch(url, { ...init, headers }).catch((error: unknown) => {
    throw init.signal?.aborted ? error : new ApiError(0, 0, common.unreachable);
  });
  if (response.ok) return response;
  if (response.status === 401) isLoggedOut.set(true);
  const body: { error_code?: number; message?: string } | null = await response.json().catch(() => null);
  const message = body?.message ?? `${response.status} ${response.statusText}`;
  throw new ApiError(response.status, body?.error_code ?? response.status, message);
}

export async function get<T>(url: string, signal?: AbortSignal): Promise<T> {
  return (await request(url, { signal })).json();
}

/** Sends `body` as JSON, and gives the answer's JSON if it has any. */
export async function send<T = void>(
  method: "POST" | "PUT" | "PATCH" | "DELETE",
  url: string,
  body?: unknown,
): Promise<T> {
  const content =
    body === undefined ? {} : { body: JSON.stringify(body), headers: { "Content-Type": "application/json" } };
  const text = await (await request(url, { method, ...content })).text();
  return text === "" ? (undefined as T) : JSON.parse(text);
}
