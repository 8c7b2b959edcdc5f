// Numbers, sizes and durations in the user's language. An unknown value is a dash.

import { language } from "./language";
import { common } from "./texts";

type Maybe = number | null | undefined;

const UNKNOWN = "–";
const exact = new Intl.NumberFormat(language, { maximumFractionDigits: 2 });
const rounded = new Intl.NumberFormat(language, { maximumSignificantDigits: 3, maximumFractionDigits: 2 });
const compact = new Intl.NumberFormat(language, { notation: "compact", maximumSignificantDigits: 3 });
const DURATION_UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1000],
] as const;

/** `1,234,567` */
export function formatNumber(value: Maybe): string {
  return value == null ? UNKNOWN : exact.format(value);
}

/** `1.23M` */
export function formatCompact(value: Maybe): string {
  if (value == null) return UNKNOWN;
  return Math.abs(value) < 1 ? exact.format(value) : compact.format(value);
}

/** `1.5 MiB` */
export function formatBytes(bytes: Maybe): string {
  if (bytes == null) return UNKNOWN;
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
  const power = Math.min(Math.floor(Math.log2(Math.max(Math.abs(bytes), 1)) / 10), units.length - 1);
  const value = bytes / 1024 ** power;
  return `${power === 0 || value >= 1000 ? Math.round(value) : rounded.format(value)} ${units[power]}`;
}

/** `1.2K/s`, or `1.5 MiB/s` with `formatBytes`. */
export function formatRate(perSecond: Maybe, format: (value: number) => string = formatCompact): string {
  return perSecond == null ? UNKNOWN : format(perSecond) + common.perSecond;
}

/** `42%` of a fraction between 0 and 1. */
export function formatPercent(fraction: Maybe): string {
  return fraction == null ? UNKNOWN : `${Math.round(fraction * 100)}%`;
}

/** `2.5 min` */
export function formatDuration(ms: Maybe): string {
  if (ms == null) return UNKNOWN;
  const [unit, size] = DURATION_UNITS.find(([, size]) => ms >= size) ?? [ms === 0 ? "second" : "millisecond", 1];
  const maximumFractionDigits = ms / size < 10 ? 1 : 0;
  return (ms / size).toLocaleString(language, { style: "unit", unit, maximumFractionDigits });
}

/** `5 minutes ago` */
export function formatAgo(ms: Maybe): string {
  if (ms == null || ms < 0) return UNKNOWN;
  const ahead = ms - Date.now();
  const [unit, size] = DURATION_UNITS.find(([, size]) => Math.abs(ahead) >= size) ?? ["second", 1000];
  return new Intl.RelativeTimeFormat(language, { numeric: "auto" }).format(Math.round(ahead / size), unit);
}

/** `formatDuration` of seconds. */
export function formatSeconds(seconds: Maybe): string {
  return formatDuration(seconds == null ? null : seconds * 1000);
}

/** `0–3, 7` of the partitions 0, 1, 2, 3 and 7. */
export function formatRanges(numbers: number[]): string {
  const ranges: [number, number][] = [];
  for (const number of numbers.toSorted((a, b) => a - b)) {
    const last = ranges.at(-1);
    if (last?.[1] === number - 1) last[1] = number;
    else ranges.push([number, number]);
  }
  return ranges.map(([first, last]) => (first === last ? first : `${first}–${last}`)).join(", ");
}

/** `1 topic` or `1,234 topics`, for English texts. */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${formatNumber(count)} ${count === 1 ? one : many}`;
}
