// A console with logins and three clusters. A user without rights sees nothing and changes nothing, until an ACL allows it.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";

async function logIn(user, name, password) {
  await user.fill("User name", name);
  await user.fill("Password", password);
  await user.press("Log in");
}

async function logInByToken(user, name) {
  const now = Math.floor(Date.now() / 1000);
  const parts = [{ alg: "none" }, { sub: name, iat: now - 60, exp: now + 3600 }];
  await user.press("Token");
  await user.fill("Token", "not.a.token");
  await user.press("Log in");
  await user.page.getByRole("alert").waitFor();
  await user.fill(
    "Token",
    `${parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".")}.`,
  );
  await user.reloading(() => user.press("Log in"));
}

async function switchClusters(user) {
  const choose = (name) => user.reloading(() => user.choose("Cluster", name));
  await choose("open");
  await user.open("Topics");
  await user.row("salaries").waitFor();
  assert.match(user.page.url(), /cluster=open/);
  await choose("broken ⚠");
  await user.see("The cluster broken does not respond");
  await user.look("cluster-down");
  await choose("secured");
}

export default async function ({ cluster, visit }) {
  await cluster.createTopic("salaries", "--partitions 1");
  await cluster.produce("salaries", [["bob", "4200"]]);
  const broken = createServer((socket) => socket.destroy()).unref();
  await once(broken.listen(0, "127.0.0.1"), "listening");
  const settings = {
    clusters: "secured,open,broken",
    "history.dir": "",
    "secured.bootstrap.servers": cluster.nodes[0].login,
    "secured.security.protocol": "SASL_PLAINTEXT",
    "open.bootstrap.servers": cluster.bootstrap,
    "broken.bootstrap.servers": `127.0.0.1:${broken.address().port}`,
  };
  const url = await cluster.console("logins", [cluster.file("clusters.properties", settings)]);

  const ann = await visit({ url });
  ann.expectStatus(401, 403);
  await ann.go("/topics");
  await logIn(ann, "ann", "wrong");
  await ann.page.getByRole("alert").waitFor();
  await ann.look("login");
  await ann.reloading(() => logIn(ann, "ann", "ann-secret"));
  await ann.see("There are no topics yet");
  await ann.press("Create topic");
  await ann.fill("Name", "mine");
  await ann.press("Create");
  await ann.see(/--operation Create --topic mine/, ann.dialog);
  await ann.press("Cancel");
  await ann.visitEveryPage();
  await ann.go("/topics/salaries");
  await ann.see("You lack the right to do this");
  await ann.look("forbidden");

  await cluster.tool("kafka-acls --add --allow-principal User:ann --operation Describe --topic salaries");
  await ann.figure("Records", "1");
  await ann.see("You lack the right to do this");
  assert.doesNotMatch(await ann.main.innerText(), /4200/);
  await ann.press("Actions");
  await ann.press("Delete");
  await ann.dialog.getByRole("textbox").fill("salaries");
  await ann.press("Delete topic");
  await ann.see(/--operation Delete --topic salaries/, ann.dialog);
  await ann.press("Cancel");
  await switchClusters(ann);
  await ann.reloading(() => ann.press("Log out"));

  await logInByToken(ann, "admin");
  await ann.open("Topics");
  await ann.follow("salaries");
  await ann.see("4200");
  await ann.tab("Access");
  await ann.row("User:ann", "Allow", "describe").waitFor();
  await ann.look("topic-access");
  await ann.page.context().clearCookies();
  await ann.page.getByRole("heading", { name: "Log in" }).waitFor();

  const reader = await visit({
    url: await cluster.console("read-only", ["--bootstrap-server", cluster.bootstrap, "--read-only", "--history-dir="]),
  });
  await reader.go("/topics");
  await reader.row("salaries").waitFor();
  await reader.see("Read-only");
  assert.equal(await reader.page.getByRole("button", { name: /Create topic|Actions/ }).count(), 0);
}
