// The schema files that the user has chosen. They stay in this browser, and go to the server with each request. The
// address has only the name of the main file.

import { api } from "../kit";
import type { ReadQuery } from "./api";
import { t } from "./texts";

export type Side = "key" | "value";

interface SchemaFile {
  name: string;
  text: string;
}

const storageKey = (topic: string, side: Side) => `schema-files:${api`/topics/${topic}`}:${side}`;

/** A descriptor set is binary, and is sent in Base64. Its first field starts with the byte of a line feed. */
async function textOf(file: File): Promise<string> {
  const bytes = new Uint8Array(await file.arrayBuffer());
  const isBinary = bytes[0] === 0x0a && bytes.some((byte) => byte < 0x09 || (byte > 0x0d && byte < 0x20));
  return isBinary ? btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")) : file.text();
}

/** Gives the name of the main file, which is the one that no other imports. */
export async function keepFiles(topic: string, side: Side, chosen: File[]): Promise<string | undefined> {
  const files = await Promise.all(chosen.map(async (file) => ({ name: file.name, text: await textOf(file) })));
  const imported = files.flatMap(({ text }) => [...text.matchAll(/\bimport\b[\w\s]{0,20}["']([^"'\n]+)/g)]);
  const isImported = ({ name }: SchemaFile) => Number(imported.some((found) => found[1]?.split("/").at(-1) === name));
  files.sort((a, b) => isImported(a) - isImported(b));
  localStorage.setItem(storageKey(topic, side), JSON.stringify(files));
  return files[0]?.name;
}

/** The body of a request, if the query names a file. Throws if this browser does not have it. */
export function filesOf(topic: string, query: ReadQuery) {
  const of = (side: Side) => {
    const name = query[`${side}_file`];
    if (!name) return [];
    const files: SchemaFile[] = JSON.parse(localStorage.getItem(storageKey(topic, side)) ?? "[]");
    if (files[0]?.name !== name) throw new Error(t.fileMissing(name));
    return files;
  };
  return query.key_file || query.value_file ? { key_files: of("key"), value_files: of("value") } : undefined;
}
