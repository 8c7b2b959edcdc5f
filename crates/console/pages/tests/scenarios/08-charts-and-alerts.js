// The charts show samples, and the test button of a receiver reaches its webhook.

import assert from "node:assert/strict";

export default async function ({ cluster, visit }) {
  const user = await visit();
  await user.go("/charts");
  const brokers = user.main.getByRole("figure").filter({ hasText: "Online brokers" });
  await brokers.getByRole("listitem").getByText("3", { exact: true }).waitFor();
  await brokers.getByRole("img").hover();
  await user.see(/\d{4}-\d\d-\d\d \d\d:\d\d/, brokers);
  await user.look("charts");
  await user.press("7 days");
  await user.page.waitForURL(/range=7d/);

  await user.open("Alerts");
  const before = cluster.alerts.length;
  await user.press("Send a test");
  await user.see("The test has reached ops.");
  assert.ok(cluster.alerts.length > before);
  await user.look("alerts");
}
