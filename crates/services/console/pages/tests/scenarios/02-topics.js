// A topic is changed, cloned, extended, emptied and deleted. Kafka's tools confirm what the pages say.

import assert from "node:assert/strict";
import { until } from "../processes.js";

/** One is known by its name, and the other only by its records. */
async function deleteTopicsOfServices(cluster, user) {
  const topics = { "old-connect-configs": "All connectors would be lost", registered: "All schemas would be lost" };
  await Promise.all(Object.keys(topics).map((name) => cluster.createTopic(name, "--partitions 1")));
  await cluster.produce("registered", [['{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}', "{}"]]);
  for (const [name, loss] of Object.entries(topics)) {
    await user.go(`/topics/${name}/partitions`);
    await user.press("Actions");
    await user.press("Delete");
    await user.see(loss, user.dialog);
    await user.dialog.getByRole("textbox").fill(name);
    assert.ok(await user.dialog.getByRole("button", { name: "Delete topic" }).isDisabled());
    await user.look("topic-delete-service");
    await user.dialog.getByLabel("I accept this loss").check();
    await user.submit("Delete topic");
  }
}

async function hideTopicsOfServices(cluster, user) {
  await cluster.createTopic("barnabas-connect-status", "--partitions 1");
  await user.go("/topics?internal=true");
  const link = user.main.getByRole("link", { name: "barnabas-connect-status" });
  await link.waitFor();
  await user.main.getByLabel("Show internal topics").uncheck();
  await link.waitFor({ state: "detached" });
}

/** The tab that is open shows what an action of the page has changed. */
async function changeUnderOpenTabs(cluster, user, act) {
  await cluster.createTopic("drafts", "--partitions 1 --config retention.ms=-1");
  await user.go("/topics/drafts/produce");
  await act("Add partitions");
  await user.submit("Add partitions");
  await user.main.locator('input[type="number"][max="1"]').waitFor();
  await cluster.produce("drafts", [["k", "first draft"]]);
  await user.tab("Messages");
  await user.see("first draft");
  await act("Empty");
  await user.confirm("drafts", "Empty topic");
  await user.miss("first draft");

  await user.tab("Settings");
  await user.press("Edit", user.row("retention.ms"));
  await user.fill("Value", "30");
  await user.press("Save");
  await user.see("Choose the unit of 30.");
  await user.choose("Unit", "days");
  await user.see("Records beyond 30 days will be deleted.");
  await user.look("topic-retention");
  await user.submit("Save");
  await user.figure("Retention", "30 days");
}

export default async function ({ cluster, visit }) {
  const described = (topic, pattern) =>
    until(`${pattern} in ${topic}`, async () =>
      pattern.test(await cluster.tool(`kafka-topics --describe --topic ${topic}`)),
    );
  await cluster.createTopic("invoices", "--partitions 2");
  await cluster.produce(
    "invoices",
    Array.from({ length: 30 }, (_, index) => [`key-${index}`, "value"]),
  );
  const user = await visit();
  await user.go("/topics/invoices/partitions");
  await user.figure("Records", "30");
  await user.row("1").waitFor();
  await user.look("topic-partitions");

  await user.tab("Settings");
  await user.fill("Search", "retention.ms");
  await user.row("retention.ms").waitFor();
  await user.row("cleanup.policy").waitFor({ state: "detached" });
  await user.press("Edit", user.row("retention.ms"));
  await user.fill("Value", "soon");
  user.expectStatus(400);
  await user.press("Save");
  await user.see("soon", user.dialog.getByRole("alert"));
  await user.fill("Value", "0.0001");
  await user.choose("Unit", "seconds");
  await user.press("Save");
  await user.see("no whole number of milliseconds");
  await user.fill("Value", "1");
  await user.choose("Unit", "hours");
  await user.look("topic-setting");
  await user.submit("Save");
  await user.row("retention.ms", "3600000 1 hr", "604800000 7 days", "This topic").waitFor();
  await described("invoices", /retention\.ms=3600000/);
  await user.fill("Search", "");
  await user.row("cleanup.policy").waitFor();
  assert.match(await user.page.getByRole("row").nth(3).innerText(), /^retention\.bytes/, "common settings come first");
  await user.look("topic-settings");

  const act = async (item) => {
    await user.press("Actions");
    await user.press(item);
  };
  await act("Add partitions");
  await user.fill("Partitions afterwards", "5");
  await user.submit("Add partitions");
  await user.figure("Partitions", "5");

  await act("Clone");
  await user.submit("Clone");
  await user.page.getByRole("heading", { name: "invoices-copy" }).waitFor();
  await described("invoices-copy", /PartitionCount: 5.*retention\.ms=3600000/);
  await user.tab("Settings");
  await user.press("Edit", user.row("retention.ms"));
  await user.dialog.getByLabel("Use the default").check();
  await user.submit("Save");
  await user.figure("Retention", "7 days");

  // The page may ask for the topic once more before it closes.
  user.expectStatus(404);
  await act("Delete");
  await user.look("topic-delete");
  await user.confirm("invoices-copy", "Delete topic");
  await user.row("invoices", "30").waitFor();
  await user.row("invoices-copy").waitFor({ state: "detached" });
  await until("the deletion", async () => !(await cluster.tool("kafka-topics --list")).includes("invoices-copy"));

  await user.press("Actions", user.row("invoices"));
  await user.press("Empty");
  await user.confirm("invoices", "Empty topic");
  await user.seeToast("30 records deleted");
  const offsets = (time) => cluster.tool(`kafka-get-offsets --topic invoices --time ${time}`);
  assert.equal(await offsets("earliest"), await offsets("latest"));

  await changeUnderOpenTabs(cluster, user, act);
  await hideTopicsOfServices(cluster, user);
  await deleteTopicsOfServices(cluster, user);
  await user.go("/topics/invoices-copy");
  await user.see("Not found");
  await user.go("/no-such-page");
  await user.see("This page does not exist");
}
