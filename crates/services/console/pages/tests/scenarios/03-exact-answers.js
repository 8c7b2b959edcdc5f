// Counts, searches and downloads on a bad day: wrong timestamps, long values, and a registry that is down.

import assert from "node:assert/strict";
import { freePort } from "../processes.js";

const MINUTE = 60_000;
const START = Math.floor(Date.now() / MINUTE) * MINUTE - 600 * MINUTE;
const SEARCH = "Search key, value, headers";

function order(id) {
  const minutes = id === 20 ? 500 : Math.floor(id / 10);
  const value = JSON.stringify({ note: "x".repeat(2000), id, region: id % 3 === 0 ? "north" : "south" });
  return `${JSON.stringify({ barnabas_dump: 1, timestamp: START + minutes * MINUTE, key: `${id}`, value })}\n`;
}

async function countByTime(cluster, user) {
  await cluster.createTopic("sales", "--partitions 1");
  const input = Array.from({ length: 200 }, (_, id) => order(id)).join("");
  await cluster.tool("produce sales --timestamps keep", { input });
  // The search from the end is held back, as on a large topic.
  const { promise: released, resolve: release } = Promise.withResolvers();
  const isFromEnd = (url) => url.searchParams.has("outline") && !url.searchParams.has("cursor");
  await user.page.route(isFromEnd, (route) => released.then(() => route.continue()), { times: 1 });
  await user.go(`/topics/sales/messages?until=${START + 3 * MINUTE}`);
  await user.row("19").waitFor();
  await user.miss("The search is complete");
  release();
  await user.see(/Found 29 of \d+ read.*The search is complete/);
  await user.go(`/topics/sales/messages?time=${START}&until=${START + 10 * MINUTE}&columns=region`);
  await user.row("3", "north").waitFor();
  await user.look("time-range");
  await user.page.setViewportSize({ width: 390, height: 800 });
  await user
    .row("north")
    .getByText(/UTC-3$/)
    .scrollIntoViewIfNeeded();
  assert.ok((await user.row("north").getByTitle("Open the message").boundingBox()).width > 300);
  assert.ok(await user.row("north").locator("td").nth(1).isVisible());
  await user.page.setViewportSize({ width: 1280, height: 800 });
  await user.fill(SEARCH, "where:id >= 10");
  await user.press("Count");
  await user.see("89 messages in total", user.dialog);
  await user.choose("By time", "Per minute");
  await user.choose("Group by", "region");
  await user.dialog.getByRole("img", { name: "Messages" }).waitFor();
  await user.row("south", "7").waitFor();
  assert.equal(await user.dialog.locator(".legend strong").count(), 0);
  await user.look("count-by-time");
  await user.choose("Then by", "Partition");
  await user.row("south", "0", "7").waitFor();
  await user.press("Close");
}

async function countMixedTypes(cluster, user) {
  await cluster.createTopic("mixed", "--partitions 1");
  await cluster.tool("produce mixed", { input: '{"n":1}\n{"n":"1"}\n' });
  await user.go("/topics/mixed/messages");
  await user.press("Count");
  await user.choose("Group by", "n");
  await user.dialog.getByText('"1"', { exact: true }).waitFor();
  await user.press("Close");
}

async function meetUndecoded(cluster, user) {
  await cluster.produce("sales", [["odd", "\0\0\0\0\x01some Avro"]]);
  await user.go("/topics/sales/messages?filter=id+%3D%3D+7");
  const told = /1 message could not be decoded.*Partition 0, offset 200: no schema registry/;
  await user.see(told);
  await user.miss("The search is complete");
  await user.press("Download");
  await user.press("All matches as NDJSON");
  await user.see(told, user.dialog);
  await user.look("download-undecoded");
  assert.equal(JSON.parse(await user.download(() => user.press("Download anyway"))).offset, 7);
}

export default async function ({ cluster, visit }) {
  const user = await visit({ timezoneId: "America/Argentina/Buenos_Aires" });
  await countByTime(cluster, user);
  await countMixedTypes(cluster, user);
  await meetUndecoded(cluster, user);

  const registry = ["--schema-registry-url", `http://127.0.0.1:${await freePort()}`];
  const url = await cluster.console("registry-down", ["--bootstrap-server", cluster.bootstrap, ...registry]);
  const unlucky = await visit({ url });
  unlucky.expectStatus(503);
  await unlucky.go("/topics/sales/messages?filter=id+%3D%3D+7");
  await unlucky.see("Messages cannot be decoded without the schema registry");
  await unlucky.miss(/The search is complete|Nothing matches/);
  await unlucky.look("search-without-registry");
}
