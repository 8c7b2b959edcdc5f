// Single sign-on in Chromium, with Keycloak's own pages.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { createServer } from "node:https";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { start, stop, until } from "../processes.js";
import { TOKEN_SECONDS } from "./keycloak.js";
import { BINARY } from "./node.js";

const BUTTON = "Log in with single sign-on";

async function enterPassword({ page }, name) {
  await page.locator("#username").fill(name);
  await page.locator("#password").fill(`${name}-secret`);
  await page.locator("#kc-login").click();
}

async function signIn(user, name, path = "/topics") {
  await user.go(path);
  await user.press(BUTTON);
  await enterPassword(user, name);
  await user.see(name, user.page.getByRole("banner"));
}

/** Runs `check` while `barnabas console` listens at the spare address, with `changes` to the right settings. */
async function withConsole(node, url, changes, check) {
  const { people, spare } = node.addresses;
  const settings = Object.entries({
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.oauthbearer.sub.claim.name": "preferred_username",
    ...node.signOnSettings(url),
    ...changes,
  });
  const config = node.file("alone.properties", Object.fromEntries(settings.filter(([, value]) => value !== undefined)));
  const options = ["--listen", spare, "--bootstrap-server", people, "--command-config", config, "--history-dir", ""];
  const child = start([BINARY, "console", ...options], join(node.folder, "console.log"));
  await until("the console", async () => (await fetch(`http://${spare}/ui/`)).ok);
  await check().finally(() => stop(child));
}

export async function aLiveViewOutlivesItsTokensUntilTheLogout({ node, visit }) {
  await node.createTopic("orders", "--partitions 1");
  const alice = await visit();
  await alice.go("/");
  await alice.see(BUTTON);
  await alice.look("login");
  await signIn(alice, "alice", "/topics?search=orders");
  assert.equal(alice.page.url(), `${node.url}/ui/topics?search=orders`);
  await alice.follow("orders");
  await alice.press("Live");
  await alice.main.getByRole("button", { name: "Pause" }).waitFor();
  await pause((2 * TOKEN_SECONDS + 5) * 1000);
  await node.produce("orders", [["late-order", "{}"]]);
  await alice.row("late-order").waitFor();
  assert.ok(node.audit("login", "alice").some((it) => it.reauthentication));
  assert.deepEqual(node.audit("failed_login", "alice"), []);
  // The node's registry gets the user's token too.
  await alice.visitEveryPage();

  alice.expectStatus(401);
  await alice.press("Log out");
  await alice.page.waitForURL(`${node.url}/ui/`);
  await alice.press(BUTTON);
  await alice.page.locator("#password").waitFor();
}

export async function aclsDecideForAUserWithLargeTokensInChinese({ node, visit }) {
  for (const topic of ["shared", "payroll"]) await node.createTopic(topic, "--partitions 1");
  await node.tool("kafka-acls --add --operation Describe --topic shared --allow-principal User:bob");
  const bob = await visit({ locale: "zh-CN" });
  bob.expectStatus(401, 403);
  await bob.go("/topics");
  await bob.see("其他登录方式");
  await bob.look("login-chinese");
  await bob.press("使用单点登录（SSO）");
  await enterPassword(bob, "bob");
  await bob.row("shared").waitFor();
  assert.equal(await bob.row("payroll").count(), 0);
  await bob.press("退出登录");
  // The ID token is too long for a URL, so Keycloak asks.
  await bob.page.locator("#kc-logout").click();
  await bob.see("使用单点登录（SSO）");
}

export async function aNewKeyWorksAtOnceAndAnEndedSessionDoesNot({ keycloak, visit }) {
  await keycloak.addKey(300, { isActive: true });
  const alice = await visit();
  await signIn(alice, "alice");
  alice.expectStatus(401);
  await keycloak.endSessions("alice");
  await alice.see(BUTTON);
}

export async function aPublicClientWorksBehindAProxyThatEndsTls({ node, keycloak, visit, proxyUrl }) {
  const tls = { cert: readFileSync(keycloak.certificate), key: readFileSync(keycloak.key) };
  const proxy = createServer(tls, (incoming, outgoing) => {
    const { method, headers, url } = incoming;
    const upstream = request(`http://${node.addresses.spare}${url}`, { method, headers }, (response) =>
      response.pipe(outgoing.writeHead(response.statusCode, response.headers)),
    );
    incoming.pipe(upstream.on("error", () => outgoing.destroy()));
  });
  await once(proxy.listen(new URL(proxyUrl).port, "127.0.0.1").unref(), "listening");
  await withConsole(node, proxyUrl, { "oidc.client.id": "public", "oidc.client.secret": undefined }, async () => {
    const alice = await visit({ url: proxyUrl });
    await signIn(alice, "alice");
    const cookies = await alice.page.context().cookies(`${proxyUrl}/api/sso/finish`);
    assert.deepEqual(
      cookies.map((it) => [it.secure, it.httpOnly, it.sameSite]),
      [[true, true, "Strict"]],
    );
    await alice.page.close();
  });
}

export async function mistakesSayWhatToFix({ node, keycloak, visit }) {
  const url = `http://${node.addresses.spare}`;
  const unregistered = url.replace("127.0.0.1", "localhost");
  const withoutTrust = { "oidc.ssl.truststore.location": undefined, "oidc.ssl.truststore.type": undefined };
  for (const [changes, message, { asksPassword, opened = url } = {}] of [
    [{ "oidc.issuer.url": `${keycloak.url}/auth/realms/main` }, "There is no discovery document"],
    [{ "oidc.issuer.url": `${keycloak.plainUrl}/realms/main` }, `The provider calls itself ${keycloak.issuer}`],
    [withoutTrust, "to oidc.ssl.truststore.location"],
    [{ "oidc.client.id": "unknown" }, "the client unknown (oidc.client.id)"],
    [{}, `Open ${url}, or correct oidc.redirect.url`, { opened: unregistered }],
    [{ "oidc.redirect.url": `${unregistered}/ui/sso` }, `add ${unregistered}/ui/sso`, { opened: unregistered }],
    [{ "oidc.scope": "unknown" }, "Check oidc.scope"],
    [{ "oidc.client.secret": "wrong" }, "Set oidc.client.secret", { asksPassword: true }],
    [
      { "oidc.client.id": "no-audience", "sasl.oauthbearer.expected.audience": "kafka" },
      "add a mapper of the type Audience",
      { asksPassword: true },
    ],
  ]) {
    await withConsole(node, url, changes, async () => {
      const user = await visit({ url: opened });
      user.expectStatus(400, 401, 503);
      await user.go("/");
      await user.press(BUTTON);
      if (asksPassword) await enterPassword(user, "alice");
      const notice = await user.page.getByRole("alert").innerText();
      assert.ok(notice.includes(message), notice);
      console.log(`  ${notice.split("\n").at(-1)}`);
      await user.look(asksPassword ? "failure-after-provider" : "failure");
      await user.page.close();
    });
  }
}
