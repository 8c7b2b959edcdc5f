// Points in time, in the browser's time zone or in UTC. The choice is fixed while the page is loaded, as the language is.

import { recall, remember } from "./store";

const MINUTE = 60_000;

export const isUtc = recall("zone") === "UTC";

export function switchZone(toUtc: boolean) {
  remember("zone", toUtc ? "UTC" : "");
  location.reload();
}

/** How far the clocks of the chosen zone are ahead of UTC at this time. */
export function zoneOffsetMs(ms: number): number {
  return isUtc ? 0 : -new Date(ms).getTimezoneOffset() * MINUTE;
}

/** `UTC` or `Europe/Berlin`, for inputs and axes, whose times can lie on both sides of a change of the clocks. */
export function zoneName(): string {
  return isUtc ? "UTC" : Intl.DateTimeFormat().resolvedOptions().timeZone;
}

/** `UTC`, `UTC-5` or `UTC+5:30` */
function offsetName(ms: number): string {
  const minutes = Math.round(zoneOffsetMs(ms) / MINUTE);
  if (minutes === 0) return "UTC";
  const rest = Math.abs(minutes) % 60;
  const hours = `UTC${minutes < 0 ? "-" : "+"}${Math.floor(Math.abs(minutes) / 60)}`;
  return rest === 0 ? hours : `${hours}:${String(rest).padStart(2, "0")}`;
}

/** `2026-12-25T22:18:40.000`, or undefined beyond the range of dates. */
function wallClock(ms: number): string | undefined {
  const shifted = new Date(ms + zoneOffsetMs(ms));
  return Number.isNaN(shifted.getTime()) ? undefined : shifted.toISOString().slice(0, -1);
}

/** `2026-12-25 22:18:40 UTC+1`, from milliseconds since 1970. */
export function formatTime(ms: number | null | undefined, { withMs = false } = {}): string {
  if (ms == null || ms < 0) return "–";
  const text = wallClock(ms)?.replace("T", " ");
  if (text === undefined) return String(ms);
  return `${withMs ? text : text.slice(0, -4)} ${offsetName(ms)}`;
}

/** The value of a `datetime-local` input, such as `2026-12-25T22:18:40`. It is empty if `ms` is no time. */
export function localTimeInput(ms: number): string {
  return wallClock(ms)?.slice(0, -4) ?? "";
}

/** The milliseconds since 1970 of the value of a `datetime-local` input. */
export function parseLocalTime(text: string): number | undefined {
  // `Date.parse` would also guess at other forms, and takes a date alone as UTC.
  if (!/^\d{4}-\d\d-\d\dT\d\d:\d\d(:\d\d(\.\d{1,3})?)?$/.test(text)) return undefined;
  const ms = Date.parse(isUtc ? `${text}Z` : text);
  return Number.isNaN(ms) ? undefined : ms;
}
