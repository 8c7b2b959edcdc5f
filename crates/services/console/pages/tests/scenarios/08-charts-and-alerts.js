// The charts show samples, and the test button of a receiver reaches its webhook.

import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { until } from "../processes.js";

export default async function ({ cluster, visit }) {
  const user = await visit();
  await user.go("/charts");
  const brokers = user.main.getByRole("figure").filter({ hasText: "Online brokers" });
  await brokers.getByRole("listitem").getByText("3", { exact: true }).waitFor();
  // A chart that moves while the page loads leaves the pointer behind.
  await until("the time under the pointer", async () => {
    await brokers.getByRole("img").hover();
    return /\d{4}-\d\d-\d\d \d\d:\d\d/.test(await brokers.innerText());
  });
  await user.look("charts");
  await user.press("7 days");
  await user.page.waitForURL(/range=7d/);

  await user.go("/brokers/2/charts");
  const chart = (title) => user.main.getByRole("figure").filter({ hasText: title });
  await chart("Disk use").getByRole("listitem").getByText(/\d%/).waitFor();
  if (!cluster.isKafka)
    await chart("Memory")
      .getByRole("listitem")
      .getByText(/\d [MG]iB/)
      .waitFor();
  await user.look("broker-charts");

  await user.open("Alerts");
  const before = cluster.alerts.length;
  await user.press("Send a test");
  await user.seeToast("The test has reached ops.");
  assert.ok(cluster.alerts.length > before);
  await user.look("alerts");

  const file = await cluster.alertsFile("silent", []);
  appendFileSync(file, "rule.down.topics=none\n");
  const options = ["--bootstrap-server", cluster.bootstrap, "--alerts", file, "--history-dir="];
  const editor = await visit({ url: await cluster.console("changed-alerts", options) });
  appendFileSync(file, "rule.later.type=lag\n");
  await editor.go("/alerts");
  await editor.see(/rule\.later\.records/, editor.main.getByRole("alert"));
  await editor.look("alerts-refused");
  appendFileSync(file, "rule.later.records=999999999\n");
  await editor.row("later").waitFor();
  await editor.miss("cannot be used");
}
