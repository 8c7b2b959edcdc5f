// The charts show samples, and the test button of a receiver reaches its webhook.

import assert from "node:assert/strict";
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

  await user.open("Alerts");
  const before = cluster.alerts.length;
  await user.press("Send a test");
  await user.seeToast("The test has reached ops.");
  assert.ok(cluster.alerts.length > before);
  await user.look("alerts");
}
