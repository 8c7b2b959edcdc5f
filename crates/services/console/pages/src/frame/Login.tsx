// The login with a password, a token or single sign-on. The address stays, so a shared link leads to its page afterwards.

import { useState } from "preact/hooks";
import { Card, currentCluster, Field, Form, Segments, send, TextInput } from "../kit";
import type { Me } from "../kit/session";
import { ClusterSwitch } from "./Frame";
import { Preferences } from "./Preferences";
import { SignOnButton } from "./SingleSignOn";
import { t } from "./texts";

export function Login({ me }: { me: Me }) {
  const { mechanisms } = me;
  const cluster = currentCluster();
  const [kind, setKind] = useState(mechanisms[0] ?? "password");
  const [username, setUsername] = useState("");
  const [password, setPassword] = useState("");
  const [token, setToken] = useState("");
  const logIn = async () => {
    const credentials = kind === "token" ? { token } : { username, password };
    // Naming the cluster keeps the password from the other clusters.
    await send("POST", "/api/login", { ...credentials, cluster: cluster?.name });
    location.reload();
  };
  const form = (
    <>
      {mechanisms.length > 1 && (
        <Segments label={t.loginKind} value={kind} onChange={setKind} options={mechanisms.map((id) => [id, t[id]])} />
      )}
      <Form submit={t.logIn} onSubmit={logIn}>
        {kind === "token" ? (
          <Field label={t.token}>
            <TextInput type="password" value={token} onChange={setToken} required />
          </Field>
        ) : (
          <>
            <Field label={t.username}>
              <TextInput value={username} onChange={setUsername} autocomplete="username" required autofocus />
            </Field>
            <Field label={t.password}>
              <TextInput
                type="password"
                value={password}
                onChange={setPassword}
                autocomplete="current-password"
                required
              />
            </Field>
          </>
        )}
      </Form>
    </>
  );
  return (
    <main class="alone stack">
      <div class="brand">
        <img src="/ui/assets/icon.svg" alt="" />
        Barnabas
      </div>
      <Card>
        <h1>{t.logIn}</h1>
        <p class="muted">{t.loginHint}</p>
        {me.clusters.length > 1 && <ClusterSwitch me={me} />}
        {cluster?.has_single_sign_on ? (
          <>
            <SignOnButton cluster={cluster.name} />
            <details>
              <summary class="muted">{t.otherLogins}</summary>
              <div class="stack">{form}</div>
            </details>
          </>
        ) : (
          form
        )}
      </Card>
      <div class="row">
        <Preferences />
      </div>
    </main>
  );
}
