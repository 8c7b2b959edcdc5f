// A config that is being written: its JSON, and its checks by Connect.

import { useEffect, useRef, useState } from "preact/hooks";
import { api, send } from "../kit";
import { type Json, parseJson } from "../messages/json";
import type { CheckedKey, Config } from "./api";
import { t } from "./texts";

const PAUSE_MS = 400;
export const HIDDEN = "[hidden]";

export interface Draft {
  config: Config;
  initial_state?: string;
}

export function draftText({ config: { name, ...config }, initial_state }: Draft): string {
  return JSON.stringify({ name, config, initial_state }, null, 2);
}

/** The secrets that the user has typed: the passwords, and the new values of keys that were hidden. */
export function typedSecrets(config: Config, initial: Config, keys: CheckedKey[]): Config {
  const passwords = keys.flatMap(({ definition }) => (definition?.kind === "PASSWORD" ? [definition.name] : []));
  const isSecret = (key: string) => passwords.includes(key) || initial[key] === HIDDEN;
  // A variable such as ${file:…} only says where a secret is.
  return Object.fromEntries(
    Object.entries(config).filter(([key, value]) => isSecret(key) && !/^\$\{[^{}]*\}$/.test(value)),
  );
}

/** The keys that the two configs do not have alike. */
export function changedKeys(from: Config, to: Config): string[] {
  return Object.keys({ ...from, ...to }).filter((key) => from[key] !== to[key]);
}

/** `config` with these keys as `source` has or lacks them. */
export function withKeysOf(config: Config, source: Config, keys: string[]): Config {
  const kept = Object.entries(config).filter(([key]) => !keys.includes(key));
  return Object.fromEntries([...kept, ...Object.entries(source).filter(([key]) => keys.includes(key))]);
}

function scalar(key: string, value: Json): string {
  if ("text" in value && (value.kind !== "word" || value.text !== "null")) return value.text;
  throw new Error(t.notText(key));
}

/** Reads the body of `POST /connectors`, the answer of `GET /connectors/NAME`, or a bare config. */
export function parseDraft(text: string): Draft {
  const trimmed = text.trim();
  JSON.parse(trimmed);
  const json = parseJson(trimmed);
  if (json?.kind !== "object") throw new Error(t.notObject);
  const outer = new Map(json.entries);
  const inner = outer.get("config");
  const configOf = (entries: [string, Json][]) =>
    Object.fromEntries(entries.map(([key, it]) => [key, scalar(key, it)]));
  if (inner?.kind !== "object") return { config: configOf(json.entries) };
  const unknown = json.entries.find(([key]) => !["name", "config", "initial_state", "tasks", "type"].includes(key));
  if (unknown) throw new Error(t.outsideConfig(unknown[0]));
  const { initial_state, ...named } = configOf(
    json.entries.filter(([key]) => key === "name" || key === "initial_state"),
  );
  const config = configOf(inner.entries);
  if (named.name !== undefined && (config.name ?? named.name) !== named.name) throw new Error(t.twoNames);
  return { config: { ...config, ...named }, initial_state };
}

export interface Check {
  /** The keys of the last good answer for this plugin. */
  keys: CheckedKey[];
  warnings?: string[];
  /** Whether the user has asked for a connection test of this config. */
  isTest?: boolean;
  /** Missing if the plugin has no test, or if its keys are not valid. */
  connection?: { is_working: boolean; message: string };
  error?: unknown;
  /** Whether the answer is about the config as it is now. */
  isCurrent: boolean;
}

/** A press of the button that tests the connection. */
export interface Test {
  config: Config;
  round: number;
}

/** Lets Connect check the config when the user pauses, and for each new `test`. One check runs at a time, however slow Connect is. */
export function useCheck(config: Config, connector: string | undefined, test: Test | undefined): Check {
  const [last, setLast] = useState<{ text?: string; plugin?: string } & Omit<Check, "isCurrent">>({
    keys: [],
  });
  const running = useRef<Promise<unknown>>(Promise.resolve());
  const [text, plugin] = [JSON.stringify([config, test?.round]), config["connector.class"]];
  // Typing must not try half a password, or send one to half an address.
  const isTest = test?.config === config;
  const isFirst = last.plugin !== plugin;
  useEffect(() => {
    if (!plugin) return;
    let isWanted = true;
    const check = async () => {
      if (!isWanted) return;
      try {
        const { configs, warnings, connection } = await send<{ configs: CheckedKey[] } & Partial<Check>>(
          "POST",
          api`/connector-plugins/check`,
          { config, connector, test_connection: isTest },
        );
        setLast({ text, plugin, keys: configs, warnings, connection });
      } catch (error) {
        setLast((old) => ({ text, plugin, error, keys: old.plugin === plugin ? old.keys : [] }));
      }
    };
    const timer = setTimeout(
      () => {
        running.current = running.current.then(check);
      },
      isFirst || isTest ? 0 : PAUSE_MS,
    );
    return () => {
      isWanted = false;
      clearTimeout(timer);
    };
  }, [text, connector]);
  return isFirst ? { keys: [], isCurrent: false } : { ...last, isTest, isCurrent: last.text === text };
}
