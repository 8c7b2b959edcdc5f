// The quotas of users, client ids and addresses.

import { useState } from "preact/hooks";
import {
  api,
  Badge,
  Button,
  type Column,
  ConfirmDialog,
  common,
  Empty,
  Field,
  FormDialog,
  formatBytes,
  formatRate,
  List,
  Menu,
  NumberInput,
  Select,
  send,
  showDialog,
  TextInput,
  toast,
  Visible,
} from "../kit";
import { userOf } from "./rules";
import { t } from "./texts";

type Limit = keyof typeof t.limits;
type Kind = keyof typeof t.entities;

interface Quota {
  /** A null name is the default. */
  entity: Partial<Record<Kind, string | null>>;
  values: Partial<Record<Limit, number | null>>;
}

const LIMITS = Object.keys(t.limits) as Limit[];
const PARTS: Kind[] = ["user", "client-id", "ip"];

function limitColumn(limit: Limit): Column<Quota> {
  const text = (value: number) => (limit.endsWith("byte_rate") ? formatRate(value, formatBytes) : String(value));
  const cell = ({ values }: Quota) =>
    typeof values[limit] === "number" ? text(values[limit]) : <span class="muted">–</span>;
  return { title: t.limits[limit], sort: limit, cell, isNumber: true, hint: limit };
}

function Entity({ entity }: Pick<Quota, "entity">) {
  const parts = PARTS.filter((kind) => kind in entity).map((kind) => (
    <div key={kind}>
      <span class="muted">{t.entities[kind]}</span>{" "}
      {typeof entity[kind] === "string" ? <Visible text={entity[kind]} /> : <Badge tone="info">{t.byDefault}</Badge>}
    </div>
  ));
  return <>{parts}</>;
}

export function Quotas() {
  const add = (
    <Button kind="primary" icon="plus" writes needs={["alter_configs"]} onClick={() => showDialog(<QuotaDialog />)}>
      {t.setQuota}
    </Button>
  );
  return (
    <List<Quota>
      url={api`/quotas`}
      rowKey={(quota) => JSON.stringify(quota.entity)}
      isStacked
      filters={add}
      empty={
        <Empty title={t.noQuotas} icon="access">
          {t.noQuotasHint}
        </Empty>
      }
      columns={[
        { title: t.appliesTo, sort: "user", cell: (quota) => <Entity entity={quota.entity} /> },
        ...LIMITS.map(limitColumn),
        { title: "", cell: (quota) => <QuotaMenu quota={quota} />, isNumber: true },
      ]}
    />
  );
}

function QuotaMenu({ quota }: { quota: Quota }) {
  const values = Object.fromEntries(Object.keys(quota.values).map((limit) => [limit, null]));
  const remove = (
    <ConfirmDialog
      title={t.deleteQuota}
      submit={common.delete}
      onSubmit={() => send("PATCH", api`/quotas`, { entity: quota.entity, values })}
    >
      <Entity entity={quota.entity} />
    </ConfirmDialog>
  );
  return (
    <Menu
      items={[
        {
          title: common.edit,
          writes: true,
          needs: ["alter_configs"],
          onSelect: () => showDialog(<QuotaDialog existing={quota} />),
        },
        {
          title: t.deleteQuota,
          writes: true,
          needs: ["alter_configs"],
          isDanger: true,
          onSelect: () => showDialog(remove),
        },
      ]}
    />
  );
}

function QuotaDialog({ existing }: { existing?: Quota }) {
  const [kind, setKind] = useState<Kind>(existing && "ip" in existing.entity ? "ip" : "user");
  const [names, setNames] = useState<Partial<Record<Kind, string>>>({});
  const [values, setValues] = useState(existing?.values ?? {});
  const parts = kind.split(",") as Kind[];
  const limits = LIMITS.filter((limit) => (limit === "connection_creation_rate") === (kind === "ip"));
  // The other limits stay as they are, also if someone has changed them meanwhile.
  const changed = limits.filter((limit) => (values[limit] ?? null) !== (existing?.values[limit] ?? null));
  const nameOf = (part: Kind) => {
    const typed = names[part]?.trim();
    return typed ? (part === "user" ? userOf(typed) : typed) : null;
  };
  const save = async () => {
    const entity = existing?.entity ?? Object.fromEntries(parts.map((part) => [part, nameOf(part)]));
    await send("PATCH", api`/quotas`, {
      entity,
      values: Object.fromEntries(changed.map((limit) => [limit, values[limit]])),
    });
    toast(t.saved);
  };
  return (
    <FormDialog title={t.setQuota} submit={common.save} onSubmit={save} disabled={changed.length === 0}>
      {existing ? (
        <Entity entity={existing.entity} />
      ) : (
        <>
          <Field label={t.appliesTo}>
            <Select value={kind} options={Object.entries(t.entities) as [Kind, string][]} onChange={setKind} />
          </Field>
          {parts.map((part) => (
            <Field key={part} label={t.entities[part]} hint={t.defaultHint}>
              <TextInput
                value={names[part] ?? ""}
                placeholder={t.byDefault}
                onChange={(name) => setNames({ ...names, [part]: name })}
              />
            </Field>
          ))}
        </>
      )}
      <div class="fields">
        {limits.map((limit) => (
          <Field key={limit} label={t.limits[limit]}>
            <NumberInput
              min={0}
              step="any"
              placeholder={t.unlimited}
              value={values[limit] ?? null}
              onChange={(value) => setValues({ ...values, [limit]: value })}
            />
          </Field>
        ))}
      </div>
      <p class="muted">{t.perBroker}</p>
    </FormDialog>
  );
}
