// The brokers, their disks, settings and versions, reached with the keyboard alone.

import { once } from "node:events";
import { connect } from "node:net";
import { until } from "../processes.js";

/** Sends ListOffsets v0 without topics, as the client `<b>old`. */
async function sendOldRequest(address) {
  const [host, port] = address.split(":");
  const socket = connect(Number(port), host);
  socket.write(Buffer.from("00000018000200000000000100063c623e6f6c64ffffffff00000000", "hex"));
  await once(socket, "data");
  socket.destroy();
}

export default async function ({ cluster, visit }) {
  // Kafka closes the connection of such a client.
  if (!cluster.isKafka) await sendOldRequest(cluster.nodes[1].open);
  const user = await visit();
  const { keyboard } = user.page;
  await user.go("/");
  await user.figure("Brokers online", "3 / 3");
  await keyboard.press("/");
  await keyboard.type("brokers");
  await user.dialog.getByRole("option", { name: "Brokers" }).first().waitFor();
  await user.look("search");
  await keyboard.press("Enter");
  await user.row("Broker 2", cluster.nodes[1].open).waitFor();
  await user.row("Follower").waitFor();
  if (!cluster.isKafka) await user.row("<b>old", "ListOffsets v0").waitFor();
  await user.look("brokers");

  const link = user.main.getByRole("link", { name: "Broker 2" });
  await until("the focus to reach the link", async () => {
    await keyboard.press("Tab");
    return link.evaluate((element) => element === document.activeElement);
  });
  await keyboard.press("Enter");
  await user.see("node-2");
  await user.look("broker");
  await user.tab("Settings");
  await user.fill("Search", "node.id");
  await user.row("node.id", "2", "Broker's file").waitFor();
  await user.tab("Versions");
  await user.row("metadata.version").waitFor();
  await user.row("Produce").waitFor();
  await user.page.goBack();
  await user.row("node.id").waitFor();
}
