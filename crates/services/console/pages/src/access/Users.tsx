// SCRAM users: the list, a new user, a new password, and deletion.

import { useState } from "preact/hooks";
import {
  api,
  Button,
  ConfirmDialog,
  common,
  Empty,
  Field,
  FormDialog,
  List,
  Menu,
  Notice,
  navigate,
  send,
  showDialog,
  TextInput,
  toast,
  ui,
  useLoad,
  Visible,
  withQuery,
} from "../kit";
import { GrantDialog } from "./GrantDialog";
import { userOf } from "./rules";
import { t } from "./texts";

interface User {
  name: string;
  mechanisms: string[];
}

export function Users() {
  const create = (
    <Button kind="primary" icon="plus" writes needs={["alter"]} onClick={() => showDialog(<PasswordDialog />)}>
      {t.createUser}
    </Button>
  );
  return (
    <List<User>
      url={api`/users`}
      rowKey={(user) => user.name}
      filters={create}
      empty={
        <Empty title={t.noUsers} icon="access">
          {t.noUsersHint}
        </Empty>
      }
      columns={[
        { title: common.name, sort: "name", cell: (user) => <Visible text={user.name} /> },
        { title: t.mechanisms, cell: (user) => user.mechanisms.join(", ") },
        { title: "", cell: (user) => <UserMenu name={user.name} />, isNumber: true },
      ]}
    />
  );
}

/** The warning for a user as which the nodes authenticate. A dialog waits for it. */
function useNodeWarning(name: string | undefined) {
  const url = name === undefined ? null : withQuery(api`/users/used-by-nodes`, { name });
  const { data, isLoading } = useLoad<"yes" | "possibly" | "no_evidence">(url, { refreshMs: 0 });
  const warning = data && data !== "no_evidence" && (
    <Notice tone={data === "yes" ? "bad" : "warn"} title={t.usedByNodes[data]}>
      {t.usedByNodesHint}
    </Notice>
  );
  return { warning, isLoading };
}

function DeleteDialog({ name }: { name: string }) {
  const { warning, isLoading } = useNodeWarning(name);
  const remove = () => send("DELETE", withQuery(api`/users`, { name }));
  return (
    <ConfirmDialog title={t.deleteUser} name={name} submit={common.delete} disabled={isLoading} onSubmit={remove}>
      <div class="stack">
        {warning}
        <p>{t.deleteUserHint}</p>
      </div>
    </ConfirmDialog>
  );
}

function UserMenu({ name }: { name: string }) {
  return (
    <Menu
      items={[
        { title: t.showRights, onSelect: () => navigate(withQuery(ui`/access/acls`, { principal: `User:${name}` })) },
        {
          title: t.grant,
          writes: true,
          needs: ["alter"],
          onSelect: () => showDialog(<GrantDialog who={`User:${name}`} />),
        },
        {
          title: t.changePassword,
          writes: true,
          needs: ["alter"],
          onSelect: () => showDialog(<PasswordDialog existing={name} />),
        },
        {
          title: t.deleteUser,
          writes: true,
          needs: ["alter"],
          isDanger: true,
          onSelect: () => showDialog(<DeleteDialog name={name} />),
        },
      ]}
    />
  );
}

/** Creates a user, or changes the password of the `existing` one. */
function PasswordDialog({ existing }: { existing?: string }) {
  const [name, setName] = useState("");
  const [password, setPassword] = useState("");
  const [again, setAgain] = useState("");
  const { warning, isLoading } = useNodeWarning(existing);
  const isNew = existing === undefined;
  const save = async () => {
    if (password !== again) throw new Error(t.passwordsDiffer);
    await send(isNew ? "POST" : "PUT", api`/users`, { name: existing ?? userOf(name), password });
    toast(t.saved);
  };
  return (
    <FormDialog
      title={isNew ? t.createUser : t.passwordOf(existing)}
      submit={isNew ? common.create : common.save}
      disabled={isLoading}
      onSubmit={save}
    >
      {warning}
      {isNew && (
        <Field label={common.name}>
          <TextInput value={name} onChange={setName} required />
        </Field>
      )}
      <Field label={t.password}>
        <TextInput type="password" autocomplete="new-password" value={password} onChange={setPassword} required />
      </Field>
      <Field label={t.repeatPassword}>
        <TextInput type="password" autocomplete="new-password" value={again} onChange={setAgain} required />
      </Field>
    </FormDialog>
  );
}
