// The drawing of a topology: subtopologies with the topics that they read, their stores, and the stores' changelogs.

import "./streams.css";
import { Card, Empty, visibleText } from "../kit";
import type { Application } from "./api";
import { BOX, type Box, draw } from "./drawing";
import { t } from "./texts";

/** The letters that fit into one line of a box. */
const LINE_LENGTH = 35;

export function Topology({ application }: { application: Application }) {
  const { width, height, margin, frames, boxes, lines } = draw(application);
  const isClassic = application.protocol === "classic";
  if (frames.length === 0) {
    return (
      <Card>
        <Empty title={t.noTopology} icon="streams">
          {isClassic && t.onlyWhileStable}
        </Empty>
      </Card>
    );
  }
  return (
    <Card>
      <figure class="topology" aria-label={t.topology}>
        <svg viewBox={`${-margin - 2} -2 ${width + margin + 4} ${height + 4}`}>
          <title>{t.topology}</title>
          <marker id="arrow" viewBox="0 0 8 8" refX="8" refY="4" markerWidth="6" markerHeight="6" orient="auto">
            <path d="M0 0L8 4L0 8z" />
          </marker>
          {frames.map(({ title, detail, x, y, width, height }) => (
            <g key={y} class="subtopology" transform={`translate(${x} ${y})`}>
              <rect width={width} height={height} rx="10" />
              <text class="heading" x="12" y="21">
                {wrapped(title)[0]}
              </text>
              <text class="detail" x="12" y="38">
                {detail}
              </text>
            </g>
          ))}
          {lines.map(({ kind, path }) => (
            <path key={path} class={`flow ${kind}`} d={path} marker-end="url(#arrow)" />
          ))}
          {boxes.map((box) => (
            <Part key={`${box.x} ${box.y}`} box={box} />
          ))}
        </svg>
      </figure>
      <p class="muted">{isClassic ? t.classicHint : t.topologyHint}</p>
    </Card>
  );
}

function Part({ box: { kind, name, detail, href, x, y } }: { box: Box }) {
  const lines = wrapped(name);
  const top = lines.length === 1 ? 26 : 18;
  const shape = (
    <g class={`part ${kind}`} transform={`translate(${x} ${y})`}>
      <title>{visibleText(name)}</title>
      <rect width={BOX.width} height={BOX.height} rx="6" />
      {lines.map((line, index) => (
        <text key={index} class="name" x="10" y={top + index * 15}>
          {line}
        </text>
      ))}
      <text class="detail" x="10" y={top + lines.length * 15 + 2}>
        <tspan>{t.kinds[kind]}</tspan> · {detail}
      </text>
    </g>
  );
  return href ? (
    <a href={href} aria-label={visibleText(name)}>
      {shape}
    </a>
  ) : (
    shape
  );
}

/** A name in one or two lines. A longer one loses its middle, because generated names differ at their ends. */
function wrapped(name: string): string[] {
  const letters = [...visibleText(name)];
  const first = letters.slice(0, LINE_LENGTH).join("");
  if (letters.length <= LINE_LENGTH) return [first];
  if (letters.length > 2 * LINE_LENGTH) return [first, `…${letters.slice(1 - LINE_LENGTH).join("")}`];
  const dash = letters.lastIndexOf("-", LINE_LENGTH - 1) + 1;
  const at = letters.length - dash <= LINE_LENGTH ? dash : LINE_LENGTH;
  return [letters.slice(0, at).join(""), letters.slice(at).join("")];
}
