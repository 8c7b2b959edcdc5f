// A broker dies while three people look at the cluster. Their pages tell it without a reload, and tell when it is back.

import { until } from "../processes.js";

export const isAlone = true;

export default async function ({ cluster, visit }) {
  await cluster.createTopic("sturdy", "--partitions 3");
  await cluster.createTopic("fragile", "--replica-assignment 3");
  const [overview, partitions, alerts] = [await visit(), await visit(), await visit()];
  await overview.go("/");
  await overview.figure("Brokers online", "3 / 3");
  await partitions.go("/topics/sturdy/partitions");
  await partitions.row("2").waitFor();
  await alerts.go("/alerts");
  await alerts.see("No alert is firing");
  for (const user of [overview, partitions, alerts]) user.expectStatus(500, 502, 503, 504);

  await cluster.killNode(3);
  await overview.see("Broker 3 is offline");
  await overview.see("Voter 3 is missing from the quorum");
  await overview.see("1 partition has no leader");
  await overview.main.getByRole("link", { name: "fragile" }).first().waitFor();
  await overview.figure("Brokers online", "2 / 3");
  await overview.look("overview-dead-broker");
  await partitions.see("3 under-replicated");
  await partitions.see(/^3 · /);
  await partitions.look("topic-dead-broker");
  await alerts.row("Firing", "down").waitFor();
  await alerts.look("alerts-firing");
  await alerts.open("Events");
  if (cluster.isKafka) await alerts.see(/are missing: it is Apache Kafka/);
  else
    await alerts
      .row("Broker fenced", /^broker 3 is fenced/)
      .first()
      .waitFor();
  await alerts.look("events");

  cluster.startNode(3);
  await overview.figure("Brokers online", "3 / 3");
  await overview.miss(/Broker 3 is offline|Voter 3|no leader|under-replicated/);
  await partitions.miss("under-replicated");
  await overview.open("Brokers");
  await overview.press("Balance leaders");
  await overview.submit("Balance leaders");
  await until("broker 3 to lead again", async () =>
    /Leader: 3/.test(await cluster.tool("kafka-topics --describe --topic sturdy")),
  );
}
