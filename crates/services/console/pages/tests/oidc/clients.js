// The brokers' OAUTHBEARER, with clients that get their own tokens from Keycloak by client credentials.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { setTimeout as pause } from "node:timers/promises";
import { root } from "../../scripts/bundle.js";
import { run, TIMEOUT_MS, until } from "../processes.js";
import { CLIENTS, TOKEN_SECONDS } from "./keycloak.js";
import { BINARY, KEY_REFRESH_MS } from "./node.js";

const COMPAT = join(root, "../../../../compat");

function settings(node, client, more) {
  return node.file(`${client}.properties`, {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "OAUTHBEARER",
    "sasl.jaas.config": node.jaas,
    "sasl.login.callback.handler.class": "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
    "sasl.oauthbearer.token.endpoint.url": node.keycloak.tokenUrl,
    "sasl.oauthbearer.client.credentials.client.id": client,
    "sasl.oauthbearer.client.credentials.client.secret": `${client}-secret`,
    ...more,
  });
}

/** The command that writes its input to the topic with the client's name. */
function producer(node, client) {
  const { tokenUrl, authority } = node.keycloak;
  const servers = node.addresses.clients;
  if (client === "librdkafka") {
    const script = join(COMPAT, "python/oidc.py");
    return [process.env.PYTHON, script, servers, client, tokenUrl, client, `${client}-secret`, authority];
  }
  const options = ["--bootstrap-server", servers, "--topic", client, "--command-config", settings(node, client)];
  if (client === "barnabas") return [BINARY, "kafka-console-producer", ...options];
  return [
    ...["java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-cp", process.env.KAFKA_CLASS_PATH],
    `-Dlog4j2.configurationFile=${join(COMPAT, "java/log4j2.properties")}`,
    ...[`-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${tokenUrl}`, "org.apache.kafka.tools.ConsoleProducer"],
    ...options,
  ];
}

function listTopics(node, config) {
  return run([
    BINARY,
    "kafka-topics",
    "--list",
    "--bootstrap-server",
    node.addresses.clients,
    "--command-config",
    config,
  ]);
}

/** Gives what the tool prints when it fails, or nothing when it succeeds. */
function failureOf(node, config) {
  return listTopics(node, config).then(
    () => "",
    (error) => error.stdout + error.stderr,
  );
}

export async function wrongCredentialsAreRefused({ node }) {
  const wrongSecret = settings(node, "barnabas", { "sasl.oauthbearer.client.credentials.client.secret": "wrong" });
  assert.match(await failureOf(node, wrongSecret), /Invalid client credentials/);
  assert.match(await failureOf(node, settings(node, "other-audience")), /invalid_token/);
  const reasons = () => node.audit("failed_login", "service-account-other-audience").map((it) => it.reason);
  await until("the reason in the audit log", () => reasons().some((it) => it.includes("expected.audience")));
}

/** Rotates as the manual says: publish the new key, sign with it after the brokers have fetched it, remove the old one. */
export async function threeClientsReauthenticateThroughAKeyRotation({ node, keycloak }) {
  const oldToken = join(node.folder, "old.token");
  writeFileSync(oldToken, await keycloak.tokenOf("long-lived"));
  const withOldToken = settings(node, "long-lived", { "sasl.oauthbearer.token.endpoint.url": `file:${oldToken}` });
  await listTopics(node, withOldToken);
  const activate = await keycloak.addKey(200, { isActive: false });
  for (const client of CLIENTS) {
    await node.createTopic(client, "--partitions 1");
    await node.tool(`kafka-acls --add --producer --topic ${client} --allow-principal User:service-account-${client}`);
  }

  const input = new PassThrough();
  const producers = Promise.all(CLIENTS.map((client) => run(producer(node, client), input, 5 * TIMEOUT_MS)));
  let written = "";
  const writer = setInterval(() => {
    const line = `${written.length}\n`;
    written += line;
    input.write(line);
  }, 100);
  const renewals = (client) =>
    node.audit("login", `service-account-${client}`).filter((it) => it.reauthentication).length;
  const nextRenewals = () => {
    const before = CLIENTS.map(renewals);
    return until("re-authentications", () => CLIENTS.every((client, index) => renewals(client) > before[index]));
  };
  const rotate = async () => {
    await nextRenewals();
    await pause(KEY_REFRESH_MS);
    await activate();
    await pause((TOKEN_SECONDS + 2) * 1000);
    await keycloak.removeFirstKey();
    await until("the refusal of the old key", async () => /invalid_token/.test(await failureOf(node, withOldToken)));
    await nextRenewals();
  };
  await Promise.all([
    producers,
    rotate().finally(() => {
      clearInterval(writer);
      input.end();
    }),
  ]);
  for (const client of CLIENTS) {
    const count = written.split("\n").length - 1;
    assert.equal(await node.tool(`kafka-get-offsets --topic ${client}`), `${client}:0:${count}\n`);
    const read = await node.tool(
      `kafka-console-consumer --topic ${client} --partition 0 --offset 0 --max-messages ${count}`,
    );
    assert.equal(read, written, client);
    assert.deepEqual(node.audit("failed_login", `service-account-${client}`), []);
    console.log(`  ${client}: ${count} records, ${renewals(client)} re-authentications`);
  }
}
