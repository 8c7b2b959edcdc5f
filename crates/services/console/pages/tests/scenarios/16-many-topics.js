// With 10,000 topics, the list still asks for one page at a time, and search, order and export cover all topics.

import assert from "node:assert/strict";
import { createTopics } from "../wire.js";

const COUNT = 10_000;
const BATCH = 1000;
const nameOf = (index) => `bulk-${String(index).padStart(5, "0")}`;

export const isAlone = true;

export default async function ({ cluster, visit }) {
  for (let first = 0; first < COUNT; first += BATCH) {
    const names = Array.from({ length: BATCH }, (_, index) => nameOf(first + index));
    const failed = await createTopics(cluster.nodes[0].open, names);
    assert.equal(failed.length, 0, `${failed.length} topics were not created, such as ${JSON.stringify(failed[0])}`);
  }
  // The console may ask any broker, and this waits until each knows the later topic.
  await cluster.createTopic("after-the-many", "--partitions 1");
  const user = await visit();
  await user.go("/topics?search=bulk");
  await user.see("1–50 of 10,000");
  assert.equal(await user.page.getByRole("row").count(), 51);
  await user.look("topics-many");
  await user.press("Next");
  await user.row(nameOf(50)).waitFor();
  await user.press("Topic");
  await user.row(nameOf(COUNT - 1)).waitFor();
  await user.press("Next");
  await user.row(nameOf(COUNT - 51)).waitFor();

  const colleague = await visit();
  await colleague.page.goto(user.page.url());
  await colleague.row(nameOf(COUNT - 51)).waitFor();
  await colleague.see("51–100 of 10,000");
  const csv = await colleague.download(() => colleague.follow("Export CSV"));
  assert.equal(csv.match(/^bulk-/gm).length, COUNT);
  await colleague.fill("Search topics", "bulk 0777");
  await colleague.row(nameOf(7779)).waitFor();
  await colleague.miss("of 10,000");

  await user.page.keyboard.press("/");
  await user.page.keyboard.type(nameOf(4242));
  await user.page.keyboard.press("Enter");
  await user.page.getByRole("heading", { name: nameOf(4242) }).waitFor();
}
