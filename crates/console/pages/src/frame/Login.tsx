// The login with a password or a token. The address stays, so a shared link leads to its page afterwards.

import { useState } from "preact/hooks";
import { Card, Field, Form, Segments, send, TextInput } from "../kit";
import type { Me } from "../kit/session";
import { Preferences } from "./Preferences";
import { t } from "./texts";

export function Login({ mechanisms }: Pick<Me, "mechanisms">) {
  const [kind, setKind] = useState(mechanisms[0] ?? "password");
  const [username, setUsername] = useState("");
  const [password, setPassword] = useState("");
  const [token, setToken] = useState("");
  const logIn = async () => {
    await send("POST", "/api/login", kind === "token" ? { token: token.trim() } : { username, password });
    location.reload();
  };
  return (
    <main class="alone stack">
      <div class="brand">
        <img src="/ui/assets/icon.svg" alt="" />
        Barnabas
      </div>
      <Card>
        <h1>{t.logIn}</h1>
        <p class="muted">{t.loginHint}</p>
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
      </Card>
      <div class="row">
        <Preferences />
      </div>
    </main>
  );
}
