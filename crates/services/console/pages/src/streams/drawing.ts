// Where the parts of a topology stand. Each subtopology has a band: its sources, itself with its stores, and their
// changelogs. The line to a repartition topic runs below the band and along the left edge, so that it crosses no box.

import { formatBytes, formatNumber, ui } from "../kit";
import type { Application, StoreRow } from "./api";
import { t } from "./texts";

export const BOX = { width: 272, height: 60 };
const PADDING = 10;
const HEAD = 48;
const ROW = BOX.height + PADDING;
const COLUMN_GAP = 36;
const BAND_GAP = 20;
/** The distance between two lines that run side by side. */
const LANE = 8;

export interface Box {
  kind: keyof typeof t.kinds;
  name: string;
  detail: string;
  href?: string;
  x: number;
  y: number;
}

export interface Frame {
  title: string;
  detail: string;
  x: number;
  y: number;
  width: number;
  height: number;
}

export interface Drawing {
  width: number;
  height: number;
  /** The room on the left of x = 0. */
  margin: number;
  frames: Frame[];
  boxes: Box[];
  lines: { kind: Box["kind"]; path: string }[];
}

const FRAME_X = BOX.width + COLUMN_GAP;
const FRAME_WIDTH = BOX.width + 2 * PADDING;
const CHANGELOG_X = FRAME_X + FRAME_WIDTH + COLUMN_GAP;

export function draw({ subtopologies, other_stores }: Application): Drawing {
  const drawing: Drawing = { width: CHANGELOG_X + BOX.width, height: 0, margin: 0, frames: [], boxes: [], lines: [] };
  const exits: { topic: string; x: number; top: number; y: number }[] = [];
  for (const { id, tasks, lag, sources, stores, repartition_sinks } of subtopologies) {
    const top = drawing.height + (stores.length > 0 ? HEAD : 0);
    const rows = Math.max(sources.length, stores.length, 1);
    addFrame(
      drawing,
      `${t.subtopology} ${id}`,
      t.taskCount(tasks, formatNumber(lag)),
      stores,
      top + rows * ROW - (stores.length > 0 ? 0 : PADDING),
    );
    for (const [row, source] of sources.entries()) {
      const [kind, y] = [source.is_repartition ? "repartition" : "source", top + row * ROW] as const;
      const detail =
        source.partitions === null ? t.notThere : t.partitionCount(source.partitions, formatNumber(source.lag));
      drawing.boxes.push({ kind, name: source.topic, detail, href: ui`/topics/${source.topic}`, x: 0, y });
      drawing.lines.push({ kind, path: `M${BOX.width} ${y + BOX.height / 2}H${FRAME_X}` });
    }
    const bottom = drawing.height;
    for (const [index, topic] of repartition_sinks.entries()) {
      drawing.height += index === 0 ? BAND_GAP : LANE;
      exits.push({ topic, x: FRAME_X + Math.min(24 + index * LANE, BOX.width), top: bottom, y: drawing.height });
    }
    drawing.height += BAND_GAP;
  }
  if (other_stores.length > 0) {
    addFrame(
      drawing,
      t.otherStores,
      t.otherStoresHint,
      other_stores,
      drawing.height + HEAD + other_stores.length * ROW,
    );
  } else drawing.height -= BAND_GAP;
  // A line takes the first lane that is free along its whole way.
  const lanes: [number, number][][] = [];
  for (const { topic, x, top, y } of exits) {
    drawing.height = Math.max(drawing.height, y);
    const target = drawing.boxes.find((box) => box.kind === "repartition" && box.name === topic);
    if (!target) continue;
    const end = target.y + BOX.height / 2;
    const [from, to] = [Math.min(y, end), Math.max(y, end)];
    const free = lanes.findIndex((lane) => lane.every(([first, last]) => last < from || first > to));
    const lane = free < 0 ? lanes.push([]) - 1 : free;
    lanes[lane]?.push([from, to]);
    const left = 20 + lane * LANE;
    drawing.margin = Math.max(drawing.margin, left);
    drawing.lines.push({ kind: "repartition", path: `M${x} ${top}V${y}H${-left}V${end}H0` });
  }
  return drawing;
}

/** Adds a frame from the drawing's end down to `bottom`, with its stores and their changelogs. */
function addFrame(drawing: Drawing, title: string, detail: string, stores: StoreRow[], bottom: number) {
  const top = drawing.height;
  drawing.frames.push({ title, detail, x: FRAME_X, y: top, width: FRAME_WIDTH, height: bottom - top });
  for (const [row, { store, changelog, partitions, size }] of stores.entries()) {
    const [x, y] = [FRAME_X + PADDING, top + HEAD + row * ROW];
    const detail = partitions === null ? t.notThere : t.partitionCount(partitions);
    drawing.boxes.push({ kind: "store", name: store, detail: formatBytes(size), x, y });
    drawing.boxes.push({
      kind: "changelog",
      name: changelog,
      detail,
      href: ui`/topics/${changelog}`,
      x: CHANGELOG_X,
      y,
    });
    drawing.lines.push({ kind: "changelog", path: `M${x + BOX.width} ${y + BOX.height / 2}H${CHANGELOG_X}` });
  }
  drawing.height = bottom;
}
