// A topic's messages: the newest, from an offset, a search that a colleague opens by its address, one message, a file.

import assert from "node:assert/strict";

const order = (id) => [
  `order-${id}`,
  JSON.stringify({ id, item: { name: id === 77 ? "teapot" : "cup" }, "is paid": true }),
];

export default async function ({ cluster, visit }) {
  await cluster.createTopic("orders", "--partitions 1");
  await cluster.produce(
    "orders",
    Array.from({ length: 300 }, (_, id) => order(id)),
  );
  const user = await visit();
  await user.go("/topics/orders");
  await user.row("order-299").waitFor();
  await user.look("topic-messages");
  await user.press("From offset");
  await user.fill("Offset", "120");
  await user.row("order-0").waitFor({ state: "detached" });
  await user.row("120", "order-120").waitFor();
  await user.press("Oldest");
  await user.fill("Condition on fields", 'id > 70 and item.name != "cup"');
  await user.press("Apply");
  await user.press("Columns");
  await user.main.getByLabel("item.name").check();
  await user.row("order-77", "teapot").waitFor();
  await user.see(/Found 1 of 300 read/);
  await user.look("topic-condition");
  await user.fill("Condition on fields", "");
  await user.press("Apply");
  await user.row("order-0", "cup").waitFor();
  await user.main.getByLabel("is paid", { exact: true }).check();
  await user.press("Download");
  const rows = (await user.download(() => user.press("All matches as CSV"))).trim().split("\r\n");
  assert.deepEqual([rows[0], rows.length], ["partition,offset,timestamp,key,item.name,is paid", 301]);
  await user.press("Count");
  await user.see("300 messages in total", user.dialog);
  await user.dialog.getByLabel("Group by").selectOption("item.name");
  await user.dialog.getByRole("row", { name: "cup 299" }).waitFor();
  await user.look("topic-count");
  await user.see(/includes any open and aborted transactions/, user.dialog);
  await user.press("Close");
  await user.fill("Search key, value, headers", "teapot");
  await user.see(/Found 1 of 300 read.*The search is complete/);
  await user.press("Filters and formats");
  await user.look("topic-search");

  const colleague = await visit();
  await colleague.page.goto(user.page.url());
  await colleague.row("order-77").getByTitle("Open the message").click();
  await colleague.see('"teapot"', colleague.dialog);
  await colleague.look("message");
  const saved = await colleague.download(() => colleague.follow("Download as JSON", colleague.dialog));
  assert.equal(JSON.parse(saved).offset, 77);
  await user.press("Live");
  await user.main.getByRole("button", { name: "Pause" }).waitFor();
  await colleague.press("Send again");
  await colleague.submit("Send");
  await user.row("300", "order-77").waitFor();

  await user.tab("Produce");
  await user.row("order-299").waitFor();
  await user.press("A file");
  const buffer = Buffer.from("\ufefffirst line\r\nsecond line\r\n");
  const file = user.main.getByLabel("File", { exact: true });
  await file.setInputFiles({ name: "lines.txt", mimeType: "text/plain", buffer });
  await user.press("Send");
  await user.row("301", "first line").waitFor();
  await user.row("302", "second line").waitFor();
  await file.setInputFiles({ name: "a.csv", mimeType: "text/csv", buffer: Buffer.from(",id,item\n0,k7,milk\n") });
  await user.main.getByLabel("Field or column with the key").fill("ID");
  await user.press("Send");
  await user.row("303", "k7", '{"id":"k7","item":"milk"}').waitFor();
  await user.see("index of pandas");
  await user.main.getByText("More options").click();
  await user.look("upload");
  await user.tab("Charts");
  await user.main.getByRole("img", { name: "Size" }).waitFor();
}
