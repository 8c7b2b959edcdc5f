// The inputs for the keys of a config. A key's place follows from its definition, so that it stays while the user types.

import type { ComponentChildren } from "preact";
import { useId, useState } from "preact/hooks";
import { api, Field, type Listed, Select, TextArea, TextInput, useLoad, Visible, visibleText, withQuery } from "../kit";
import type { CheckedKey, Config, Definition } from "./api";
import { proposedEntry } from "./catalog";
import { shortClass } from "./parts";
import { t } from "./texts";

interface Key extends Definition {
  recommended: string[];
  errors: string[];
}

interface Props {
  config: Config;
  onChange: (key: string, value: string) => void;
}

const PLAIN = {
  kind: "STRING",
  required: false,
  default_value: null,
  importance: null,
  documentation: null,
  group: null,
};

/** Connect can list a key twice, and leaves out the keys that it has no definition for. */
function merged(checked: CheckedKey[], config: Config, typed: Set<string>): Key[] {
  const keys = new Map<string, Key>();
  for (const { definition, verdict } of checked) {
    const name = definition?.name ?? verdict?.name;
    if (name === undefined || (verdict?.visible === false && !typed.has(name) && !Object.hasOwn(config, name)))
      continue;
    const errors = [...new Set([...(keys.get(name)?.errors ?? []), ...(verdict?.errors ?? [])])];
    keys.set(name, { ...(definition ?? { ...PLAIN, name }), recommended: verdict?.recommended_values ?? [], errors });
  }
  for (const name of [...new Set([...Object.keys(config), ...typed])].sort()) {
    if (!keys.has(name)) keys.set(name, { ...PLAIN, name, recommended: [], errors: [] });
  }
  return [...keys.values()];
}

/** The keys that stand before all sections, in their order. */
function mainKeys(keys: Key[], plugin: string): string[] {
  const isSink = keys.some(({ name }) => name === "topics.regex");
  const isMain = ({ name, required, importance }: Key) =>
    (required || importance === "HIGH") &&
    !/^(transforms|predicates|topic\.creation)\.|^(topics\.regex|tasks\.max)$/.test(name);
  const own = proposedEntry(plugin)?.keys ?? keys.filter(isMain).map(({ name }) => name);
  return [
    ...new Set([
      "name",
      ...(isSink ? ["topics"] : []),
      ...own,
      ...(isSink ? ["key.converter", "value.converter"] : []),
    ]),
  ];
}

interface KeysProps extends Props {
  keys: CheckedKey[];
  hasName: boolean;
  /** Whether the errors only say that the user has not filled this key in yet. */
  isBlank: (key: string, errors: string[]) => boolean;
  /** Stands after the main keys. */
  children?: ComponentChildren;
}

export function Keys({ keys, hasName, isBlank, config, onChange, children }: KeysProps) {
  // A key without a definition would vanish when the user empties its input.
  const [typed] = useState(new Set<string>());
  const change = (key: string, value: string) => {
    typed.add(key);
    onChange(key, value);
  };
  const plugin = config["connector.class"] ?? "";
  const all = merged(keys, config, typed);
  const main = mainKeys(all, plugin);
  const shown = [
    ...main.flatMap((name) => all.find((key) => key.name === name) ?? { ...PLAIN, name, recommended: [], errors: [] }),
    ...all.filter(({ name }) => !main.includes(name)),
  ]
    .filter(({ name }) => name !== "connector.class" && !(hasName && name === "name"))
    .map((key) =>
      isBlank(key.name, key.errors) ? { ...key, errors: [], required: key.name !== "topics.regex" } : key,
    );
  const sections = Map.groupBy(shown, (key) => (main.includes(key.name) ? "" : key.group || t.otherKeys));
  const inputs = (keys: Key[] = []) => (
    <div class="connector-keys">
      {keys.map((key) => (
        <Input key={key.name} field={key} config={config} onChange={change} />
      ))}
    </div>
  );
  const isUsed = ({ name, errors, required }: Key) =>
    errors.length > 0 || typed.has(name) || (Object.hasOwn(config, name) ? hasName : required);
  const others = [...sections].filter(([title]) => title !== "");
  return (
    <>
      {inputs(sections.get(""))}
      {children}
      <details open={hasName || others.some(([, keys]) => keys.some(isUsed))}>
        <summary>{t.moreSettings}</summary>
        <div class="stack connector-sections">
          {others.map(([title, keys]) => (
            <details key={title} open={keys.some(isUsed)}>
              <summary>{visibleText(title)}</summary>
              {inputs(keys)}
            </details>
          ))}
          <small class="muted">{t.moreKeys}</small>
        </div>
      </details>
    </>
  );
}

/** Plugins write code between backticks, and those of Java in HTML. */
function Documentation({ text }: { text: string }) {
  const plain = text.replace(/<\/?code>|``/g, "`").replace(/<\/?(p|a|br|ul|li|b|i)\b[^>]*>|\s+/g, " ");
  return (
    <span class="documentation">
      {plain
        .split("`")
        .map((part, index) => (index % 2 === 1 ? <code key={index}>{visibleText(part)}</code> : visibleText(part)))}
    </span>
  );
}

function TopicNames({ id }: { id: string }) {
  const topics = useLoad<Listed<{ name: string }>>(withQuery(api`/topics`, { page_size: 1000 }), { refreshMs: 0 });
  return (
    <datalist id={id}>
      {topics.data?.items.map(({ name }) => (
        <option key={name} value={name} />
      ))}
    </datalist>
  );
}

function Input({ field, config, onChange }: Props & { field: Key }) {
  const { name, kind, errors, recommended, default_value, documentation } = field;
  const id = useId();
  const value = (Object.hasOwn(config, name) && config[name]) || "";
  // An input of one line would drop the line feeds of a query or a key.
  const [hasLines] = useState(value.includes("\n"));
  const input = {
    value,
    onChange: (value: string) => onChange(name, value),
    "aria-label": name,
    "aria-invalid": errors.length > 0,
    "aria-describedby": id,
  };
  const hint = (
    <span id={id}>
      {errors.length > 0 && (
        <div class="bad">
          <Visible text={errors.join("\n")} multiline />
        </div>
      )}
      {documentation && <Documentation text={documentation} />}
    </span>
  );
  // A list takes several of its values, so they are only suggested.
  const choices = kind === "BOOLEAN" ? ["true", "false"] : kind === "LIST" ? [] : recommended;
  const titleOf = (choice: string) =>
    kind === "CLASS" || name.endsWith(".class") ? shortClass(choice) : visibleText(choice);
  const options = [...new Set([...choices, value])].filter(Boolean).map((choice) => [choice, titleOf(choice)] as const);
  const unset = field.required ? t.choose : t.byDefault(default_value ? titleOf(default_value) : "–");
  const isTopics = name === "topics" && default_value !== ".*";
  return (
    <Field label={visibleText(name) + (field.required ? " *" : "")} hint={hint}>
      {choices.length > 0 ? (
        <Select {...input} options={[["", unset], ...options]} />
      ) : hasLines ? (
        <TextArea {...input} />
      ) : (
        <TextInput
          {...input}
          type={kind === "PASSWORD" ? "password" : "text"}
          autocomplete={kind === "PASSWORD" ? "new-password" : "off"}
          placeholder={kind === "PASSWORD" ? undefined : (default_value ?? undefined)}
          list={isTopics || recommended.length > 0 ? `${id}-values` : undefined}
        />
      )}
      {isTopics && <TopicNames id={`${id}-values`} />}
      {kind === "LIST" && recommended.length > 0 && (
        <datalist id={`${id}-values`}>
          {recommended.map((one) => (
            <option key={one} value={one} />
          ))}
        </datalist>
      )}
    </Field>
  );
}
