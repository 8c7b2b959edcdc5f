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
  Select,
  send,
  showDialog,
  TextInput,
  toast,
  Visible,
  v3,
} from "../kit";
import { t } from "./texts";

interface Owner {
  kind: "topic" | "broker";
  name: string;
}

/** What a number of milliseconds or bytes means, such as `7 days`. */
function meaning(name: string, value: string | null): string | undefined {
  const isDuration = name.endsWith(".ms");
  if (!value || !/^-?\d+$/.test(value) || !(isDuration || name.endsWith(".bytes"))) return undefined;
  const number = Number(value);
  if ((number === -1 && name.includes("retention")) || number >= 2 ** 62) return t.unlimited;
  if (number < 1000) return undefined;
  return isDuration ? formatDuration(number) : formatBytes(number);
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

export function Configs(owner: Owner) {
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
    { title: "", isNumber: true, cell: (config) => !config.read_only && edit(config) },
  ];
  const url = api`/${`${owner.kind}s`}/${owner.name}/configs`;
  return <List url={url} columns={columns} rowKey={(config) => config.name} />;
}

function ChangeConfig({ owner, config }: { owner: Owner; config: ConfigRow }) {
  const [value, setValue] = useState(config.value ?? "");
  const [isDefault, setDefault] = useState(false);
  const shown = isDefault ? (config.default ?? "") : value;
  const save = async () => {
    const url = v3`/${`${owner.kind}s`}/${owner.name}/configs/${config.name}`;
    await (isDefault ? send("DELETE", url) : send("PUT", url, { value }));
    toast(t.changed(config.name));
  };
  const input = { value: shown, onChange: setValue, disabled: isDefault };
  return (
    <FormDialog title={t.change(config.name)} submit={common.save} onSubmit={save}>
      {config.documentation && <p class="muted">{config.documentation.replace(/<\/?[a-z][^>]*>/g, "")}</p>}
      <Field label={t.value} hint={meaning(config.name, shown)}>
        {config.type === "boolean" ? (
          <Select {...input} options={["true", "false"].map((choice) => [choice, choice])} />
        ) : (
          <TextInput {...input} type={config.sensitive ? "password" : "text"} />
        )}
      </Field>
      {config.source === owner.kind && <Checkbox label={t.useDefault} value={isDefault} onChange={setDefault} />}
    </FormDialog>
  );
}
