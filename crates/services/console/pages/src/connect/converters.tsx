// Proposes the converters of a sink from the newest records of its topics.

import { useEffect, useRef, useState } from "preact/hooks";
import { api, get, type Listed, Notice, withQuery } from "../kit";
import { type Content, type Message, sampleOf } from "../messages/api";
import type { Registry } from "../schemas/api";
import type { Config } from "./api";
import { BYTES, type Entry, JSON_CONVERTER, STRING } from "./catalog";
import { shortClass } from "./parts";
import { t } from "./texts";

const PAUSE_MS = 400;
const TOPICS_MAX = 5;
const PARTS = ["key", "value"] as const;
const WITH_REGISTRY: Record<string, string> = {
  avro: "io.confluent.connect.avro.AvroConverter",
  protobuf: "io.confluent.connect.protobuf.ProtobufConverter",
  json_schema: "io.confluent.connect.json.JsonSchemaConverter",
};
const OF_NUMBERS: Record<string, string> = { int32: "Integer", int64: "Long", float64: "Double" };

type Format = keyof typeof t.formats;

export interface Proposal {
  formats: Record<(typeof PARTS)[number], Format>;
  config: Config;
}

function formatOf({ format, text, is_cut }: Content): Format {
  if (format === "json") {
    const isEnvelope = /^\s*\{\s*"schema"\s*:\s*\{/.test(text) && (is_cut || /"payload"\s*:/.test(text));
    return isEnvelope ? "envelope" : "json";
  }
  return Object.hasOwn(t.formats, format) ? (format as Format) : "bytes";
}

/** The one format that all have, or else one that can carry them all. */
function shared(contents: (Content | null)[]): Format {
  const formats = [...new Set(contents.flatMap((content) => (content ? [formatOf(content)] : [])))];
  if (formats.length <= 1) return formats[0] ?? "none";
  return formats.every((format) => ["text", "json", "envelope"].includes(format)) ? "text" : "bytes";
}

function converter(part: string, format: Format, entry: Entry | undefined, registryUrl?: string | null): Config {
  const key = `${part}.converter`;
  const withRegistry = WITH_REGISTRY[format];
  if (withRegistry) return { [key]: withRegistry, [`${key}.schema.registry.url`]: registryUrl ?? "" };
  if (OF_NUMBERS[format]) return { [key]: `org.apache.kafka.connect.converters.${OF_NUMBERS[format]}Converter` };
  if (format === "bytes") return { [key]: BYTES };
  // A sink that passes a value on should get the JSON as it is written.
  if (format === "envelope" || (format === "json" && entry?.takes !== "bytes"))
    return { [key]: JSON_CONVERTER, [`${key}.schemas.enable`]: String(format === "envelope") };
  return { [key]: STRING };
}

async function recordsOf(topic: string, signal: AbortSignal): Promise<Message[]> {
  // The user may still be typing the name.
  const { items } = await get<Listed<{ name: string }>>(
    withQuery(api`/topics`, { search: topic, fresh: true }),
    signal,
  );
  return items.some(({ name }) => name === topic) ? sampleOf(topic, signal) : [];
}

async function propose(topics: string[], entry: Entry | undefined, signal: AbortSignal): Promise<Proposal | null> {
  const messages = (await Promise.all(topics.map((topic) => recordsOf(topic, signal)))).flat();
  const formats = { key: shared(messages.map(({ key }) => key)), value: shared(messages.map(({ value }) => value)) };
  if (formats.value === "none") return null;
  const needsRegistry = PARTS.some((part) => WITH_REGISTRY[formats[part]]);
  const url = needsRegistry ? (await get<Registry>(api`/schema-registry`, signal)).url : undefined;
  const config = Object.assign({}, ...PARTS.map((part) => converter(part, formats[part], entry, url)));
  return { formats, config };
}

/** Puts a proposal into the config, unless the user has chosen a converter. Null means that there are no records to go by. */
export function useConverters(
  topics: string,
  entry: Entry | undefined,
  change: (update: (config: Config) => Config) => void,
): Proposal | null | undefined {
  const [proposal, setProposal] = useState<Proposal | null>();
  const applied = useRef<Config>({});
  useEffect(() => {
    const names = topics
      .split(/\s*,\s*/)
      .map((name) => name.trim())
      .filter(Boolean)
      .slice(0, TOPICS_MAX);
    setProposal(undefined);
    if (names.length === 0) return;
    const stop = new AbortController();
    const run = async () => {
      const found = await propose(names, entry, stop.signal).catch(() => null);
      if (stop.signal.aborted) return;
      const earlier = applied.current;
      applied.current = found?.config ?? {};
      change((config) => replaced(config, earlier, found?.config ?? {}));
      setProposal(found);
    };
    const timer = setTimeout(run, PAUSE_MS);
    return () => {
      clearTimeout(timer);
      stop.abort();
    };
  }, [topics]);
  return proposal;
}

function replaced(config: Config, earlier: Config, proposed: Config): Config {
  const result = { ...config };
  for (const prefix of PARTS.map((part) => `${part}.converter`)) {
    const own = Object.keys(config).filter((key) => key.startsWith(prefix));
    if (own.some((key) => config[key] !== earlier[key])) continue;
    for (const key of own) delete result[key];
    Object.assign(result, Object.fromEntries(Object.entries(proposed).filter(([key]) => key.startsWith(prefix))));
  }
  return result;
}

export function ProposalNotice({ proposal, entry }: { proposal: Proposal | null; entry?: Entry }) {
  if (proposal === null) return <Notice>{t.noRecords}</Notice>;
  const { formats, config } = proposal;
  const lacksSchema = entry?.takes === "schema" && formats.value !== "envelope" && !WITH_REGISTRY[formats.value];
  return (
    <Notice tone={lacksSchema ? "warn" : "info"} title={t.recordsAre(t.formats[formats.key], t.formats[formats.value])}>
      {t.proposed(shortClass(config["key.converter"] ?? ""), shortClass(config["value.converter"] ?? ""))}
      {lacksSchema && <p>{t.needsSchema}</p>}
    </Notice>
  );
}
