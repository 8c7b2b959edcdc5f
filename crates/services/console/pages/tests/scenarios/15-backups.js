// A node of its own makes encrypted backups, and its store fails and recovers.

import assert from "node:assert/strict";
import { mkdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { stop } from "../processes.js";

const KEY = Buffer.alloc(32, "key").toString("base64");

export default async function ({ cluster, visit }) {
  const newcomer = await visit();
  await newcomer.go("/backups");
  await newcomer.see("No broker reports backups");
  await newcomer.see("barnabas.backup.url=");
  await newcomer.look("backups-off");
  if (cluster.isKafka) return;

  const bucket = join(cluster.folder, "backups");
  mkdirSync(bucket);
  const node = await cluster.otherNode("backup-node", {
    "barnabas.backup.url": `file://${bucket}`,
    "barnabas.backup.interval.ms": 2000,
    "barnabas.backup.retention.ms": 3_600_000,
    "barnabas.backup.encryption.key": KEY,
  });
  const user = await visit({ url: node.url });
  const response = user.page.waitForResponse(/\/api\/.*\/backups/);
  await user.go("/backups");
  assert.ok(!(await (await response).text()).includes(KEY));
  await user.row("Complete").waitFor();
  await user.figure("Encryption", "On");
  await user.see(`--from file://${bucket}`);
  await user.look("backups");

  renameSync(bucket, `${bucket}-away`);
  await user.see("Backups fail on broker 1");
  await user.look("backups-fail");
  renameSync(`${bucket}-away`, bucket);
  await user.miss("Backups fail");
  await user.page.goto("about:blank");
  await stop(node.process);
}
