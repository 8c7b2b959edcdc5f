// A group lags. The pages lead from the overview to the reason, and its offsets are reset after a preview.

import assert from "node:assert/strict";
import { stop } from "../processes.js";

export default async function ({ cluster, visit }) {
  await cluster.createTopic("payments", "--partitions 3");
  // The group has no offset in the other two partitions.
  await cluster.addIdleGroup("billing", "payments:0");
  await cluster.tool("kafka-producer-perf-test --topic payments --num-records 1200 --record-size 100 --throughput -1");
  const lag = async () => {
    const lines = (await cluster.tool("kafka-consumer-groups --describe --group billing")).split("\n");
    return lines
      .filter((line) => line.includes("payments"))
      .reduce((sum, line) => sum + Number(line.split(/ +/)[5]), 0);
  };
  const user = await visit();
  await user.go("/");
  await user.see(/groups? (is|are) lagging/);
  await user.row("billing", "Lagging", "1,200").waitFor();
  await user.look("overview");
  await user.open("Topics");
  await user.row("payments", "1,200").waitFor();
  await user.look("topics");
  await user.follow("payments");
  await user.tab("Groups");
  await user.row("billing", "1,200").waitFor();
  await user.open("Groups");
  await user.choose("Status", "Lagging");
  await user.page.waitForURL(/status=lagging/);
  await user.look("groups");
  await user.follow("billing");
  await user.see("No consumer is running");
  await user.figure("Lag", "1,200");
  await user.look("group");

  await user.press("Reset offsets");
  await user.choose("Move to", "The end");
  await user.press("Preview");
  await user.see("The group will skip 1,200 records, and read 0 records again.");
  await user.look("group-reset");
  assert.doesNotMatch(
    await cluster.tool("kafka-consumer-groups --describe --group billing"),
    /payments +1 /,
    "a preview changes nothing",
  );
  await user.submit("Reset offsets");
  await user.figure("Lag", "0");
  assert.equal(await lag(), 0);

  await user.press("Reset offsets");
  await user.choose("Move to", "A time");
  await user.choose("Topic", "payments");
  await user.fill("Partitions", "2-0");
  await user.press("Preview");
  await user.see('"2-0" is not a partition');
  await user.fill("Partitions", "0, 1-2");
  await user.press("Preview");
  await user.see("read 1,200 records again");
  await user.submit("Reset offsets");
  await user.figure("Lag", "1,200");

  const properties = ["client.id=till-7", "auto.commit.interval.ms=100"].flatMap((it) => ["--command-property", it]);
  const consumer = cluster.startTool("kafka-console-consumer --topic payments --group billing", properties);
  await user.tab("Members");
  await user.row("till-7", "payments 0–2", "0").waitFor();
  await user.miss("No consumer is running");
  await user.look("group-members");
  await user.press("Reset offsets");
  await user.press("Preview");
  await user.see("Stop the group's 1 consumer first");
  await user.page.keyboard.press("Escape");
  await stop(consumer, "SIGTERM");
  await user.figure("Members", "0");

  user.expectStatus(404);
  await user.press("Actions");
  await user.press("Delete group");
  await user.confirm("billing", "Delete group");
  await user.seeToast("The group billing is deleted");
  assert.doesNotMatch(await cluster.tool("kafka-consumer-groups --list"), /billing/);
}
