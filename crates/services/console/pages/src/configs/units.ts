// Durations and sizes as a number with a unit. The arithmetic is exact, because some defaults need 64 bits.

export type Unit = readonly [name: string, size: bigint];

const DURATIONS: Unit[] = [
  ["milliseconds", 1n],
  ["seconds", 1000n],
  ["minutes", 60_000n],
  ["hours", 3_600_000n],
  ["days", 86_400_000n],
];
const SIZES: Unit[] = ["B", "KiB", "MiB", "GiB", "TiB"].map((name, power) => [name, 1024n ** BigInt(power)]);

export function unitsOf(config: string): Unit[] {
  return config.endsWith(".ms") ? DURATIONS : config.endsWith(".bytes") ? SIZES : [];
}

/** The value in the largest unit that divides it. A value such as -1 or the largest number suggests no unit, so it has none. */
export function inUnit(value: string, units: Unit[]): [number: string, unit: string] {
  const isAmount = /^[1-9]\d*$/.test(value) && Number(value) < 2 ** 62;
  const unit = isAmount ? units.findLast(([, size]) => BigInt(value) % size === 0n) : undefined;
  return unit ? [String(BigInt(value) / unit[1]), unit[0]] : [value, ""];
}

/** Undefined if the result is no whole number. Any other text, such as -1 for no limit, stays as it is. */
export function fromUnit(text: string, size: bigint): string | undefined {
  const [, whole, fraction = ""] = text.trim().match(/^(\d*)(?:\.(\d*))?$/) ?? [];
  if (whole === undefined || whole + fraction === "") return text;
  const scaled = BigInt(whole + fraction) * size;
  const divisor = 10n ** BigInt(fraction.length);
  return scaled % divisor === 0n ? String(scaled / divisor) : undefined;
}
