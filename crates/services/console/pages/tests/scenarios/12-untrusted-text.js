// Markup, formulas and control characters in records, and in the names of groups and clients, stay text in pages and CSV.

import assert from "node:assert/strict";
import { stop } from "../processes.js";

const MARKUP = '<img id="planted" src="x" onerror="alert(1)">';
const GROUP = `=1+1 ${MARKUP}/50%?#\u001b[31m\u202e`;
const SHOWN_GROUP = `=1+1 ${MARKUP}/50%?#\\x1B[31m\\u{202E}`;

export default async function ({ cluster, visit }) {
  await cluster.createTopic("untrusted", "--partitions 1");
  await cluster.produce("untrusted", [
    ["=2+2", MARKUP],
    ["bell\u0007", JSON.stringify({ [MARKUP]: "</script>\u202e" })],
  ]);
  const options = ["--group", GROUP, "--command-property", `client.id=${MARKUP}`];
  const consumer = cluster.startTool("kafka-console-consumer --topic untrusted --from-beginning", options);
  const user = await visit();
  const seeAsText = async (text, within) => {
    await user.see(text, within);
    assert.equal(await user.page.locator("#planted").count(), 0);
    assert.doesNotMatch(await user.page.locator("body").innerText(), /(?![\n\t])[\p{Cc}\p{Cf}]/u);
  };

  await user.go("/topics/untrusted");
  await seeAsText(MARKUP, user.row("=2+2"));
  await user.press("Download");
  assert.match(await user.download(() => user.press("All matches as CSV")), /,"?'=2\+2/);
  await user.row("1").getByTitle("Open the message").click();
  await seeAsText("</script>\\u{202E}", user.dialog);
  await user.look("untrusted-message");
  await user.press("Close");
  await user.fill("Search key, value, headers", 'id="planted"');
  await seeAsText('id="planted"', user.row("=2+2").getByRole("mark"));
  await user.fill("Search key, value, headers", "script>");
  await seeAsText("\\u{202E}", user.row("1").filter({ has: user.page.getByRole("mark") }));

  await user.open("Groups");
  await user.fill("Search groups", "planted");
  await seeAsText(SHOWN_GROUP);
  const csv = await user.download(() => user.follow("Export CSV"));
  assert.match(csv, /^"'=1\+1/m);
  assert.ok(!csv.includes("\u001b"), csv);
  await user.main.getByRole("link", { name: "planted" }).click();
  await user.tab("Members");
  await seeAsText(MARKUP, user.row("untrusted 0"));
  await user.page.reload();
  await seeAsText(SHOWN_GROUP, user.page.getByRole("heading"));
  await user.look("untrusted-group");
  await user.page.keyboard.press("/");
  await user.page.keyboard.type("planted");
  await seeAsText(SHOWN_GROUP, user.dialog);
  await stop(consumer, "SIGTERM");
}
