// The inputs for the keys of a config. A key's place follows from its definition, so that it stays while the user types.

import { useId, useState } from "preact/hooks";
import { Field, Select, TextArea, TextInput, Visible, visibleText } from "../kit";
import type { CheckedKey, Config, Definition } from "./api";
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

/** The keys that most connectors need have no section. */
function sectionOf({ name, required, importance, group }: Key): string {
  const isMain = (required || importance === "HIGH") && !/^(transforms|predicates|topic\.creation)\./.test(name);
  return isMain ? "" : group || t.otherKeys;
}

export function Keys({ keys, hasName, config, onChange }: Props & { keys: CheckedKey[]; hasName: boolean }) {
  // A key without a definition would vanish when the user empties its input.
  const [typed] = useState(new Set<string>());
  const change = (key: string, value: string) => {
    typed.add(key);
    onChange(key, value);
  };
  const shown = merged(keys, config, typed).filter(
    ({ name }) => name !== "connector.class" && !(hasName && name === "name"),
  );
  const sections = Map.groupBy(shown, sectionOf);
  const inputs = (keys: Key[] = []) => (
    <div class="connector-keys">
      {keys.map((key) => (
        <Input key={key.name} field={key} config={config} onChange={change} />
      ))}
    </div>
  );
  const isUsed = (key: Key) => key.errors.length > 0 || Object.hasOwn(config, key.name) || typed.has(key.name);
  return (
    <>
      {inputs(sections.get(""))}
      {[...sections].map(
        ([title, keys]) =>
          title !== "" && (
            <details key={title} open={keys.some(isUsed)}>
              <summary>{visibleText(title)}</summary>
              {inputs(keys)}
            </details>
          ),
      )}
      <small class="muted">{t.moreKeys}</small>
    </>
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
      {documentation && (
        <span class="documentation">
          <Visible text={documentation.replace(/<\/?(code|p|a|br|ul|li|b|i)\b[^>]*>|\s+/g, " ")} />
        </span>
      )}
    </span>
  );
  const flags = [...new Set(["true", "false", value])].filter(Boolean).map((flag) => [flag, flag] as const);
  return (
    <Field label={visibleText(name) + (field.required ? " *" : "")} hint={hint}>
      {kind === "BOOLEAN" ? (
        <Select {...input} options={[["", t.byDefault(default_value ?? "–")], ...flags]} />
      ) : hasLines ? (
        <TextArea {...input} />
      ) : (
        <TextInput
          {...input}
          type={kind === "PASSWORD" ? "password" : "text"}
          autocomplete={kind === "PASSWORD" ? "new-password" : "off"}
          placeholder={default_value ?? undefined}
          list={recommended.length > 0 ? `${id}-values` : undefined}
        />
      )}
      {recommended.length > 0 && (
        <datalist id={`${id}-values`}>
          {recommended.map((one) => (
            <option key={one} value={one} />
          ))}
        </datalist>
      )}
    </Field>
  );
}
