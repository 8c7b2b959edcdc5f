// Lays a schema out for reading. The registry keeps Avro and JSON Schema in one line.

import { type Json, parseJson } from "../messages/json";

/** An object or array without others in it stays in one line up to this length, so that each field has a line. */
const LINE_LENGTH = 90;

/** JSON with indentation, and with its numbers as they are written. Any other text stays as it is. */
export function indented(text: string): string {
  const json = parseJson(text);
  return json ? print(json, "") : text;
}

export function linesOf(schema: string): string[] {
  return indented(schema).trimEnd().split(/\r?\n/);
}

function print(json: Json, indent: string): string {
  if (!("entries" in json)) return json.kind === "string" ? JSON.stringify(json.text) : json.text;
  const [open, close] = json.kind === "object" ? "{}" : "[]";
  const inner = `${indent}  `;
  const parts = json.entries.map(
    ([name, value]) => (json.kind === "object" ? `${JSON.stringify(name)}: ` : "") + print(value, inner),
  );
  const line = open + parts.join(", ") + close;
  const isFlat =
    parts.length === 0 ||
    (indent !== "" && line.length <= LINE_LENGTH && !json.entries.some(([, value]) => hasObject(value)));
  return isFlat ? line : `${open}\n${inner}${parts.join(`,\n${inner}`)}\n${indent}${close}`;
}

function hasObject(json: Json): boolean {
  return json.kind === "object" || (json.kind === "array" && json.entries.some(([, value]) => "entries" in value));
}
