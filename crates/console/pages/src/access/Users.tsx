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
  navigate,
  send,
  showDialog,
  TextInput,
  toast,
  ui,
  Visible,
  withQuery,
} from "../kit";
import { GrantDialog } from "./GrantDialog";
import { t } from "./texts";

interface User {
  name: string;
  mechanisms: string[];
}

export function Users() {
  const create = (
    <Button kind="primary" icon="plus" writes onClick={() => showDialog(<PasswordDialog />)}>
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

function UserMenu({ name }: { name: string }) {
  const remove = (
    <ConfirmDialog
      title={t.deleteUser}
      name={name}
      submit={common.delete}
      onSubmit={() => send("DELETE", withQuery(api`/users`, { name }))}
    >
      {t.deleteUserHint}
    </ConfirmDialog>
  );
  return (
    <Menu
      items={[
        { title: t.showRights, onSelect: () => navigate(withQuery(ui`/access/acls`, { search: `User:${name}` })) },
        { title: t.grant, writes: true, onSelect: () => showDialog(<GrantDialog who={`User:${name}`} />) },
        { title: t.changePassword, writes: true, onSelect: () => showDialog(<PasswordDialog existing={name} />) },
        { title: t.deleteUser, writes: true, isDanger: true, onSelect: () => showDialog(remove) },
      ]}
    />
  );
}

/** Creates a user, or changes the password of the `existing` one. */
function PasswordDialog({ existing }: { existing?: string }) {
  const [name, setName] = useState("");
  const [password, setPassword] = useState("");
  const [again, setAgain] = useState("");
  const isNew = existing === undefined;
  const save = async () => {
    if (password !== again) throw new Error(t.passwordsDiffer);
    await send(isNew ? "POST" : "PUT", api`/users`, { name: existing ?? name.trim(), password });
    toast(t.saved);
  };
  return (
    <FormDialog
      title={isNew ? t.createUser : t.passwordOf(existing)}
      submit={isNew ? common.create : common.save}
      onSubmit={save}
    >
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
