// Another node mirrors a topic of the cluster, and the topic is deleted in the source.

import { stop } from "../processes.js";

export default async function ({ cluster, visit }) {
  await cluster.createTopic("mirrored", "--partitions 2");
  await cluster.produce("mirrored", [["key", "value"]]);
  const node = await cluster.otherNode("mirror-node");
  const user = await visit({ url: node.url });
  await user.go("/mirrors");
  await user.see("No topic is mirrored");

  const source = `--source ${cluster.bootstrap} --topics mirrored`;
  await node.command(`mirror create old ${source} --config acls.include= --config groups.include=`);
  await user.go("/mirrors");
  await user.see(`old copies ${cluster.bootstrap}`);
  await user.see("Mirroring");
  await user.look("mirrors");

  await cluster.tool("kafka-topics --delete --topic mirrored");
  await user.see("the source has no topic mirrored");
  await user.look("mirror-fails");
  await user.page.goto("about:blank");
  await stop(node.process);
}
