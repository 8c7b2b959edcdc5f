// A topic's replicas leave a broker: the plan, its cost, and the result.

import assert from "node:assert/strict";
import { until } from "../processes.js";

export default async function ({ cluster, visit }) {
  await cluster.createTopic("archive", "--replica-assignment 1,1");
  await cluster.tool("kafka-producer-perf-test --topic archive --num-records 200 --record-size 1000 --throughput -1");
  const user = await visit();
  await user.go("/reassignment");
  assert.equal(await user.page.locator(".sidebar [aria-current]").innerText(), "Balancing");
  await user.tab("Balancer");
  await user.tab("Reassignment");
  await user.see("No partition is moving.");
  await user.fill("Topics", "archive");
  await user.main.getByLabel("Broker 1").uncheck();
  await user.press("Show the plan");
  await user.figure("Partitions that change", "2");
  await user.main.getByRole("heading", { name: "Plan", exact: true }).scrollIntoViewIfNeeded();
  await user.look("reassignment");
  const plan = JSON.parse(await user.download(() => user.follow("Download for kafka-reassign-partitions")));
  assert.deepEqual(plan.partitions.flatMap((move) => move.replicas).sort(), [2, 3]);

  await user.press("Start moving");
  await user.seeToast("Partitions started: 2");
  const replicas = async () =>
    (await cluster.tool("kafka-topics --describe --topic archive")).match(/\tReplicas: [\d,]+/g);
  await until("the moves", async () => (await replicas()).sort().join("") === "\tReplicas: 2\tReplicas: 3");
  await user.see("No partition is moving.");
  await cluster.tool("kafka-topics --delete --topic archive");
}
