// A program that connects anew for each request, with a new id each time, is one row. Its id stays text.

import { once } from "node:events";
import { connect } from "node:net";

/** Sends Metadata v1 for one topic with an invalid name. */
async function askOnce(address, clientId) {
  const id = Buffer.from(clientId);
  const request = [Buffer.of(0, 3, 0, 1, 0, 0, 0, 1, 0, id.length), id, Buffer.of(0, 0, 0, 1, 0, 1), Buffer.from("!")];
  const frame = Buffer.concat(request);
  const [host, port] = address.split(":");
  const socket = connect(Number(port), host);
  socket.write(Buffer.concat([Buffer.of(0, 0, 0, frame.length), frame]));
  await once(socket, "data");
  socket.destroy();
}

export default async function ({ cluster, visit }) {
  const user = await visit();
  if (cluster.isKafka) {
    await user.go("/clients");
    return user.see("These brokers have not reported their clients");
  }
  for (let number = 0; number < 60; number++) await askOnce(cluster.nodes[number % 3].open, `<b>churn\t-${number}`);
  await user.go("/");
  await user.open("Clients");
  await user.press("Opened");
  const row = user.row("60").filter({ hasText: "<b>churn\\t-*" });
  await user.see("Metadata 100%", row);
  await user.see("INVALID_TOPIC_EXCEPTION 100%", row);
  await user.seeWhole("INVALID_TOPIC_EXCEPTION 100%");
  await user.look("clients");

  await user.fill("Search clients", "churn -59");
  await user.see("<b>churn\\t-59");
  await user.fill("Search clients", "");
  await user.choose("Add up", "By user");
  await user.miss("<b>churn");
  await user.see("User:ANONYMOUS");
}
