// What the list and the page of a connector share.

import { Badge, type Tone, visibleText } from "../kit";
import { t } from "./texts";

const TONES: Record<string, Tone> = { RUNNING: "good", FAILED: "bad", RESTARTING: "warn", UNASSIGNED: "warn" };

/** The translation of a word of Connect, or else the word. */
export function translated(texts: Record<string, string>, word: string): string {
  return Object.hasOwn(texts, word) ? (texts[word] ?? word) : visibleText(word);
}

export function StateBadge({ state }: { state: string }) {
  return <Badge tone={Object.hasOwn(TONES, state) ? TONES[state] : "neutral"}>{translated(t.states, state)}</Badge>;
}

/** `FileStreamSinkConnector` of the whole name of a class. */
export function shortClass(name: string): string {
  return visibleText(name.slice(name.lastIndexOf(".") + 1));
}
