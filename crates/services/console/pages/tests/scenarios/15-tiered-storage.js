// A tiered topic on a node of its own: its sizes, a search in remote records, and a store that fails and recovers.

import assert from "node:assert/strict";
import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { stop, until } from "../processes.js";

const RECORDS = 300;

async function startNode(cluster, bucket, alerts) {
  return cluster.otherNode("tiered-node", {
    "barnabas.remote.url": `file://${bucket}`,
    "barnabas.alerts.file": await cluster.alertsFile("tiered-storage", alerts),
    "log.retention.check.interval.ms": 200,
    "remote.log.manager.task.retry.backoff.max.ms": 500,
    "rlmm.config.remote.log.metadata.topic.num.partitions": 2,
  });
}

/** Records of 10 KB, which fill some segments of 1 MiB. */
function lines(word) {
  return Array.from({ length: RECORDS }, (_, id) => `${word}-${id}- ${"x".repeat(10_000)}\n`).join("");
}

export default async function ({ cluster, visit }) {
  if (cluster.isKafka) return;
  const bucket = join(cluster.folder, "bucket");
  mkdirSync(bucket);
  const alerts = [];
  const node = await startNode(cluster, bucket, alerts);
  const user = await visit({ url: node.url });
  await user.go("/topics");
  await user.press("Create topic");
  await user.fill("Name", "archive");
  await user.dialog.getByText("More settings").click();
  await user.choose("Tiered storage", "On, with 1 hr on local disks");
  await user.fill("One name=value on each line.", "segment.bytes=1048576\nlocal.retention.bytes=1");
  await user.look("topic-create-tiered");
  await user.submit("Create");
  await user.figure("Remote size", "0 B");
  await user.see("kept for 1 hr");

  await node.command("produce archive", lines("old"));
  await until("records that are only remote", async () => {
    const [topic] = JSON.parse(await node.command("tiered-storage status archive --json"));
    return topic.partitions[0].local_start_offset > 100;
  });
  await user.go("/topics/archive");
  await user.see(/[\d.]+ MiB/, user.main.locator(".stat").filter({ hasText: "Remote size" }));
  await user.fill("Search key, value, headers", "old-7-");
  await user.see(new RegExp(`Found 1 of ${RECORDS} read.*The search is complete`));
  await user.look("topic-tiered");

  renameSync(bucket, `${bucket}-away`);
  writeFileSync(bucket, "");
  await node.command("produce archive", lines("new"));
  await user.see("Uploads, deletions or remote reads of this topic fail");
  await user.look("topic-store-fails");
  await user.open("Topics");
  await user.main.getByRole("columnheader", { name: "Upload lag" }).waitFor();
  await user.see("Object store fails");
  await user.look("topics-tiered");
  await user.open("Overview");
  await user.see("Tiered storage fails for 1 replica");
  const alert = await until("the alert", () => alerts.find((text) => text.includes("of topic archive fails")));
  assert.ok(alert.includes(bucket), alert);

  rmSync(bucket);
  renameSync(`${bucket}-away`, bucket);
  await user.miss("Tiered storage fails");
  await user.go("/topics/archive");
  await user.figure("Upload lag", "0 B");
  await user.page.goto("about:blank");
  await stop(node.process);
}
