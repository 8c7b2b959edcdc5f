// Two instances of the word count run on each group protocol. The pages show their topology, tasks, lag and state.

import assert from "node:assert/strict";
import { stop } from "../processes.js";

const MARKUP = '<img id="planted" src="x" onerror="alert(1)">';
const INPUT = "streams-plaintext-input";
const STORE = "KSTREAM-AGGREGATE-STATE-STORE-0000000003";

function startInstance(cluster, protocol, name) {
  const file = cluster.file(`${protocol}-${name.length}.properties`, {
    "application.id": `words-${protocol}`,
    "group.protocol": protocol,
    "client.id": name,
    "commit.interval.ms": 100,
    "heartbeat.interval.ms": 200,
    ...(protocol === "classic" ? { "num.standby.replicas": 1 } : {}),
  });
  return cluster.startStreamsDemo(file);
}

/** A cluster refuses such names of topics and stores, so the browser gets them in place of the real ones. */
async function seeMarkupAsText(user) {
  await user.page.route("**/api/**/streams/words-streams", async (route) => {
    const json = await (await route.fetch()).text();
    const markup = JSON.stringify(MARKUP).slice(1, -1);
    await route.fulfill({ body: json.replaceAll(STORE, markup).replaceAll(INPUT, "<b id=planted>") });
  });
  await user.go("/streams/words-streams");
  await user.see("<b id=planted>", user.main.getByRole("figure"));
  await user.see('<img id="planted"', user.main.getByRole("figure"));
  assert.equal(await user.page.locator("#planted").count(), 0);
  await user.page.unrouteAll({ behavior: "wait" });
}

export default async function ({ cluster, visit }) {
  await Promise.all([INPUT, "streams-wordcount-output"].map((topic) => cluster.createTopic(topic, "--partitions 2")));
  const instances = ["streams", "classic"].flatMap((protocol) =>
    ["north", MARKUP].map((name) => startInstance(cluster, protocol, name)),
  );
  const lines = (count) =>
    Array.from({ length: count }, (_, index) => [`line-${index}`, `all streams lead to ${index}`]);
  await cluster.produce(INPUT, lines(20));
  const user = await visit();
  const drawing = user.main.getByRole("figure", { name: "Topology" });
  await user.go("/streams");
  for (const protocol of ["streams", "classic"]) await user.row(`words-${protocol}`, "Stable", "2", "4").waitFor();
  await user.look("streams");
  assert.match(await user.download(() => user.follow("Export CSV")), /^words-classic,classic,/m);

  await user.follow("words-classic");
  await user.figure("Lag", "0");
  await drawing.getByRole("link", { name: `words-classic-${STORE}-changelog` }).waitFor();
  await user.see("Subtopology 1", drawing);
  await user.look("streams-classic");

  await user.page.keyboard.press("/");
  // Typed by the letter, a part of the name would find the other application first.
  await user.page.keyboard.insertText("words-streams");
  await user.dialog.getByRole("option", { name: "words-streams Streams application" }).click();
  await user.figure("Active tasks", "4");
  await user.figure("Lag", "0");
  await user.figure("State size", /^[1-9].*B$/);
  await drawing.getByRole("link", { name: `words-streams-${STORE}-repartition` }).waitFor();
  await user.look("streams-topology");
  await user.tab("Tasks");
  await user.row(/^1_/, MARKUP).waitFor();
  await user.row(/^1_/, "north").waitFor();
  await user.look("streams-tasks");
  await user.tab("Instances");
  await user.see(MARKUP, user.page.getByRole("table"));
  await user.look("streams-instances");
  await user.tab("Stores");
  await user.row(STORE, "1", "2").waitFor();
  await user.look("streams-stores");
  await seeMarkupAsText(user);

  await Promise.all(instances.map((instance) => stop(instance, "SIGTERM")));
  await cluster.produce(INPUT, lines(7));
  await user.go("/streams/words-streams");
  await user.see("No instance is running");
  await user.figure("Lag", "7");
  await user.look("streams-stopped");
  await user.follow(INPUT, drawing);
  await user.figure("Records", "27");
}
