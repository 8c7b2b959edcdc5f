// The text of the search bar, and the parameters that it stands for: `tea key:7 header:a=b where:amount > 100`.
// A part ends at the next prefix, unless it is in quotes. `where:` takes all the rest.

import type { ReadQuery } from "./api";
import { parseJson } from "./json";

const PARTS = ["key", "value", "header", "field"];
const PREFIX = /(?:^|\s)(key|value|header|field|where):/;
/** A string of JSON that is all of its part. */
const QUOTED = /^"(?:[^"\\]|\\["\\/bfnrt]|\\u[0-9a-fA-F]{4})*"(?=\s*$|\s+(?:key|value|header|field|where):)/;

/** Has each of the conditions, and an empty text for those that are not given. */
export function parseSearch(text: string): Record<string, string> {
  const query: Record<string, string> = { search: "", key: "", value: "", header: "", field: "", filter: "" };
  let name = "search";
  let rest = text.trim();
  while (name !== "where") {
    const quoted = QUOTED.exec(rest)?.[0] ?? "";
    // A prefix that comes again is a part of the text, so that nothing typed is dropped.
    const next = nextPrefix(rest, quoted.length, (prefix) => prefix !== name && !query[prefix]);
    const part = rest.slice(0, next?.start).trim();
    const json = part === quoted ? parseJson(quoted) : undefined;
    query[name] = json?.kind === "string" ? json.text : part;
    if (!next) return query;
    name = next.name;
    rest = rest.slice(next.end).trimStart();
  }
  return { ...query, filter: rest };
}

function nextPrefix(text: string, from: number, isNew: (name: string) => boolean) {
  for (const { 0: whole, 1: name = "", index } of text.matchAll(new RegExp(PREFIX, "g"))) {
    if (index >= from && isNew(name)) return { name, start: index, end: index + whole.length };
  }
  return undefined;
}

export function searchText(query: ReadQuery): string {
  const written = (text = "") => (PREFIX.test(text) || /^[\s"]|\s$|[\r\n]/.test(text) ? JSON.stringify(text) : text);
  const parts = PARTS.filter((name) => query[name]).map((name) => `${name}:${written(query[name])}`);
  const condition = query.filter && `where:${query.filter.replace(/[\r\n]/g, " ")}`;
  return [written(query.search), ...parts, condition].filter(Boolean).join(" ");
}
