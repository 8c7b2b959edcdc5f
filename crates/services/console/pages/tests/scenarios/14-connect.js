// A connector is made in the form and another from pasted JSON. One fails, raises an alert, is mended and writes dead letters.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer as createHttpServer } from "node:http";
import { createServer } from "node:net";
import { join } from "node:path";
import { until } from "../processes.js";

const SINK = "ledger <i> & co";
const SECRET = "hunter2-of-the-ledger";
const WARNING = /'ssl.key.password' has no effect/;
const RISK = /is not replaced/;
const BROKEN = '<img id="planted" src="x"> is no JSON';

async function createSource(user, folder) {
  const file = join(folder, "entries.txt");
  writeFileSync(file, `{"sum": 1}\n${BROKEN}\n{"sum": 3}\n`);
  await user.follow("New connector");
  await user.see("PostgreSQL");
  await user.look("connector-gallery");
  await user.follow("Read the lines of one file");
  await user.see("Still needed: name, topic");
  assert.equal(await user.main.locator('[aria-invalid="true"]').count(), 0);
  await user.main.getByText("More settings").click();
  await user.main.getByText("Common", { exact: true }).click();
  await user.fill("name", "entries");
  await user.fill("file", file);
  await user.fill("tasks.max", "many");
  await user.see(/Invalid value many/, user.main.locator(".field"));
  await user.look("connector-form");
  await user.fill("tasks.max", "1");
  await user.fill("topic", "entries");
  await user.see("Connect finds no problem");
  await user.press("Create");
  await user.row("0", "Running").waitFor();
}

async function createSink(user, file) {
  const config = {
    "connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector",
    "tasks.max": 1,
    topics: "entries",
    file,
    "value.converter": "org.apache.kafka.connect.json.JsonConverter",
    "value.converter.schemas.enable": false,
    "errors.log.include.messages": true,
    comment: `\${env:ABSENT}`,
    "consumer.override.security.protocol": "PLAINTEXT",
    "consumer.override.ssl.key.password": SECRET,
  };
  await user.open("Connectors");
  await user.follow("New connector");
  await user.follow("Paste JSON");
  await user.fill("The connector as JSON", '{"config": {"topics": ["a"]}}');
  await user.see("The value of topics must be a text");
  await user.fill("The connector as JSON", `\uFEFF${JSON.stringify({ name: SINK, config })}`);
  await user.see(WARNING);
  await user.press("Create");
  await user.see("Task 0 has failed");
}

/** The worker's own converters would write these values in another form. */
async function createSinkInForm(user, cluster) {
  await cluster.createTopic("receipts", "--partitions 1");
  await cluster.produce("receipts", [["r-1", '{"sum": 5}']]);
  await user.open("Connectors");
  await user.follow("New connector");
  await user.fill("Search systems and classes", "files");
  await user.follow("Archive topics in a directory");
  await user.fill("name", "archive");
  await user.fill("topics", "receipts");
  await user.fill("store.url", `file://${join(cluster.folder, "archive")}`);
  await user.see("Keys: text. Values: JSON.");
  await user.see("Connect finds no problem");
  await user.look("connector-converters");
  await user.press("Create");
  await user.row("0", "Running").waitFor();
  await user.tab("Config");
  await user.row("value.converter.schemas.enable", "false").waitFor();
}

async function testConnection(user) {
  const refusing = createServer((socket) => socket.destroy());
  await once(refusing.listen(0, "127.0.0.1").unref(), "listening");
  await user.go("/connectors?new=true&plugin=io.debezium.connector.postgresql.PostgresConnector");
  await user.fill("database.port", String(refusing.address().port));
  const values = {
    "database.hostname": "127.0.0.1",
    "database.user": "u",
    "database.dbname": "d",
    "topic.prefix": "p",
  };
  for (const [key, value] of Object.entries({ name: "shop", ...values })) await user.fill(key, value);
  await user.fill("database.password", SECRET);
  await user.press("JSON");
  const json = await user.page.getByLabel("The connector as JSON").inputValue();
  assert.equal(JSON.parse(json).config["database.password"], "[hidden]");
  await user.fill("The connector as JSON", `${json} `);
  await user.press("Form");
  assert.equal(await user.page.getByLabel("database.password", { exact: true }).inputValue(), SECRET);
  await user.see(/Connect finds \d+ problem/);
  await Promise.all([once(refusing, "connection"), user.press("Test the connection")]);
  await user.look("connector-test");

  let status = 401;
  let requests = 0;
  const server = createHttpServer((_, response) => {
    requests += 1;
    response.writeHead(status).end();
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  await user.go("/connectors?new=true&plugin=io.confluent.connect.http.HttpSinkConnector");
  await user.fill("name", "hook");
  await user.fill("topics", "receipts");
  await user.fill("http.api.url", `http://127.0.0.1:${server.address().port}/receipts`);
  await user.see("Keys: text. Values: JSON.");
  await user.see("The connection is not tested yet.");
  assert.equal(requests, 0);
  await user.press("Test the connection");
  await user.see(/with 401. Check the credentials/);
  await user.look("connector-test-failed");
  status = 200;
  await user.press("Test the connection");
  await user.see("The connection works");
}

async function mend(user) {
  await user.tab("Config");
  await user.row("consumer.override.ssl.key.password", "[hidden]").waitFor();
  assert.doesNotMatch(await user.page.content(), new RegExp(SECRET));
  await user.look("connector-config");
  await user.press("Edit");
  await user.choose("errors.tolerance", "all");
  await user.see(WARNING);
  await user.press("JSON");
  const { config } = JSON.parse(await user.page.getByLabel("The connector as JSON").inputValue());
  const letters = {
    "errors.deadletterqueue.topic.name": "dlq.ledger",
    "errors.deadletterqueue.context.headers.enable": true,
  };
  await user.fill("The connector as JSON", JSON.stringify({ ...config, ...letters }));
  await user.press("Save");
  await user.row("errors.tolerance", "all").waitFor();
}

/** Someone else changes two keys while the form is open, and the user changes one of them. */
async function saveAfterOthers(user, connect) {
  await user.go("/connectors/entries/config?edit=true");
  await user.press("JSON");
  const json = await user.page.getByLabel("The connector as JSON").inputValue();
  await user.fill("The connector as JSON", JSON.stringify({ ...JSON.parse(json).config, "batch.size": "30" }));
  const body = JSON.stringify({ "batch.size": "20", comment: "theirs" });
  const headers = { "Content-Type": "application/json" };
  assert.ok((await fetch(`${connect}/connectors/entries/config`, { method: "PATCH", headers, body })).ok);
  await user.press("Save");
  await user.see("Someone else has changed this meanwhile: batch.size=20.");
  await user.press("Save");
  await user.row("batch.size", "30").waitFor();
  await user.row("comment", "theirs").waitFor();
}

async function stopAndReset(user, asked) {
  const state = (text) => user.see(text, user.main.locator(".page-head .badge"));
  await user.press("Pause");
  await state("Paused");
  await user.press("Resume");
  await state("Running");
  await user.press("Actions");
  await user.press("Stop");
  await state("Stopped");
  await user.tab("Offsets");
  await user.press("Edit", user.row('{"kafka_offset":3}'));
  await user.fill("Offset", '{"kafka_offset": 2}');
  await user.submit("Save");
  await user.row('{"kafka_offset":2}').waitFor();
  await user.look("connector-offsets");
  await user.press("Reset offsets");
  await user.confirm(SINK, "Reset offsets");
  await user.see("The connector has stored no offsets");
  assert.deepEqual((await asked("/offsets")).offsets, []);
}

export default async function ({ cluster, visit }) {
  const topics = ["entries", "dlq.ledger"].map((name) => cluster.createTopic(name, "--partitions 1"));
  const [connect] = await Promise.all([cluster.connect(), ...topics]);
  const asked = async (path) => (await fetch(`${connect}/connectors/${encodeURIComponent(SINK)}${path}`)).json();
  const told = [];
  const alerts = await cluster.alertsFile("connector", told);
  const options = [
    "--bootstrap-server",
    cluster.bootstrap,
    "--connect-url",
    connect,
    "--alerts",
    alerts,
    "--history-dir=",
  ];
  const url = await cluster.console("connect", options);
  const user = await visit({ url });
  const file = join(cluster.folder, "ledger.txt");
  await user.go("/connectors");
  await user.see("There are no connectors yet");
  await createSource(user, cluster.folder);
  await createSink(user, file);
  await user.see(BROKEN, user.main.getByRole("region", { name: "Value" }));
  await user.see(RISK);
  await user.miss(WARNING);
  await user.look("connector-failed");
  await user.press("Open the record");
  await user.see(BROKEN, user.dialog);
  await user.submit("Close");
  assert.equal(await user.page.locator("#planted").count(), 0);
  await until("the alert", () => told.some((text) => /\[Firing\].*ledger.* has failed in 1 of 1 tasks/.test(text)));
  await user.press("Restart what has failed");
  await user.seeToast("The failed parts restart.");
  await user.open("Overview");
  await user.see("1 connector has failed");
  await user.miss("The cluster is healthy");
  await user.look("overview-connector");
  await user.open("Connectors");
  await user.row("Failed 1 warning", "Sink").waitFor();
  await user.look("connectors");
  assert.match(await user.download(() => user.follow("Export CSV")), /^entries,source,.*,RUNNING,1,0,/m);

  await user.follow(SINK);
  await user.press("Acknowledge");
  await user.see("1 acknowledged warning");
  await user.miss("1 warning");
  await user.look("connector-acknowledged");
  await mend(user);
  await until("the rest of the file", () => readFileSync(file, "utf8").includes("sum=3"));
  await until("the end of the alert", () => told.some((text) => text.includes("[Resolved]")));
  await user.figure("Errors", "1");
  await user.figure("Lag", "0");
  await user.tab("Dead letter queue");
  await user.see(BROKEN, user.page.getByRole("table"));
  await user.seeWhole(/JSON|Json/, user.main.locator(".reason"));
  await user.look("connector-dead-letters");
  await stopAndReset(user, asked);
  await createSinkInForm(user, cluster);
  await testConnection(user);
  await saveAfterOthers(user, connect);
  await user.open("Connectors");
  await user.follow(SINK);

  user.expectStatus(404);
  await user.press("Actions");
  await user.press("Delete connector");
  await user.confirm(SINK, "Delete connector");
  await user.row("entries", "Running").waitFor();
  assert.equal((await asked("")).error_code, 404);
}
