// What the list and the page of a connector share.

import { Badge, formatAgo, formatTime, type Tone, Visible, visibleText } from "../kit";
import type { ConnectorRow } from "./api";
import { t } from "./texts";

const TONES: Record<string, Tone> = {
  RUNNING: "good",
  FAILED: "bad",
  RESTARTING: "warn",
  UNASSIGNED: "warn",
  RETRYING: "warn",
  NO_TASKS: "warn",
};

/** The translation of a word of Connect, or else the word. */
export function translated(texts: Record<string, string>, word: string): string {
  return Object.hasOwn(texts, word) ? (texts[word] ?? word) : visibleText(word);
}

export function StateBadge({ state }: { state: string }) {
  return <Badge tone={Object.hasOwn(TONES, state) ? TONES[state] : "neutral"}>{translated(t.states, state)}</Badge>;
}

/** Connect calls a connector running also if it retries or has no tasks. */
export function ConnectorBadges({ row }: { row: ConnectorRow }) {
  return (
    <>
      <StateBadge state={row.condition ?? row.state} />{" "}
      {row.warnings > 0 && <Badge tone="warn">{t.warnings(row.warnings)}</Badge>}
    </>
  );
}

/** The milliseconds since 1970 of a time that a worker has told. */
export function timeOf(text: string | null | undefined): number | null {
  const ms = Date.parse(text ?? "");
  return Number.isNaN(ms) ? null : ms;
}

export function Ago({ time }: { time: string | null }) {
  return <span title={formatTime(timeOf(time))}>{formatAgo(timeOf(time))}</span>;
}

export function Texts({ texts }: { texts: string[] }) {
  return (
    <ul class="steps">
      {texts.map((text) => (
        <li key={text}>
          <Visible text={text} multiline />
        </li>
      ))}
    </ul>
  );
}

/** `FileStreamSinkConnector` of the whole name of a class. */
export function shortClass(name: string): string {
  return visibleText(name.slice(name.lastIndexOf(".") + 1));
}
