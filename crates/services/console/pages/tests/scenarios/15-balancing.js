// The jobs of the balancer: dry runs and refusals, a new replication factor, the command for a new broker, and maintenance.

import assert from "node:assert/strict";
import { until } from "../processes.js";

export const isAlone = true;

export default async function ({ cluster, visit }) {
  const user = await visit();
  await user.go("/balancing");
  if (cluster.isKafka) {
    await user.press("Remove a broker");
    await user.see("Make a plan without that broker", user.dialog);
    await user.press("Close");
    await user.follow("Balance now");
    return user.see("New plan");
  }
  await cluster.createTopic("freight", "--replica-assignment 1,1,1");
  await user.row("freight").getByRole("button", { name: "Unpin" }).click();
  await user.miss("freight");
  await user.press("Balance now");
  await user.see("Even replicas", user.dialog);
  await user.look("balancing-dry-run");
  await user.press("Cancel");

  await user.press("Change the replication factor");
  await user.fill("Topic", "freight");
  await user.fill("Replication factor", "4");
  await user.see("The replication factor must be from 1 to 3");
  assert.ok(await user.dialog.getByRole("button", { name: "Start" }).isDisabled());
  await user.fill("Replication factor", "3");
  await user.see("Replication factor 3");
  await user.submit("Start");
  const describe = () => cluster.tool("kafka-topics --describe --topic freight");
  await until("three replicas", async () => (await describe()).match(/Isr: \d,\d,\d/g)?.length === 3);
  await user.see("No partition is moving");

  await user.press("Add a broker");
  await user.fill("Rack", "hall 2");
  await user.see(`barnabas broker add --id 4 --rack 'hall 2' --bootstrap-server ${cluster.nodes[0].open}`);
  await user.press("Close");
  await user.press("Remove a broker");
  await user.dialog.getByLabel("Broker 3").check();
  await user.see("too few brokers are available");
  await user.press("Cancel");

  await user.open("Brokers");
  await user.row("Broker 1").getByRole("button", { name: "Actions" }).click();
  await user.press("Start maintenance");
  await user.submit("Start");
  // Topics of other scenarios may have their only replica there.
  await user.see(/Broker 1 is (not )?safe to stop/);
  await until("other leaders", async () => !/Leader: 1/.test(await describe()));
  await user.look("balancing");
  await user.open("Overview");
  await user.see("Broker 1 is in maintenance");

  const chinese = await visit({ locale: "zh-CN" });
  await chinese.go("/balancing");
  await chinese.see("维护中");
  await chinese.look("balancing-chinese");
  await chinese.press("结束维护");
  await chinese.miss("维护中");
  await user.miss("in maintenance");
  await cluster.tool("kafka-topics --delete --topic freight");
  await seeTroubles(user);
}

/** The other scenarios need these nodes healthy, so the browser gets the troubles added to the real status. */
async function seeTroubles(user) {
  await user.page.route("**/api/**/balancer", async (route) => {
    const json = await (await route.fetch()).json();
    json.brokers[1].failed_directories = ["/disk2"];
    json.jobs = [{ kind: "balance" }];
    const counts = { moves_done: 0, moves_left: 1, bytes_done: 0, bytes_left: 1024, seconds_left: 1 };
    json.progress = { ...counts, bytes_per_second: 1024, bytes_per_second_max: 4096 };
    await route.fulfill({ json });
  });
  await user.go("/balancing");
  await user.see("Failed disk", user.row("Broker 2"));
  await user.see(/lowered from 4(\.0)? KiB/);
  await user.page.unrouteAll({ behavior: "wait" });
}
