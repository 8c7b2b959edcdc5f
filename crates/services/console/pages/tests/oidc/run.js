// Runs the checks against one Keycloak and one node, in order. `cargo xtask interop oidc` sets the environment.
// Words choose the checks whose names contain them. Logs and pictures go to target/oidc.

import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { root } from "../../scripts/bundle.js";
import { freePort, run, stopAll, TIMEOUT_MS } from "../processes.js";
import { Visitor } from "../visitor.js";
import * as inBrowser from "./browser.js";
import * as withClients from "./clients.js";
import { Keycloak } from "./keycloak.js";
import { Node } from "./node.js";

const CHECKS = [
  inBrowser.aLiveViewOutlivesItsTokensUntilTheLogout,
  inBrowser.aclsDecideForAUserWithLargeTokensInChinese,
  inBrowser.aPublicClientWorksBehindAProxyThatEndsTls,
  inBrowser.mistakesSayWhatToFix,
  withClients.wrongCredentialsAreRefused,
  withClients.threeClientsReauthenticateThroughAKeyRotation,
  inBrowser.aNewKeyWorksAtOnceAndAnEndedSessionDoesNot,
];

const words = process.argv.slice(2);
const directory = join(root, "../../../../target/oidc");
rmSync(directory, { recursive: true, force: true });
mkdirSync(directory, { recursive: true });
const addresses = {};
for (const name of ["open", "clients", "people", "controller", "web", "registry", "spare"]) {
  addresses[name] = `127.0.0.1:${await freePort()}`;
}
const proxyUrl = `https://console.test:${await freePort()}`;
const keycloak = new Keycloak();
const node = new Node(directory);
const executablePath = (await run(["which", "chromium"])).trim();
const browser = await chromium.launch({ executablePath, args: ["--host-resolver-rules=MAP console.test 127.0.0.1"] });

async function play(check) {
  const visitors = [];
  const visit = async ({ url = node.url, locale = "en-US" } = {}) => {
    const context = await browser.newContext({ baseURL: url, locale, ignoreHTTPSErrors: true });
    context.setDefaultTimeout(TIMEOUT_MS);
    visitors.push(new Visitor(await context.newPage(), url, directory));
    return visitors.at(-1);
  };
  const failures = await check({ keycloak, node, visit, proxyUrl }).then(
    () => [],
    (error) => [error],
  );
  const isOfKeycloak = (problem) => problem.startsWith(`a request went to ${keycloak.url}/`);
  failures.push(...visitors.flatMap((visitor) => visitor.problems).filter((problem) => !isOfKeycloak(problem)));
  console.log(`${failures.length > 0 ? "FAILED" : "ok"} ${check.name}`, ...failures);
  for (const { page } of visitors) {
    if (failures.length > 0 && !page.isClosed())
      await page.screenshot({ path: join(directory, `failed-${check.name}.png`) });
    await page.context().close();
  }
  if (failures.length > 0) process.exitCode = 1;
}

try {
  const consoles = [`http://${addresses.web}`, `http://${addresses.spare}`, proxyUrl];
  await keycloak.start(
    directory,
    consoles.map((url) => `${url}/ui/sso`),
  );
  await node.start(keycloak, addresses);
  for (const check of CHECKS) {
    if (words.length === 0 || words.some((word) => check.name.includes(word))) await play(check);
  }
} finally {
  await Promise.all([browser.close(), stopAll()]);
}
