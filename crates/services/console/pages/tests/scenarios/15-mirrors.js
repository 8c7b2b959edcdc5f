// Another node mirrors a topic of the cluster. The copy loses records, its source is deleted, and it is failed over.

import { stop, until } from "../processes.js";

async function checkMarks(user) {
  await user.open("Topics");
  await user.see("Mirror copy");
  await user.look("topics-copy");
  await user.follow("mirrored");
  await user.see("The mirror old copies this topic");
  await user.press("Actions");
  await user.see("Clone");
  for (const refused of [/^Produce$/, /^Add partitions/, /^Empty/]) await user.miss(refused);
  await user.look("topic-copy");
}

/** The copy's own retention deletes the record, and then no longer explains its absence. */
async function loseRecords(node) {
  const retain = (ms) => node.command(`kafka-configs --alter --topic mirrored --add-config retention.ms=${ms}`);
  await retain(1);
  await until("an empty copy", async () =>
    /:1$/m.test(await node.command("kafka-get-offsets --topic mirrored --time -2")),
  );
  await retain(-1);
}

export default async function ({ cluster, visit }) {
  await cluster.createTopic("mirrored", "--partitions 2");
  await cluster.produce("mirrored", [["key", "value"]]);
  const node = await cluster.otherNode("mirror-node", {
    "log.retention.check.interval.ms": 200,
    "log.initial.task.delay.ms": 0,
  });
  const user = await visit({ url: node.url });
  await user.go("/mirrors");
  await user.see("No topic is mirrored");

  const source = `--source ${cluster.bootstrap} --topics mirrored`;
  const own = "--config topic.properties.exclude=retention.ms --config refresh.interval.ms=500";
  await node.command(`mirror create old ${source} ${own} --config acls.include= --config groups.include=`);
  await user.go("/mirrors");
  await user.see(`old copies ${cluster.bootstrap}`);
  await user.see("Mirroring");
  await user.look("mirrors");
  await checkMarks(user);

  await loseRecords(node);
  await user.go("/mirrors");
  await user.see("Incomplete");
  await user.see("lacks the offsets 0 to 0", user.row("mirrored"));
  await user.look("mirror-defect");

  await cluster.tool("kafka-topics --delete --topic mirrored");
  await user.see("the source has no topic mirrored");
  await user.look("mirror-fails");

  await node.command("mirror failover old --all-topics");
  await user.go("/topics/mirrored");
  await user.tab("Produce");
  await user.miss("Mirror copy");
  await user.page.goto("about:blank");
  await stop(node.process);
}
