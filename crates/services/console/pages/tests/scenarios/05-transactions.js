// An open transaction and a hanging one are found and aborted.

import assert from "node:assert/strict";
import { stop, until } from "../processes.js";
import { produceHanging } from "../wire.js";

export default async function ({ cluster, visit }) {
  await cluster.createTopic("ledger", "--replica-assignment 2:1:3");
  const producer = cluster.startTool(
    "kafka-producer-perf-test --topic ledger --num-records 100000 --record-size 10 --throughput 10 --transactional-id nightly",
    ["--transaction-duration-ms", "600000", "--command-property", "transaction.timeout.ms=600000"],
  );
  await until("a record", async () => /ledger:0:[1-9]/.test(await cluster.tool("kafka-get-offsets --topic ledger")));
  await stop(producer);
  const user = await visit();
  await user.go("/transactions");
  await user.row("nightly", "Ongoing", "ledger 0").waitFor();
  await user.look("transactions");

  await user.tab("Hanging");
  await user.fill("Older than (minutes)", "0");
  await user.press("Find hanging transactions");
  await user.see("No transaction hangs");

  await user.tab("Open");
  await user.press("Abort", user.row("nightly"));
  await user.confirm("nightly", "Abort transaction");
  await user.see("No transaction is open");
  assert.doesNotMatch(await cluster.tool("kafka-transactions list"), /Ongoing/);
  await user.tab("All");
  await user.row("nightly").waitFor();

  assert.equal(await produceHanging(cluster.nodes[1].open, "ledger"), 0);
  await cluster.produce("ledger", [["key", "behind the transaction"]]);
  await user.tab("Hanging");
  await user.fill("Older than (minutes)", "0");
  await user.press("Find hanging transactions");
  await user.row("ledger", "777777").waitFor();
  await user.look("transactions-hanging");
  await user.press("Abort", user.row("ledger"));
  await user.submit("Abort transaction");
  await user.see("No transaction hangs");
  const committed = "kafka-console-consumer --topic ledger --partition 0 --offset earliest --max-messages 1";
  assert.equal(await cluster.tool(`${committed} --isolation-level read_committed`), "behind the transaction\n");
}
