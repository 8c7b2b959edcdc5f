// A newcomer finds an empty cluster, makes a topic, types a message, and sees it arrive, by following what the pages offer.

import assert from "node:assert/strict";

export const isAlone = true;

export default async function ({ cluster, visit }) {
  const user = await visit();
  await user.page.goto("/");
  // The disk of the machine that runs this test may be almost full.
  await user.see(/The cluster is healthy|A disk of broker 1 is/);
  await user.see("Start with a topic");
  await user.see(cluster.nodes[0].open);
  await user.look("overview-empty");

  user.expectStatus(400);
  await user.press("Create topic");
  await user.fill("Name", "my greetings");
  await user.press("Create");
  await user.dialog.getByRole("alert").waitFor();
  await user.fill("Name", "greetings");
  await user.fill("Partitions", "2");
  await user.choose("Keep records", "1 day");
  await user.look("topic-create");
  await user.submit("Create");
  await user.figure("Retention", "1 day");
  await user.see("This topic has no messages");
  await user.look("topic-empty");

  await user.follow("Send a message");
  await user.see("Waiting for messages");
  await user.fill("Value", "Hello, world");
  await user.press("Send");
  await user.row("Hello, world").waitFor();
  await user.look("topic-produce");
  await cluster.produce("greetings", [["tool", "Hello from a terminal"]]);
  await user.row("tool", "Hello from a terminal").waitFor();
  const read = await cluster.tool("kafka-console-consumer --topic greetings --from-beginning --max-messages 2");
  assert.deepEqual(read.trim().split("\n").sort(), ["Hello from a terminal", "Hello, world"]);
}
