// A topic's messages: the newest, from an offset, a search that a colleague opens by its address, one message, a file.

import assert from "node:assert/strict";

const order = (id) => [
  `order-${id}`,
  JSON.stringify({ id, item: { name: id === 77 ? "teapot" : "cup" }, "is paid": true }),
];

const SEARCH = "Search key, value, headers";

async function chooseColumn(user, name) {
  await user.main.getByRole("button", { name: /^Columns/ }).click();
  await user.dialog.getByLabel(name, { exact: true }).check();
  await user.press("Close");
}

/** An address with a parameter for each condition, a match beyond the cut, an end time, the next message, an edit. */
async function findAndEdit(cluster, user) {
  await cluster.createTopic("notes", "--partitions 1");
  const long = JSON.stringify({ filler: "x".repeat(30_000), note: "a key: Needle" });
  await cluster.produce("notes", [["long", long], ...Array.from({ length: 60 }, (_, id) => order(id))]);
  await user.go("/topics/notes/messages?key=long&field=note&value=a+key%3A+needle&filter=note");
  await user.see("a key: Needle", user.row("0", "long").getByRole("mark"));
  const bar = user.main.getByLabel(SEARCH);
  assert.equal(await bar.inputValue(), 'key:long value:"a key: needle" field:note where:note');
  await bar.fill("needle key:lon");
  await user.page.waitForURL((url) => url.searchParams.get("key") === "lon" && !url.searchParams.has("field"));
  await user.see(/^Needle$/, user.row("0").getByRole("mark"));
  await user.look("topic-match");
  await user.row("0").getByTitle("Open the message").click();
  await user.see("Needle", user.dialog.getByRole("mark"));
  await user.look("message-match");
  await user.press("Close");

  await bar.fill("");
  await user.press("End time");
  await user.row("60", "order-59").waitFor();
  await user.fill("End time", "2020-01-01T00:00");
  await user.see("There are no messages");
  await user.press("Remove the end time");

  await user.row("11", "order-10").getByTitle("Open the message").click();
  await user.press("Next →");
  await user.see("Partition 0, offset 10", user.dialog);
  await user.page.keyboard.press("ArrowLeft");
  await user.see("Partition 0, offset 11", user.dialog);
  await user.press("Edit and send");
  const value = user.dialog.getByRole("textbox", { name: "Value", exact: true });
  assert.equal(await value.inputValue(), order(10)[1]);
  await value.fill("edited");
  await user.look("message-edit");
  await user.submit("Send");
  await user.press("Read again");
  await user.row("61", "order-10", "edited").waitFor();

  await cluster.tool("produce --key return", { more: ["--value", "a\rb", "notes"] });
  await user.press("Read again");
  await user.row("62", "return").getByTitle("Open the message").click();
  await user.press("Edit and send");
  assert.equal(await value.inputValue(), "61 0d 62");
  await user.submit("Send");

  await user.go("/topics/notes/messages?filter=item.name%3D%3Dteapot");
  await user.see("the field teapot");
}

/** Protobuf without a schema id, on a console without a registry. */
async function decodeByFile(cluster, user) {
  await cluster.createTopic("bare", "--partitions 1");
  await cluster.produce("bare", [
    ["a", "\x08\x07\x12\x03\x1a\x01K"],
    ["b", "plain text"],
  ]);
  await user.go("/topics/bare");
  await user.press("Formats");
  await user.choose("Show the value as", "Avro or Protobuf, by a schema file");
  const file = (name, text) => ({ name, mimeType: "text/plain", buffer: Buffer.from(`syntax = "proto3";\n${text}`) });
  await user.dialog
    .getByLabel("Schema file of the value")
    .setInputFiles([
      file("city.proto", "message City { string name = 3; }"),
      file("order.proto", 'import "shop/city.proto";\nmessage Order { int32 id = 1; City to = 2; } message Refund {}'),
    ]);
  user.expectStatus(400);
  await user.press("Apply");
  await user.see("Order, Refund", user.dialog);
  await user.fill("Protobuf message of the value", "Order");
  await user.look("formats");
  await user.submit("Apply");
  await user.page.reload();
  await user.see('{"id":7,"to":{"name":"K"}}', user.row("a"));
  await user.see("does not fit", user.row("b"));
  await user.look("topic-by-file");
  await user.press("Download");
  await user.press("All matches as CSV");
  await user.see("1 message could not be decoded", user.dialog);
  assert.match(await user.download(() => user.press("Download anyway")), /""id"":7/);
  await user.press("Count");
  await user.dialog.getByLabel("Group by").selectOption("to.name");
  await user.dialog.getByRole("row", { name: "K 1" }).waitFor();
  await user.see("1 message could not be decoded", user.dialog);
}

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
  await user.fill(SEARCH, 'where:id > 70 and item.name != "cup"');
  await user.press("Apply");
  await chooseColumn(user, "item.name");
  await user.row("order-77", "teapot").waitFor();
  await user.see(/Found 1 of 300 read/);
  await user.look("topic-condition");
  await user.fill(SEARCH, "");
  await user.row("order-0", "cup").waitFor();
  await chooseColumn(user, "is paid");
  await user.press("Download");
  const rows = (await user.download(() => user.press("All matches as CSV"))).trim().split("\r\n");
  assert.deepEqual([rows[0], rows.length], ["partition,offset,timestamp,key,item.name,is paid", 301]);
  await user.press("Count");
  await user.see("300 messages in total", user.dialog);
  await user.dialog.getByLabel("Group by").selectOption("item.name");
  await user.dialog.getByRole("row", { name: "cup 299" }).waitFor();
  await user.look("topic-count");
  await user.press("Close");
  await user.fill(SEARCH, "teapot");
  await user.see(/Found 1 of 300 read.*The search is complete/);
  await user.see("teapot", user.main.getByRole("mark"));
  await user.look("topic-search");

  const colleague = await visit();
  await colleague.page.goto(user.page.url());
  await colleague.row("order-77").getByTitle("Open the message").click();
  await colleague.see('"teapot"', colleague.dialog);
  await colleague.look("message");
  const saved = await colleague.download(() => colleague.press("Download as JSON"));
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
  await user.see("Send will write 1 message");
  await user.row("k7", '{"id":"k7","item":"milk"}').waitFor();
  await user.look("upload-preview");
  await user.press("Send");
  await user.row("303", "k7", '{"id":"k7","item":"milk"}').waitFor();
  await user.see("index of pandas");
  await user.main.getByText("More options").click();
  await user.look("upload");
  await user.tab("Charts");
  await user.main.getByRole("img", { name: "Size" }).waitFor();
  await findAndEdit(cluster, user);
  await decodeByFile(cluster, user);
}
