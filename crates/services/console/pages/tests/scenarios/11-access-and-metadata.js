// A user, an ACL and a quota are made on the page Access, and the metadata tree is walked. Kafka's tools confirm them.

import { until } from "../processes.js";

export default async function ({ cluster, visit }) {
  const told = (line, pattern) => until(`${pattern} from ${line}`, async () => pattern.test(await cluster.tool(line)));
  await cluster.tool("kafka-configs --alter --user barnabas-node --add-config SCRAM-SHA-256=[password=a]");
  const user = await visit();
  await user.go("/access");
  await user.press("Create user");
  await user.fill("Name", "carol");
  await user.fill("Password", "carol-secret");
  await user.fill("The password again", "carol-secret");
  await user.submit("Create");
  await user.row("carol").waitFor();
  await told("kafka-configs --describe --entity-type users", /carol.*SCRAM/);
  await user.look("access-users");

  for (const action of ["Change password", "Delete user"]) {
    await user.press("Actions", user.row("barnabas-node"));
    await user.press(action);
    await user.see("The nodes authenticate as this user", user.dialog);
    await user.look("access-node-user");
    await user.press("Cancel");
  }

  await user.press("Actions", user.row("carol"));
  await user.press("Grant access");
  await user.press("Consumer");
  await user.fill("Topics", "reports*");
  await user.fill("Groups", "analysts");
  await user.look("access-grant");
  await user.submit("Create ACLs");
  await told("kafka-acls --list --principal User:carol", /name=reports, patternType=PREFIXED/);
  await user.press("Actions", user.row("carol"));
  await user.press("Grant access");
  await user.fill("Who", "carol:batch");
  await user.fill("Topics", "*-logs");
  user.expectStatus(400);
  await user.press("Create ACLs");
  await user.see("The * in '*-logs' is no wildcard.");
  await user.fill("Topics", "batch-logs");
  await user.fill("From host", "localhost");
  await user.press("Create ACLs");
  await user.see("An ACL never matches the host 'localhost'");
  await user.look("access-refusal");
  await user.fill("From host", "*");
  await user.submit("Create ACLs");
  await told("kafka-acls --list --principal User:carol:batch", /name=batch-logs/);
  await user.press("Actions", user.row("carol"));
  await user.press("Show ACLs");
  await user.see("analysts");
  await user.miss("batch-logs");
  await user.look("access-acls");

  await user.tab("Quotas");
  await user.press("Set quota");
  await user.dialog.getByRole("textbox", { name: "User" }).fill("User:carol");
  await user.fill("Produce, bytes/s", "1048576");
  await user.submit("Save");
  await user.row("1 MiB/s").waitFor();
  await told("kafka-configs --describe --entity-type users", /'carol' are.*producer_byte_rate=1048576/);
  await user.look("access-quotas");
  await user.tab("Tokens");
  await user.see(/Tokens require authentication|no secret for tokens/);

  await user.open("Metadata");
  for (const directory of ["image", "cluster", "brokers"]) await user.follow(directory, user.page.getByRole("table"));
  await user.see(cluster.nodes[1].open.split(":")[1]);
  await user.look("metadata");
}
