// The fields of JSON values, as columns. A field's name is what a condition calls it.

import type { Message } from "./api";
import { type Json, parseJson } from "./json";

const FORMATS = ["json", "avro", "protobuf", "json_schema", "msgpack", "internal"];
const DEPTH_MAX = 3;
const OFFERED_MAX = 2000;
const parsed = new WeakMap<Message, Map<string, Json>>();

function nameOf(parent: string, name: string): string {
  const isReserved = parent === "" && ["_key", "_value", "_topic", "_partition"].includes(name);
  if (!isReserved && /^[\p{L}_][\p{L}\p{N}_]*$/u.test(name)) return parent ? `${parent}.${name}` : name;
  return `${parent || "_value"}[${JSON.stringify(name)}]`;
}

/** `_value["US Gross"].net` is labelled `US Gross.net`, as in a downloaded file. */
export function labelOf(name: string): string {
  const step = (whole: string, quoted: string) => {
    const json = parseJson(quoted);
    return json ? `.${cellText(json)}` : whole;
  };
  return name.replace(/\[("(?:[^"\\]|\\.)*")\]/g, step).replace(/^_value\.(?=.)/, "");
}

function collect(json: Json, path: string, depth: number, fields: Map<string, Json>) {
  if (json.kind === "object" && depth < DEPTH_MAX && json.entries.length > 0) {
    for (const [name, member] of json.entries) collect(member, nameOf(path, name), depth + 1, fields);
  } else if (path !== "") fields.set(path, json);
}

export function fieldsOf(message: Message): Map<string, Json> {
  const known = parsed.get(message);
  if (known) return known;
  const fields = new Map<string, Json>();
  const { value } = message;
  const json = value && FORMATS.includes(value.format) && parseJson(message.outline?.text ?? value.text);
  if (json) collect(json, "", 0, fields);
  parsed.set(message, fields);
  return fields;
}

export function offeredFields(messages: Message[]): string[] {
  return [...new Set(messages.slice(0, 50).flatMap((message) => [...fieldsOf(message).keys()]))].slice(0, OFFERED_MAX);
}

/** A string without its quotes, and anything else as JSON. */
export function cellText(json: Json): string {
  return json.kind === "string" ? json.text : jsonText(json);
}

function jsonText(json: Json): string {
  if ("text" in json) return json.kind === "string" ? JSON.stringify(json.text) : json.text;
  if (json.kind === "array") return `[${json.entries.map(([, item]) => jsonText(item)).join(",")}]`;
  return `{${json.entries.map(([name, member]) => `${JSON.stringify(name)}:${jsonText(member)}`).join(",")}}`;
}
