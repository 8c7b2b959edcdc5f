// Sending: an edit that shows its changes, a file without a header, and a send whose response is lost.

import assert from "node:assert/strict";

/** `{"id": 7, "raw": 0xab, "item": "tea"}`, with a needlessly wide 7. */
const PACKED = "83a26964ce00000007a3726177c401aba46974656da3746561";

async function editMessagePack(user) {
  await user.go("/topics/packed/produce");
  await user.fill("Value", PACKED);
  await user.choose("The value is written as", "hex");
  await user.press("Send");
  await user.row("0").getByTitle("Open the message").click();
  await user.press("Edit and send");
  await user.see("Nothing is changed.", user.dialog);
  const value = user.dialog.getByRole("textbox", { name: "Value", exact: true });
  await value.fill((await value.inputValue()).replace("tea", "milk"));
  await user.see('"item": "tea"', user.dialog.getByRole("deletion"));
  await user.see('"item": "milk"', user.dialog.getByRole("insertion"));
  await user.look("edit-changes");
  await user.submit("Send");
  await user.row("1").getByTitle("Open the message").click();
  const saved = JSON.parse(await user.download(() => user.press("Download as JSON")));
  assert.equal(Buffer.from(saved.value.base64, "base64").toString("hex"), PACKED.replace("a3746561", "a46d696c6b"));
  await user.press("Close");
}

async function loseResponse(user) {
  const messages = (url) => url.pathname.endsWith("/packed/messages") && url.search === "";
  await user.page.route(messages, async (route) => {
    await route.fetch();
    await route.fulfill({ status: 504, body: "<h1>Gateway Timeout</h1>" });
  });
  user.expectStatus(504);
  await user.fill("Value", "once");
  await user.choose("The value is written as", "Text");
  await user.press("Send");
  await user.see("may have been written");
  await user.row("2", "once").waitFor();
}

async function uploadWithoutHeader(user) {
  await user.go("/topics/people/produce");
  await user.press("A file");
  user.expectStatus(400);
  const buffer = Buffer.from("1017,Ann\n1042,Bo\n");
  await user.main.getByLabel("File", { exact: true }).setInputFiles({ name: "a.csv", mimeType: "text/csv", buffer });
  await user.see("seems to be data");
  await user.main.getByText("More options").click();
  await user.fill("Names of the CSV columns", "id,name");
  await user.see("which a compacted topic needs");
  await user.fill("Field or column with the key", "id");
  await user.see("Send will write 2 messages");
  await user.look("upload-columns");
}

export default async function ({ cluster, visit }) {
  await cluster.createTopic("packed", "--partitions 1");
  await cluster.createTopic("people", "--partitions 1 --config cleanup.policy=compact");
  const user = await visit();
  await editMessagePack(user);
  await loseResponse(user);
  await uploadWithoutHeader(user);
}
