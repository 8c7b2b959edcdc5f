// Values over time as lines in SVG. The legend shows the values under the pointer, or else the last ones.

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { formatBytes, formatCompact } from "./format";
import { common } from "./texts";
import { formatTime, localTimeInput, zoneName, zoneOffsetMs } from "./time";
import { Visible } from "./Visible";

/** Milliseconds since 1970, and the value. A null value leaves a gap in the line. */
export type Point = readonly [timeMs: number, value: number | null];

export interface Series {
  name: string;
  /** In the order of time. */
  points: readonly Point[];
}

interface ChartProps {
  title: string;
  series: Series[];
  /** Writes a value, such as `formatBytes`. */
  format?: (value: number) => string;
  /** Puts the grid at multiples of 1024. It is the default with `formatBytes`. */
  isBytes?: boolean;
  /** The range of time. The default is the range of the points. */
  fromMs?: number;
  toMs?: number;
  height?: number;
  /** Leaves the last values out of the legend, where they could be taken for totals. */
  hidesLastValues?: boolean;
}

const MARGIN = { left: 68, right: 8, top: 8, bottom: 22 };
const MINUTE = 60_000;
const DAY = 1440 * MINUTE;
const TIME_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440, 2880].map((minutes) => minutes * MINUTE);
const COLOURS = 6;

/** Round values from zero to at least `max`. */
function valueTicks(max: number, isBytes: boolean): number[] {
  const rough = (max || 3) / 3;
  const unit = isBytes ? 1024 ** Math.max(0, Math.floor(Math.log2(rough) / 10)) : 1;
  const power = unit * 10 ** Math.floor(Math.log10(rough / unit));
  const step = Math.max(power * ([1, 2, 5].find((factor) => factor * power >= rough) ?? 10), isBytes ? 1 : 0.01);
  return Array.from({ length: Math.max(1, Math.ceil(max / step)) + 1 }, (_, index) => index * step);
}

/** At most `count` round times of the chosen zone, each with its label. */
function timeTicks(from: number, to: number, count: number): [number, string][] {
  const rough = (to - from) / count;
  const step = TIME_STEPS.find((size) => size >= rough) ?? Math.ceil(rough / DAY) * DAY;
  const offset = zoneOffsetMs(from);
  const ticks: [number, string][] = [];
  for (let time = Math.ceil((from + offset) / step) * step - offset; time <= to; time += step) {
    // After a change of the clocks, midnight is no whole number of days after the one before.
    const tick = step < DAY ? time : time + offset - zoneOffsetMs(time);
    const text = localTimeInput(tick);
    ticks.push([tick, text.endsWith("T00:00:00") ? text.slice(5, 10) : text.slice(11, 16)]);
  }
  return ticks;
}

/** Each run of points starts with a line of no length, so that a single point shows as a dot. */
function linePath(points: readonly Point[], x: (time: number) => number, y: (value: number) => number): string {
  const steps = points.map(([time, value], index) => {
    if (value === null) return "";
    const place = `${x(time).toFixed(1)} ${y(value).toFixed(1)}`;
    return points[index - 1]?.[1] == null ? `M${place}h0` : `L${place}`;
  });
  return steps.join("");
}

function nearest(points: readonly Point[], time: number | undefined): Point | undefined {
  if (time === undefined) return points.findLast(([, value]) => value !== null);
  return points.reduce(
    (best, point) => (best && Math.abs(best[0] - time) <= Math.abs(point[0] - time) ? best : point),
    points[0],
  );
}

function useWidth() {
  const element = useRef<HTMLElement>(null);
  const [width, setWidth] = useState(400);
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => entry && setWidth(Math.max(entry.contentRect.width, 160)));
    if (element.current) observer.observe(element.current);
    return () => observer.disconnect();
  }, []);
  return [element, width] as const;
}

export function Chart({ title, series, format = formatCompact, height = 170, ...props }: ChartProps) {
  const [element, width] = useWidth();
  const [pointed, setPointed] = useState<number>();
  const known = series.flatMap(({ points }) => points).filter(([, value]) => value !== null);
  const to = props.toMs ?? known.reduce((last, [time]) => Math.max(last, time), 0);
  const from = Math.min(props.fromMs ?? known.reduce((first, [time]) => Math.min(first, time), to), to - MINUTE);
  const max = known.reduce((largest, [, value]) => Math.max(largest, value ?? 0), 0);
  const ticks = valueTicks(max, props.isBytes ?? format === formatBytes);
  const [right, bottom] = [width - MARGIN.right, height - MARGIN.bottom];
  const x = (time: number) => MARGIN.left + Math.max(0, (time - from) / (to - from)) * (right - MARGIN.left);
  const y = (value: number) => bottom - (value / (ticks.at(-1) ?? 1)) * (bottom - MARGIN.top);
  const point = (event: PointerEvent) => {
    const left = event.clientX - (element.current?.getBoundingClientRect().left ?? 0) - MARGIN.left;
    setPointed(nearest(known, from + (left / (right - MARGIN.left)) * (to - from))?.[0]);
  };
  const hasValues = pointed !== undefined || !props.hidesLastValues;
  return (
    <figure class="chart" ref={element}>
      <figcaption>
        <strong>{title}</strong>
        <span class="muted">{pointed === undefined ? zoneName() : formatTime(pointed)}</span>
      </figcaption>
      <svg
        height={height}
        role="img"
        aria-label={title}
        onPointerMove={point}
        onPointerLeave={() => setPointed(undefined)}
      >
        {known.length === 0 ? (
          <text x="50%" y="50%" text-anchor="middle">
            {common.noSamples}
          </text>
        ) : (
          <>
            {ticks.map((value) => (
              <g key={value}>
                <line x1={MARGIN.left} x2={right} y1={y(value)} y2={y(value)} />
                <text x={MARGIN.left - 8} y={y(value) + 4} text-anchor="end">
                  {format(value)}
                </text>
              </g>
            ))}
            {timeTicks(from, to, Math.max(2, width / 100)).map(([time, label]) => (
              <text key={time} x={Math.min(x(time), width - 16)} y={height - 4} text-anchor="middle">
                {label}
              </text>
            ))}
            {series.map(({ name, points }, index) => (
              <path key={name} class={`series-${index % COLOURS}`} d={linePath(points, x, y)} />
            ))}
            {pointed !== undefined && (
              <line class="pointer" x1={x(pointed)} x2={x(pointed)} y1={MARGIN.top} y2={bottom} />
            )}
          </>
        )}
      </svg>
      <ul class="legend">
        {series.map(({ name, points }, index) => {
          const value = nearest(points, pointed)?.[1];
          return (
            <li key={name}>
              <span class={`dot series-${index % COLOURS}`} />
              <Visible text={name} /> {hasValues && <strong>{value == null ? "–" : format(value)}</strong>}
            </li>
          );
        })}
      </ul>
    </figure>
  );
}
