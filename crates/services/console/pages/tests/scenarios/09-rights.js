// A console with logins and three clusters. A user is offered only what her ACLs allow.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { stop, until } from "../processes.js";

async function logIn(user, name, password) {
  await user.fill("User name", name);
  await user.fill("Password", password);
  await user.press("Log in");
}

async function logInByToken(user, name) {
  const now = Math.floor(Date.now() / 1000);
  const parts = [{ alg: "none" }, { sub: name, iat: now - 60, exp: now + 3600 }];
  await user.press("Token");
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

/** Waits until the links of a navigation are exactly these. */
function seeLinks(navigation, names) {
  const links = () => navigation.getByRole("navigation").getByRole("link").allInnerTexts();
  return until(`the links ${names}`, async () => (await links()).join() === names.join());
}

async function useFewRights(ann, cluster) {
  const allow = (rule) => cluster.tool(`kafka-acls --add --allow-principal User:ann --operation ${rule}`);
  const sidebar = ann.page.getByRole("complementary");
  const buttons = (name) => ann.main.getByRole("button", { name }).count();
  const data = ["Overview", "Topics", "Groups", "Queues", "Schemas", "Transactions"];
  await ann.see("Some topics may be hidden from you");
  await ann.see("There is nothing here that you may see");
  await seeLinks(sidebar, [...data, "Streams", "Brokers", "Access"]);
  await ann.visitEveryPage();
  await ann.open("Overview");
  await ann.see("Some topics and groups may be hidden from you");
  assert.doesNotMatch(await ann.main.innerText(), /Start with a topic/);
  await ann.look("overview-few-rights");

  await cluster.addIdleGroup("payroll", "salaries");
  await allow("Describe --topic salaries --group payroll");
  await ann.open("Topics");
  await ann.follow("salaries");
  await seeLinks(ann.main, ["Partitions", "Groups", "Charts", "Access"]);
  assert.equal(await buttons("Actions"), 0);
  await ann.tab("Access");
  await ann.see("describe", ann.main.locator(".badge"));
  await ann.tab("Groups");
  await ann.follow("payroll");
  await ann.figure("Lag", "1");
  assert.equal(await buttons(/Reset offsets|Actions/), 0);
  await allow("Describe --group payslips");
  const worker = cluster.startTool("kafka-console-share-consumer --topic salaries --group payslips");
  await ann.open("Queues");
  await ann.follow("payslips");
  await ann.figure("Consumers", "1");
  await seeLinks(ann.main, ["Consumers", "Partitions"]);
  await stop(worker, "SIGTERM");
  // So far, nothing that she was offered has been refused.
  if (!cluster.isKafka) assert.deepEqual(cluster.logLines(/refused .*User:ann/), []);

  ann.expectStatus(403);
  await ann.open("Topics");
  await ann.press("Try to create a topic");
  await ann.fill("Name", "mine");
  await ann.press("Create");
  await ann.see(/--operation Create --topic mine/, ann.dialog);
  await ann.go("/topics/salaries/messages");
  await ann.see("You lack the right to do this");
  assert.doesNotMatch(await ann.main.innerText(), /4200/);
  await ann.look("forbidden");
  if (!cluster.isKafka) await until("the refusal in a log", () => cluster.logLines(/refused .*User:ann/).length > 0);

  await allow("Read --operation Delete --topic salaries --group payroll");
  await allow("Describe --cluster");
  await ann.follow("Events", sidebar);
  await ann.go("/groups/payroll");
  await ann.main.getByRole("button", { name: "Reset offsets" }).waitFor();
  await ann.go("/topics/salaries");
  await ann.see("4200");
  await ann.press("Actions");
  assert.deepEqual(await ann.main.locator(".page-head .menu button").allInnerTexts(), ["Empty", "Delete"]);
  await ann.page.keyboard.press("Escape");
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
  ann.expectStatus(401);
  await ann.go("/topics");
  // The failures are close together, because the overview of other scenarios would warn of those that keep coming.
  await ann.press("Token");
  await ann.fill("Token", "not.a.token");
  await ann.press("Log in");
  await ann.page.getByRole("alert").waitFor();
  await ann.go("/topics");
  await logIn(ann, "ann", "wrong");
  await ann.page.getByRole("alert").waitFor();
  await ann.look("login");
  await ann.reloading(() => logIn(ann, "ann", "ann-secret"));
  await useFewRights(ann, cluster);
  await switchClusters(ann);
  await ann.reloading(() => ann.press("Log out"));

  await logInByToken(ann, "admin");
  await ann.open("Topics");
  await ann.row("salaries").waitFor();
  assert.doesNotMatch(await ann.main.innerText(), /may be hidden/);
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
