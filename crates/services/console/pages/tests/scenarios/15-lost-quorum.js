// Two of three nodes die. No controller is left to fence them, so the cluster still calls them online.

import assert from "node:assert/strict";
import { run, until } from "../processes.js";

export const isAlone = true;

export default async function ({ cluster, visit }) {
  await cluster.createTopic("tickets", "--partitions 3");
  await cluster.produce("tickets", [["k", "v"]]);
  // Each partition of the offsets topic gets one of these groups.
  for (const group of ["desk-a", "desk-b", "desk-c"]) await cluster.addIdleGroup(group, "tickets");
  const user = await visit();
  user.expectStatus(500, 502, 503, 504);
  await user.go("/groups?search=desk");
  await user.row("desk-c", "1").waitFor();

  await Promise.all([cluster.killNode(2), cluster.killNode(3)]);
  await user.see("Some groups may be missing");
  await user.look("groups-lost-quorum");
  await user.open("Overview");
  await user.figure("Brokers online", "1 / 3");
  await user.figure("Total lag", "Unknown");
  await user.see("The cluster has no controller");
  await user.open("Brokers");
  await user.row("Broker 3", "Not responding").waitFor();
  const command = (line) =>
    run([process.env.BARNABAS_BINARY, ...line.split(" "), "--bootstrap-server", cluster.nodes[0].open]);
  await Promise.all([
    command("broker list").then((table) => assert.match(table, /^3 .* not responding /m)),
    assert.rejects(command("groups list --json"), { code: 1, stderr: /Some groups may be missing/, stdout: /^\[/ }),
  ]);

  for (const id of [2, 3]) cluster.startNode(id);
  await until("a healthy cluster", () => command("cluster status"));
  await user.miss("Not responding");
  await cluster.tool("kafka-leader-election --election-type preferred --all-topic-partitions");
}
