// A schema is registered, refused with reasons, changed and compared. A message is written and read with it.

import assert from "node:assert/strict";

const MARKUP = '<img id="planted" src="x" onerror="alert(1)">/%?#';
const ADDRESS = { type: "record", name: "Address", doc: MARKUP, fields: [{ name: "city", type: "string" }] };
const FIELDS = [
  { name: "id", type: "long" },
  { name: "to", type: "Address" },
  { name: "price", type: { type: "bytes", logicalType: "decimal", precision: 10, scale: 2 } },
];
const parcel = (...more) => JSON.stringify({ type: "record", name: "Parcel", fields: [...FIELDS, ...more] });

async function registerFirstVersions(user) {
  await user.press("Register a schema");
  await user.fill("Subject", MARKUP);
  await user.fill("Schema", JSON.stringify(ADDRESS));
  await user.submit("Register");
  await user.see(MARKUP, user.page.getByRole("heading", { level: 1 }));
  await user.see("planted", user.main.getByRole("figure"));
  await user.open("Schemas");
  await user.press("Register a schema");
  await user.fill("Subject", "parcels-value");
  await user.fill("Schema", parcel());
  await user.press("Add reference");
  await user.fill("Name in the schema", "Address");
  await user.fill("Its subject", MARKUP);
  await user.submit("Register");
  await user.row("Address", MARKUP, "1").waitFor();
  assert.equal(await user.page.locator("#planted").count(), 0);
}

async function sendAndRead(user) {
  await user.go("/topics/parcels/produce");
  await user.see("Fill in an example");
  await user.page.waitForFunction(() => document.querySelector("textarea").value.includes('"price": "0.00"'));
  await user.look("schema-example");
  await user.fill("Value", '{"id": 7, "to": {"city": "Lübeck"}, "price": 12.5}');
  await user.press("Send");
  await user.see("Lübeck", user.page.getByRole("table"));
  await user.look("schema-produce");
  await user.page.getByTitle("Open the message").click();
  await user.see("fragile", user.dialog);
  await user.see('"12.50"', user.dialog);
  await user.look("schema-message");
  await user.press("Edit and send");
  const value = user.dialog.getByRole("textbox", { name: "Value", exact: true });
  await value.fill((await value.inputValue()).replace("Lübeck", "Kiel"));
  await user.submit("Send");
  await user.see(/avro.*Kiel.*12\.50/, user.row("1"));
  await sendBeforeTheLookup(user);
  await user.row("2").getByTitle("Open the message").click();
  await user.follow("parcels-value, version 2", user.dialog);
  await user.see('"name": "fragile"');
}

/** The page never learns that the topic has a subject. */
async function sendBeforeTheLookup(user) {
  const lookup = /\/subjects\?/;
  await user.page.route(lookup, () => {});
  await user.page.reload();
  await user.fill("Value", '{"id": 8, "to": {"city": "Ulm"}, "price": 1}');
  await user.press("Send");
  await user.see(/avro.*Ulm/, user.row("2"));
  await user.page.unroute(lookup);
}

async function resendIntoSchema(cluster, user) {
  await cluster.createTopic("parcel-notes", "--partitions 1");
  await cluster.produce("parcel-notes", [["k", "plain"]]);
  await user.go("/topics/parcel-notes");
  await user.row("plain").getByTitle("Open the message").click();
  await user.press("Send again");
  await user.fill("Topic", "parcels");
  user.expectStatus(409);
  await user.press("Send");
  await user.see("has a schema for its values", user.dialog);
  await user.dialog.getByLabel("Send the bytes anyway").check();
  await user.submit("Send");
  await user.seeToast("offset 3");
}

export default async function ({ cluster, visit }) {
  const [registry] = await Promise.all([cluster.schemaRegistry(), cluster.createTopic("parcels", "--partitions 1")]);
  const asked = async (path) => (await fetch(registry + path)).json();
  const options = ["--bootstrap-server", cluster.bootstrap, "--schema-registry-url", registry, "--history-dir="];
  const user = await visit({ url: await cluster.console("schemas", options) });
  await user.go("/schemas");
  await user.see("The registry has no schemas yet");
  await registerFirstVersions(user);

  await user.press("New version");
  await user.fill("Schema", parcel({ name: "fragile", type: "boolean" }));
  await user.press("Register");
  await user.see(/not compatible with version 1.*fragile/, user.dialog.getByRole("alert"));
  await user.look("schema-refused");
  await user.fill("Schema", parcel().replace('"scale":2', '"scale":3'));
  await user.press("Register");
  await user.see("The field Parcel.price changes", user.dialog);
  await user.see("Register anyway", user.dialog);
  await user.look("schema-warning");
  await user.fill("Schema", parcel({ name: "fragile", type: "boolean", default: false }));
  await user.press("Check compatibility");
  await user.see("The schema is compatible");
  assert.deepEqual(await asked("/subjects/parcels-value/versions"), [1]);
  await user.submit("Register");
  await user.figure("Latest version", "2");
  await user.look("schema");
  await user.tab("Versions");
  await user.row("Version 1").waitFor();
  await user.look("schema-versions");
  await user.follow("Changes");
  await user.see("fragile", user.main.getByRole("insertion"));
  await user.see("0 lines removed");
  await user.look("schema-differences");
  await sendAndRead(user);
  await resendIntoSchema(cluster, user);
  await user.go("/schemas/parcels-value");

  await user.press("Actions");
  await user.press("Change compatibility");
  await user.choose("Compatibility", "FULL");
  await user.submit("Save");
  await user.figure("Compatibility", "FULL");
  await user.open("Schemas");
  await user.row("parcels-value", "Avro", "FULL").waitFor();
  await user.look("schemas");
  assert.match(await user.download(() => user.follow("Export CSV")), /^parcels-value,AVRO,2,\d+,FULL/m);

  const reader = await visit({ url: await cluster.console("schemas-read-only", [...options, "--read-only"]) });
  await reader.go("/schemas/parcels-value/versions");
  await reader.row("Version 2").waitFor();
  assert.equal(await reader.page.getByRole("button", { name: /New version|Actions|Delete/ }).count(), 0);
  await reader.press("Check compatibility");
  await reader.press("Check compatibility", reader.dialog);
  await reader.see("The schema is compatible");
  await reader.go("/topics");

  await user.page.keyboard.press("/");
  await user.page.keyboard.insertText("planted");
  await user.dialog.getByRole("option", { name: /Schema$/ }).click();
  await user.follow("parcels-value", user.row("parcels-value", "2"));
  await user.figure("Latest version", "2");
  user.expectStatus(404);
  await user.press("Actions");
  await user.press("Delete subject");
  await user.dialog.getByLabel("Delete permanently").check();
  await user.confirm("parcels-value", "Delete subject");
  assert.deepEqual(await asked("/subjects?deleted=true"), [MARKUP]);

  const other = await visit();
  await other.go("/schemas");
  await other.see("This cluster has no schema registry yet");
  await other.see(cluster.isKafka ? "--schema-registry-url" : "barnabas.schema.registry.listener=");
  await other.look("schemas-none");
}
