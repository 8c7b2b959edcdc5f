// The settings of a topic or a broker, each with its default and its source, and the dialog that changes one.

import { useState } from "preact/hooks";
import type { ConfigRow } from "../api/cluster";
import {
  api,
  Badge,
  Button,
  Checkbox,
  type Column,
  common,
  Field,
  FormDialog,
  formatBytes,
  formatDuration,
  List,
  Notice,
  Select,
  send,
  showDialog,
  TextInput,
  toast,
  Visible,
  v3,
  withQuery,
} from "../kit";
import { t } from "./texts";
import { fromUnit, inUnit, unitsOf } from "./units";

interface Owner {
  kind: "topic" | "broker";
  name: string;
}

const CHOICES: Record<string, string[]> = {
  "cleanup.policy": ["delete", "compact", "compact,delete"],
  "compression.type": ["producer", "uncompressed", "zstd", "lz4", "snappy", "gzip"],
  "message.timestamp.type": ["CreateTime", "LogAppendTime"],
};

/** What a number of milliseconds or bytes means, such as `7 days`. */
function meaning(name: string, value: string | null): string | undefined {
  const isDuration = name.endsWith(".ms");
  if (!value || !/^-?\d+$/.test(value) || !(isDuration || name.endsWith(".bytes"))) return undefined;
  const number = Number(value);
  if ((number === -1 && name.includes("retention")) || number >= 2 ** 62) return t.unlimited;
  if (number < 1000) return undefined;
  return isDuration ? formatDuration(number) : formatBytes(number);
}

/** Whether the new value of a retention keeps less than the old one. A negative value is no limit of its own. */
function isShorter({ name, value: old }: ConfigRow, value = ""): boolean {
  if (!/^(log\.)?retention\.(ms|bytes)$/.test(name) || !/^\d+$/.test(value) || old === null) return false;
  return Number(old) < 0 || Number(value) < Number(old);
}

function Value({ config, value }: { config: ConfigRow; value: string | null }) {
  if (config.sensitive) return <span class="muted">{t.secret}</span>;
  if (value === null) return <span class="muted">–</span>;
  return (
    <span>
      <span class="mono">
        <Visible text={value} />
      </span>{" "}
      <small class="muted whole">{meaning(config.name, value)}</small>
    </span>
  );
}

export function Configs({ mayChange, ...owner }: Owner & { mayChange: boolean }) {
  const edit = (config: ConfigRow) => (
    <Button kind="quiet" writes onClick={() => showDialog(<ChangeConfig owner={owner} config={config} />)}>
      {common.edit}
    </Button>
  );
  const columns: Column<ConfigRow>[] = [
    {
      title: t.setting,
      sort: "name",
      cell: (config) => (
        <span title={config.documentation ?? undefined}>
          <Visible text={config.name} />
        </span>
      ),
    },
    { title: t.value, cell: (config) => <Value config={config} value={config.value} /> },
    {
      title: t.default,
      isMinor: true,
      cell: (config) => config.source === owner.kind && <Value config={config} value={config.default} />,
    },
    {
      title: t.source,
      sort: "source",
      isMinor: true,
      cell: ({ source }) => <Badge tone={source === owner.kind ? "info" : "neutral"}>{t.sources[source]}</Badge>,
    },
    { title: "", isNumber: true, cell: (config) => mayChange && !config.read_only && edit(config) },
  ];
  const url = withQuery(api`/${`${owner.kind}s`}/${owner.name}/configs`, { common_first: true });
  return <List url={url} columns={columns} rowKey={(config) => config.name} />;
}

function ChangeConfig({ owner, config }: { owner: Owner; config: ConfigRow }) {
  const units = unitsOf(config.name);
  const [typed, setTyped] = useState(inUnit(config.value ?? "", units));
  const [isDefault, setDefault] = useState(false);
  const [number, unit] = isDefault ? inUnit(config.default ?? "", units) : typed;
  const size = units.find(([name]) => name === unit)?.[1];
  const value = size === undefined ? number : fromUnit(number, size);
  const titleOf = (name = "") => t.units[name] ?? name;
  const lacksUnit = units.length > 0 && size === undefined && Number(number) > 0 && number !== config.value;
  const save = async () => {
    if (lacksUnit && !isDefault) throw new Error(t.whichUnit(number));
    if (value === undefined) throw new Error(t.notWhole(titleOf(units[0]?.[0])));
    const url = v3`/${`${owner.kind}s`}/${owner.name}/configs/${config.name}`;
    await (isDefault ? send("DELETE", url) : send("PUT", url, { value }));
    toast(t.changed(config.name));
  };
  const input = { value: number, onChange: (text: string) => setTyped([text, unit]), disabled: isDefault };
  const choices = config.type === "boolean" ? ["true", "false"] : CHOICES[config.name.replace(/^log\./, "")];
  const hint = /^(log\.)?retention\./.test(config.name) ? t.minusOne : undefined;
  return (
    <FormDialog title={t.change(config.name)} submit={common.save} onSubmit={save}>
      {config.documentation && <p class="muted">{config.documentation.replace(/<\/?[a-z][^>]*>/g, "")}</p>}
      <div class="fields">
        <Field label={t.value} hint={hint}>
          {choices ? (
            <Select {...input} options={[...new Set([...choices, number])].map((choice) => [choice, choice])} />
          ) : (
            <TextInput {...input} type={config.sensitive ? "password" : "text"} />
          )}
        </Field>
        {units.length > 0 && (
          <Field label={t.unit} hint={size !== undefined && value && /^\d+$/.test(value) && `${config.name}=${value}`}>
            <Select
              value={unit}
              disabled={isDefault}
              onChange={(name) => setTyped([number, name])}
              options={[
                ...(unit ? [] : [["", t.chooseUnit] as const]),
                ...units.map(([name]) => [name, titleOf(name)] as const),
              ]}
            />
          </Field>
        )}
      </div>
      {!lacksUnit && isShorter(config, value) && (
        <Notice tone="warn">
          {t.deletes(meaning(config.name, value ?? null) ?? `${value} ${titleOf(units[0]?.[0])}`)}
        </Notice>
      )}
      {config.source === owner.kind && <Checkbox label={t.useDefault} value={isDefault} onChange={setDefault} />}
    </FormDialog>
  );
}
