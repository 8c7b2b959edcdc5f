// Two workers take records over REST. The page shows what each holds, and resends what they have given up.

import assert from "node:assert/strict";
import { until } from "../processes.js";

const GROUP = "packers <b>/%";

async function post(url, body) {
  const response = await fetch(url, { method: "POST", body: JSON.stringify(body) });
  const text = await response.text();
  assert.ok(response.ok, `${url}: ${text}`);
  return text && JSON.parse(text);
}

async function startWorker(cluster) {
  const { base_uri } = await post(`${cluster.url}/queues/${encodeURIComponent(GROUP)}`, {
    topics: ["parcels-to-pack"],
  });
  const worker = { tell: (verb, records) => post(`${base_uri}/${verb}`, { records }) };
  worker.take = async (count) => {
    const records = [];
    await until(`${count} records`, async () => {
      records.push(...(await post(`${base_uri}/take`, { max_records: count - records.length })).records);
      return records.length === count;
    });
    return records;
  };
  worker.stop = () => fetch(base_uri, { method: "DELETE" });
  return worker;
}

async function prepare(cluster) {
  const configs = ["share.auto.offset.reset=earliest", "share.record.lock.duration.ms=3600000"];
  await cluster.createTopic("parcels-to-pack", "--partitions 1");
  if (!cluster.isKafka) {
    await cluster.tool("kafka-features upgrade --feature share.version=2");
    await cluster.createTopic("dlq.parcels", "--partitions 1 --config errors.deadletterqueue.group.enable=true");
    configs.push("errors.deadletterqueue.topic.name=dlq.parcels");
  }
  await cluster.tool(`kafka-configs --alter --add-config ${configs.join(",")}`, { more: ["--group", GROUP] });
  // The leader must know where the group starts before the first fetch. A broker that knows a later topic does.
  await cluster.createTopic("parcels-packed", "--partitions 1");
  await cluster.produce(
    "parcels-to-pack",
    Array.from({ length: 9 }, (_, number) => [number, `parcel ${number}`]),
  );
}

async function resendLetters(user, cluster, worker) {
  const list = `${cluster.url}/api/clusters/Barnabas/queues/${encodeURIComponent(GROUP)}/dead-letters`;
  const letters = (query, count) =>
    until(`${count} dead letters`, async () => (await (await fetch(list + query)).json()).total === count);
  await letters("", 3);
  await user.figure("Dead letters", "3");
  await user.open("Overview");
  await user.figure("Dead letters", "3");
  await user.look("overview-dead-letters");
  await user.main.getByRole("link", { name: /^Dead letters/ }).click();
  await user.follow("3", user.row(GROUP));
  const letter = (offset, state) => user.row("parcels-to-pack", offset, state);
  await user.press("Open", letter("4", "Not resent"));
  await user.see("parcel 4", user.dialog);
  await user.press("Resend", user.dialog);
  await user.seeToast("1 record is resent.");
  await user.submit("Close");
  // The markers of a transaction arrive after its commit, and the list does not refresh by itself.
  await letters("?unsent=true", 2);
  await user.press("Read again");
  await letter("4", "Resent").waitFor();
  await user.figure("Dead letters", "2");
  await user.seeWhole("Offset rejected by client.");
  await user.look("queue-dead-letters");
  assert.match(await user.download(() => user.follow("Export CSV")), /,parcels-to-pack,0,4,1,.*,resent,/);
  await user.press("Resend all");
  await user.see("2 records", user.dialog);
  await user.submit("Resend");
  await user.seeToast("2 records are resent.");
  await user.figure("Dead letters", "0");
  const again = (await worker.take(3)).map((record) => record.value.data);
  assert.deepEqual(again.sort(), ["parcel 0", "parcel 3", "parcel 4"]);
}

async function nameSlowKey(user, cluster, worker) {
  const order = "kafka-configs --alter --add-config barnabas.share.key.order.enable=true";
  await cluster.tool(order, { more: ["--group", GROUP] });
  await cluster.produce("parcels-to-pack", [
    ["customer-7", "first"],
    ["customer-7", "second"],
    ["customer-7", "third"],
  ]);
  await worker.take(1);
  await user.see("2 records wait behind one key");
  await user.see("customer-7");
  await user.look("queue-slow-key");
}

export default async function ({ cluster, visit }) {
  await prepare(cluster);
  const [first, second] = [await startWorker(cluster), await startWorker(cluster)];
  const held = await first.take(5);
  await first.tell("release", held.slice(0, 2));
  const again = await second.take(2);
  assert.deepEqual(
    again.map((record) => record.delivery_count),
    [2, 2],
  );
  const user = await visit();
  await user.go("/queues");
  await user.row(GROUP, "2", "9").waitFor();
  await user.look("queues");
  await user.follow(GROUP);
  await user.figure("Consumers", "2");
  if (!cluster.isKafka) {
    await user.figure("In flight", "5");
    await user.figure("Redelivered", "2");
    await user.row("barnabas-console", "3", "0").waitFor();
    await user.row("barnabas-console", "2").waitFor();
  }
  await user.look("queue");

  await first.tell("acknowledge", [held[2], ...(await first.take(4))]);
  await first.tell("reject", held.slice(3));
  await second.tell("reject", [again[0]]);
  await second.tell("acknowledge", [again[1]]);
  await user.tab("Partitions");
  // Apache Kafka stores its start offset with the next write, so it can stay behind although the lag is 0.
  await user.row("parcels-to-pack", ...(cluster.isKafka ? [] : ["9"])).waitFor();
  await user.figure("Lag", "0");
  if (!cluster.isKafka) await resendLetters(user, cluster, first);
  await user.follow("Offsets and members");
  await user.follow("Open the queue");
  await user.figure("Consumers", "2");
  if (!cluster.isKafka) await nameSlowKey(user, cluster, first);
  await Promise.all([first.stop(), second.stop()]);
}
