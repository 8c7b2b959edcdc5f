// Delegation tokens, or why this cluster or this login has none.

import { useState } from "preact/hooks";
import {
  api,
  Button,
  ConfirmDialog,
  CopyButton,
  common,
  Dialog,
  Empty,
  Field,
  FormDialog,
  formatTime,
  List,
  Loaded,
  Menu,
  messageOf,
  NumberInput,
  refreshAll,
  send,
  showDialog,
  TextInput,
  toast,
  useLoad,
  Visible,
  withQuery,
} from "../kit";
import { MissingSetting } from "./MissingSetting";
import { namesOf, principalOf } from "./rules";
import { t } from "./texts";

const HOUR_MS = 3_600_000;

interface Token {
  id: string;
  owner: string;
  renewers: string[];
  expires_at: number;
  renewable_until: number;
}

export function Tokens() {
  const state = useLoad<{ unavailable?: string }>(withQuery(api`/tokens`, { page_size: 1 }), { refreshMs: 0 });
  const content = ({ unavailable }: { unavailable?: string }) => {
    if (unavailable === "no_login") return <MissingSetting title={t.noLogin} hint={t.noLoginHint} />;
    if (unavailable)
      return <MissingSetting title={t.noSecret} hint={t.noSecretHint} settings={["delegation.token.secret.key="]} />;
    return <TokenList />;
  };
  return <Loaded load={state}>{content}</Loaded>;
}

function TokenList() {
  const create = (
    <Button kind="primary" icon="plus" writes onClick={() => showDialog(<CreateDialog />)}>
      {t.createToken}
    </Button>
  );
  return (
    <List<Token>
      url={api`/tokens`}
      rowKey={(token) => token.id}
      filters={create}
      empty={
        <Empty title={t.noTokens} icon="access">
          {t.noTokensHint}
        </Empty>
      }
      columns={[
        { title: t.tokenId, sort: "id", cell: (token) => <span class="mono">{token.id}</span> },
        { title: t.owner, sort: "owner", cell: (token) => <Visible text={token.owner} /> },
        { title: t.renewers, cell: (token) => <Visible text={token.renewers.join(", ") || "–"} />, isMinor: true },
        { title: t.expires, sort: "expires_at", cell: (token) => formatTime(token.expires_at) },
        {
          title: t.renewableUntil,
          sort: "renewable_until",
          cell: (token) => formatTime(token.renewable_until),
          isMinor: true,
        },
        { title: "", cell: (token) => <TokenMenu id={token.id} />, isNumber: true },
      ]}
    />
  );
}

function TokenMenu({ id }: { id: string }) {
  const renew = () =>
    send("POST", withQuery(api`/tokens/renew`, { id }))
      .then(
        () => toast(t.renewed),
        (error: unknown) => toast(messageOf(error), "bad"),
      )
      .then(refreshAll);
  const expire = (
    <ConfirmDialog title={t.expire} submit={t.expire} onSubmit={() => send("DELETE", withQuery(api`/tokens`, { id }))}>
      <code>{id}</code> {t.expireHint}
    </ConfirmDialog>
  );
  return (
    <Menu
      items={[
        { title: t.renew, writes: true, onSelect: renew },
        { title: t.expire, writes: true, isDanger: true, onSelect: () => showDialog(expire) },
      ]}
    />
  );
}

function CreateDialog() {
  const [owner, setOwner] = useState("");
  const [renewers, setRenewers] = useState("");
  const [hours, setHours] = useState<number | null>(null);
  const create = async () => {
    const token = await send<{ id: string; hmac: string }>("POST", api`/tokens`, {
      owner: owner.trim() ? principalOf(owner) : null,
      renewers: namesOf(renewers).map(principalOf),
      lifetime_ms: hours && hours * HOUR_MS,
    });
    showDialog(<CreatedDialog {...token} />);
  };
  return (
    <FormDialog title={t.createToken} submit={common.create} onSubmit={create}>
      <Field label={t.owner}>
        <TextInput value={owner} onChange={setOwner} placeholder={t.you} />
      </Field>
      <Field label={t.renewers}>
        <TextInput value={renewers} onChange={setRenewers} placeholder={t.optional} />
      </Field>
      <Field label={t.lifetime}>
        <NumberInput value={hours} onChange={setHours} min={1} placeholder={t.clusterLimit} />
      </Field>
    </FormDialog>
  );
}

function CreatedDialog({ id, hmac }: { id: string; hmac: string }) {
  const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${id}" password="${hmac}" tokenauth="true";`;
  const settings = `sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=${login}`;
  return (
    <Dialog title={t.tokenCreated} isWide>
      <p>{t.tokenCreatedHint}</p>
      <pre>{settings}</pre>
      <footer class="row">
        <CopyButton text={settings}>{common.copy}</CopyButton>
      </footer>
    </Dialog>
  );
}
