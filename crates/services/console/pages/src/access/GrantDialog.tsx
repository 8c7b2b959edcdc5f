// The wizard that creates the ACLs of a producer, a consumer or a streams application, and shows them first.

import { useState } from "preact/hooks";
import {
  Checkbox,
  common,
  Empty,
  Field,
  FormDialog,
  Segments,
  Select,
  send,
  Table,
  TextInput,
  toast,
  v3,
} from "../kit";
import { ruleColumns } from "./ruleColumns";
import { aclsOf, BLANK, keyOf, OPERATIONS, type ResourceType, type Rule, rulesOf, type Wish } from "./rules";
import { t } from "./texts";

type TextName = "who" | "host" | "topics" | "groups" | "transactionalIds" | "applicationId" | "outputTopics" | "names";

export function GrantDialog({ who = "" }: { who?: string }) {
  const [wish, setWish] = useState({ ...BLANK, who });
  const change = (part: Partial<Wish>) => setWish((old) => ({ ...old, ...part }));
  const rules = rulesOf(wish);
  const create = async () => {
    await send("POST", v3`/acls:batch`, { data: rules.flatMap(aclsOf) });
    toast(t.saved);
  };
  const input = (name: TextName, label: string, { hint = "", required = true } = {}) => (
    <Field key={name} label={label} hint={hint}>
      <TextInput
        value={wish[name]}
        onChange={(text) => change({ [name]: text })}
        required={required}
        placeholder={required ? "" : t.optional}
      />
    </Field>
  );
  const { role } = wish;
  return (
    <FormDialog title={t.grant} submit={t.grantButton} onSubmit={create} disabled={rules.length === 0} isWide>
      <div>
        <Segments label={t.role} value={role} options={Object.entries(t.roles)} onChange={(role) => change({ role })} />
      </div>
      <div class="fields">
        {input("who", t.who, { hint: t.whoHint })}
        {input("host", t.host, { hint: t.hostHint })}
      </div>
      {role === "streams" && input("applicationId", t.applicationId, { hint: t.applicationIdHint })}
      {role === "custom" ? (
        <CustomRule wish={wish} change={change} />
      ) : (
        input("topics", role === "streams" ? t.inputTopics : common.topics, { hint: t.namesHint })
      )}
      {role === "producer" && input("transactionalIds", t.transactionalIds, { required: false })}
      {role === "consumer" && input("groups", t.groups)}
      {role === "streams" && input("outputTopics", t.outputTopics, { required: false })}
      {role === "custom" && wish.resourceType !== "CLUSTER" && input("names", t.resourceName, { hint: t.namesHint })}
      <Table rows={rules} rowKey={keyOf} columns={ruleColumns} isStacked empty={<Empty title={t.preview} />} />
    </FormDialog>
  );
}

function CustomRule({ wish, change }: { wish: Wish; change: (part: Partial<Wish>) => void }) {
  const toggle = (operation: string, isOn: boolean) =>
    change({ operations: isOn ? [...wish.operations, operation] : wish.operations.filter((one) => one !== operation) });
  return (
    <>
      <div class="fields">
        <Field label={t.permission}>
          <Select
            value={wish.permission}
            options={Object.entries(t.permissions) as [Rule["permission"], string][]}
            onChange={(permission) => change({ permission })}
          />
        </Field>
        <Field label={t.resource}>
          <Select
            value={wish.resourceType}
            options={Object.entries(t.resources) as [ResourceType, string][]}
            onChange={(resourceType) => change({ resourceType, operations: [] })}
          />
        </Field>
      </div>
      <div class="toolbar">
        {["ALL", ...OPERATIONS[wish.resourceType]].map((operation) => (
          <Checkbox
            key={operation}
            label={operation}
            value={wish.operations.includes(operation)}
            onChange={(isOn) => toggle(operation, isOn)}
          />
        ))}
      </div>
    </>
  );
}
