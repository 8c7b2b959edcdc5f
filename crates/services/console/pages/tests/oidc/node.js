// One node whose listeners take Keycloak's tokens. Its console has single sign-on, and OPEN is for the test's own tools.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster } from "../cluster.js";
import { start, until } from "../processes.js";
import { CONSOLE_SECRET } from "./keycloak.js";

export const BINARY = process.env.BARNABAS_BINARY;
export const KEY_REFRESH_MS = 1000;

export class Node extends Cluster {
  /** `addresses` has those of the four listeners and of the console. */
  async start(keycloak, addresses) {
    const { open, clients, people, controller, web } = addresses;
    Object.assign(this, { keycloak, addresses, bootstrap: open, url: `http://${web}`, nodes: [{ open }] });
    this.jaas = `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required ssl.truststore.type="PEM" ssl.truststore.location="${keycloak.authority}";`;
    const properties = this.file("node.properties", {
      "process.roles": "broker,controller",
      "node.id": 1,
      "log.dirs": join(this.folder, "data"),
      listeners: `OPEN://${open},CLIENTS://${clients},PEOPLE://${people},CONTROLLER://${controller}`,
      "listener.security.protocol.map":
        "OPEN:PLAINTEXT,CLIENTS:SASL_PLAINTEXT,PEOPLE:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
      "controller.listener.names": "CONTROLLER",
      "controller.quorum.voters": `1@${controller}`,
      "inter.broker.listener.name": "OPEN",
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users": "User:alice;User:ANONYMOUS",
      "sasl.enabled.mechanisms": "OAUTHBEARER",
      "sasl.oauthbearer.expected.issuer": keycloak.issuer,
      "sasl.oauthbearer.expected.audience": "kafka",
      "sasl.oauthbearer.sub.claim.name": "preferred_username",
      // An expired token is refused almost at once, so a client that does not renew it fails.
      "sasl.oauthbearer.clock.skew.seconds": 1,
      "listener.name.clients.oauthbearer.sasl.jaas.config": this.jaas,
      "listener.name.clients.sasl.oauthbearer.jwks.endpoint.url": keycloak.keysUrl,
      "listener.name.clients.sasl.oauthbearer.jwks.endpoint.refresh.ms": KEY_REFRESH_MS,
      // With a URL of its own, this listener keeps the default of one fetch in an hour.
      "listener.name.people.oauthbearer.sasl.jaas.config": this.jaas,
      "listener.name.people.sasl.oauthbearer.jwks.endpoint.url": `${keycloak.keysUrl}?people`,
      "barnabas.console.listener": web,
      "barnabas.console.security": "PEOPLE",
      "barnabas.console.client.file": this.file("sso.properties", this.signOnSettings(this.url)),
      "barnabas.schema.registry.listener": addresses.registry,
      "barnabas.audit.file": join(this.folder, "audit.log"),
      "barnabas.shards": 1,
      "offsets.topic.replication.factor": 1,
    });
    start([BINARY, "server", properties], join(this.folder, "node.log"));
    await until("the console", async () => (await fetch(`${this.url}/ui/`)).ok);
  }

  signOnSettings(consoleUrl) {
    return {
      "oidc.issuer.url": this.keycloak.issuer,
      "oidc.client.id": "barnabas-console",
      "oidc.client.secret": CONSOLE_SECRET,
      "oidc.redirect.url": `${consoleUrl}/ui/sso`,
      "oidc.ssl.truststore.type": "PEM",
      "oidc.ssl.truststore.location": this.keycloak.authority,
    };
  }

  /** The entries of the audit log with this event and user. */
  audit(event, user) {
    const lines = readFileSync(join(this.folder, "audit.log"), "utf8").split("\n").slice(0, -1);
    return lines.map((line) => JSON.parse(line)).filter((it) => it.event === event && it.principal === `User:${user}`);
  }
}
