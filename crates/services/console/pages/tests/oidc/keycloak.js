// A Keycloak on loopback, with HTTPS from a private certificate authority, and the realm of the manual's walk-through.

import { generateKeyPairSync } from "node:crypto";
import { join } from "node:path";
import { freePort, run, start, TIMEOUT_MS, until } from "../processes.js";

/** Short, so that a test sees several tokens expire. */
export const TOKEN_SECONDS = 15;
/** It has characters that the console must escape in HTTP Basic. */
export const CONSOLE_SECRET = "a+b:c/d%";
export const CLIENTS = ["java", "librdkafka", "barnabas"];
const GROUPS = Array.from({ length: 300 }, (_, index) => `a-group-of-the-directory-with-a-long-name-${index}`);

const mapper = (protocolMapper, config) => ({
  name: protocolMapper,
  protocol: "openid-connect",
  protocolMapper,
  config,
});
const AUDIENCE = mapper("oidc-audience-mapper", { "included.custom.audience": "kafka", "access.token.claim": "true" });
const MEMBERSHIP = mapper("oidc-group-membership-mapper", {
  "claim.name": "groups",
  "access.token.claim": "true",
  "id.token.claim": "true",
});

function realm(redirectUris) {
  const user = (username, more) => ({
    ...{ username, enabled: true, firstName: username, lastName: "Test", email: `${username}@example.com` },
    credentials: [{ type: "password", value: `${username}-secret` }],
    realmRoles: ["default-roles-main"],
    ...more,
  });
  const service = (clientId, more) => ({
    ...{ clientId, secret: `${clientId}-secret`, serviceAccountsEnabled: true, standardFlowEnabled: false },
    protocolMappers: [AUDIENCE],
    ...more,
  });
  const web = { secret: CONSOLE_SECRET, redirectUris, attributes: { "pkce.code.challenge.method": "S256" } };
  return {
    realm: "main",
    enabled: true,
    accessTokenLifespan: TOKEN_SECONDS,
    // Each refresh token works only once.
    revokeRefreshToken: true,
    groups: GROUPS.map((name) => ({ name })),
    users: [user("alice"), user("bob", { groups: GROUPS })],
    clients: [
      { clientId: "barnabas-console", ...web, protocolMappers: [AUDIENCE, MEMBERSHIP] },
      { clientId: "public", ...web, secret: undefined, publicClient: true, protocolMappers: [AUDIENCE] },
      { clientId: "no-audience", ...web },
      ...CLIENTS.map((name) => service(name)),
      service("long-lived", { attributes: { "access.token.lifespan": "3600" } }),
      service("other-audience", { protocolMappers: [] }),
    ],
  };
}

export class Keycloak {
  /** The certificate is also for `console.test`. */
  async #certify(directory) {
    this.authority = join(directory, "ca.pem");
    this.certificate = join(directory, "server.pem");
    this.key = join(directory, "server.key");
    const request = "openssl req -x509 -newkey rsa:2048 -nodes -days 2".split(" ");
    const authorityKey = join(directory, "ca.key");
    await run([...request, "-subj", "/CN=Test CA", "-keyout", authorityKey, "-out", this.authority]);
    await run([
      ...[...request, "-subj", "/CN=localhost", "-keyout", this.key, "-out", this.certificate],
      ...["-CA", this.authority, "-CAkey", authorityKey, "-addext", "basicConstraints=CA:FALSE"],
      ...["-addext", "subjectAltName=DNS:localhost,DNS:console.test"],
    ]);
  }

  async start(directory, redirectUris) {
    await this.#certify(directory);
    const home = process.env.KEYCLOAK_HOME;
    const httpPort = await freePort();
    const httpsPort = await freePort();
    // A browser takes `localhost` and the console's address for different sites, as in production.
    this.url = `https://localhost:${httpsPort}`;
    this.plainUrl = `http://127.0.0.1:${httpPort}`;
    this.issuer = `${this.url}/realms/main`;
    this.tokenUrl = `${this.issuer}/protocol/openid-connect/token`;
    this.keysUrl = `${this.issuer}/protocol/openid-connect/certs`;
    // `kc.sh` would leave its Java process behind when it is killed.
    const command = [
      ...["java", "-Xmx768m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", `-Dkc.home.dir=${home}`],
      ...["-Djava.util.logging.manager=org.jboss.logmanager.LogManager", "-jar", join(home, "lib/quarkus-run.jar")],
      ...["start", "--optimized", "--cache=local", "--http-host=127.0.0.1", `--hostname=${this.url}`],
      ...["--http-enabled=true", `--http-port=${httpPort}`, `--https-port=${httpsPort}`],
      ...[`--https-certificate-file=${this.certificate}`, `--https-certificate-key-file=${this.key}`],
      ...["--bootstrap-admin-username=admin", "--bootstrap-admin-password=admin"],
    ];
    start(command, join(directory, "keycloak.log"));
    await until("Keycloak's port", () => fetch(this.plainUrl, { redirect: "manual" }), 5 * TIMEOUT_MS);
    await until("Keycloak", () => this.#admin("GET", "/master"));
    await this.#admin("POST", "", realm(redirectUris));
  }

  async #token(realm, form) {
    const url = `${this.plainUrl}/realms/${realm}/protocol/openid-connect/token`;
    return (await (await fetch(url, { method: "POST", body: new URLSearchParams(form) })).json()).access_token;
  }

  tokenOf(client) {
    return this.#token("main", {
      grant_type: "client_credentials",
      client_id: client,
      client_secret: `${client}-secret`,
    });
  }

  async #admin(method, path, body) {
    const form = { grant_type: "password", client_id: "admin-cli", username: "admin", password: "admin" };
    const headers = {
      authorization: `Bearer ${await this.#token("master", form)}`,
      "content-type": "application/json",
    };
    const response = await fetch(`${this.plainUrl}/admin/realms${path}`, {
      method,
      headers,
      body: JSON.stringify(body),
    });
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${await response.text()}`);
    return response;
  }

  /** Publishes a key. If it is active, it signs all new tokens. Gives a function that activates it. */
  async addKey(priority, { isActive }) {
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    const component = (active) => ({
      ...{ name: `key-${priority}`, providerId: "rsa", providerType: "org.keycloak.keys.KeyProvider" },
      config: {
        priority: [`${priority}`],
        active: [`${active}`],
        privateKey: [privateKey.export({ type: "pkcs1", format: "pem" })],
      },
    });
    const created = await this.#admin("POST", "/main/components", component(isActive));
    const id = created.headers.get("location").split("/").at(-1);
    return () => this.#admin("PUT", `/main/components/${id}`, component(true));
  }

  async removeFirstKey() {
    const [{ id }] = await (await this.#admin("GET", "/main/components?name=rsa-generated")).json();
    await this.#admin("DELETE", `/main/components/${id}`);
  }

  async endSessions(username) {
    const [{ id }] = await (await this.#admin("GET", `/main/users?username=${username}&exact=true`)).json();
    await this.#admin("POST", `/main/users/${id}/logout`);
  }
}
