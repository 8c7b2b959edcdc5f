// Runs the scenarios in Chromium against one cluster. They start in the order of their names, a few at a time.
// A scenario that exports `isAlone` has the cluster to itself.
//
//   BARNABAS_BINARY=... node tests/run.js [--screenshots] [--source] [WORD]...
//
// `--source` gives the browser the source as it is now, instead of the bundle in the binary.
// With KAFKA_CLASS_PATH the nodes are Apache Kafka. Logs and pictures go to target/console.

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { inspect, parseArgs } from "node:util";
import { gunzipSync } from "node:zlib";
import { chromium } from "playwright-core";
import { bundle, root } from "../scripts/bundle.js";
import { Cluster } from "./cluster.js";
import { run, stopAll } from "./processes.js";
import { Visitor } from "./visitor.js";

const AT_A_TIME = 3;
const SCENARIO_TIMEOUT_MS = 600_000;
const EXCERPT_LENGTH = 150;

const { values: flags, positionals: words } = parseArgs({
  options: { screenshots: { type: "boolean" }, source: { type: "boolean" } },
  allowPositionals: true,
});
const folder = join(root, "../../../../target/console");
const screenshots = flags.screenshots && join(folder, "screenshots");
const assets = flags.source && (await bundle({ isMinified: false }));

/** The failures come again at the very end, where a log that is cut short still has them. */
const reports = [];
process.on("exit", () => {
  if (reports.length > 0)
    console.log(`\nThe logs and a picture of each failure are in ${folder}\n\n${reports.join("\n\n")}`);
});

async function checkEmbeddedBundle(url) {
  for (const name of ["app.js", "app.css"]) {
    const served = await (await fetch(`${url}/ui/assets/${name}`)).text();
    const committed = gunzipSync(readFileSync(join(root, "dist", `${name}.gz`))).toString();
    assert.ok(served === committed, `the binary has another ${name} than dist/: build it again`);
  }
}

async function timeout() {
  await sleep(SCENARIO_TIMEOUT_MS, undefined, { ref: false });
  throw new Error(`the scenario has not ended within ${SCENARIO_TIMEOUT_MS / 1000} s`);
}

/** A failure sets the exit code, and leaves a picture of each browser. */
async function play(name, scenario, browser, cluster) {
  const visitors = [];
  const visit = async (options) => {
    visitors.push(await Visitor.open(browser, { url: cluster.url, screenshots, assets, ...options }));
    return visitors.at(-1);
  };
  const began = performance.now();
  const failures = await Promise.race([scenario({ cluster, visit }), timeout()]).then(
    () => [],
    (error) => [error],
  );
  failures.push(...new Set(visitors.flatMap((visitor) => visitor.problems)));
  console.log(
    `${failures.length > 0 ? "FAILED" : "ok"} ${name} (${((performance.now() - began) / 1000).toFixed(1)} s)`,
  );
  for (const failure of failures) {
    console.log(failure);
    reports.push(`FAILED ${name}: ${typeof failure === "string" ? failure : inspect(failure)}`);
  }
  for (const [index, { page }] of visitors.entries()) {
    if (failures.length > 0) {
      await page.screenshot({ path: join(folder, `failed-${name}-${index}.png`), caret: "initial" });
      const shown = await page.evaluate(() => (document.querySelector("main") ?? document.body).textContent);
      reports.push(`${page.url()} showed: ${ends(shown.replaceAll(/\s+/g, " "))}`);
    }
    await page.context().close();
  }
  if (failures.length > 0) {
    reports.push(cluster.lastWarnings());
    process.exitCode = 1;
  }
}

/** The start and the end of a long text. */
function ends(text) {
  return text.length > 2 * EXCERPT_LENGTH ? `${text.slice(0, EXCERPT_LENGTH)}\n…${text.slice(-EXCERPT_LENGTH)}` : text;
}

async function playAll(names, browser, cluster) {
  const playing = new Set();
  for (const name of names) {
    const { default: scenario, isAlone } = await import(`./scenarios/${name}`);
    while (playing.size >= (isAlone ? 1 : AT_A_TIME)) await Promise.race(playing);
    const end = play(name, scenario, browser, cluster).finally(() => playing.delete(end));
    playing.add(end);
    if (isAlone) await end;
  }
  await Promise.all(playing);
}

const all = readdirSync(join(root, "tests/scenarios")).sort();
const chosen = all.filter((name) => words.length === 0 || words.some((word) => name.includes(word)));
assert.ok(process.env.BARNABAS_BINARY, "set BARNABAS_BINARY, or run `cargo xtask interop pages`");
assert.ok(chosen.length > 0, `no scenario matches; there are ${all.join(", ")}`);
rmSync(folder, { recursive: true, force: true });
mkdirSync(screenshots || folder, { recursive: true });
const executablePath = (await run(["which", "chromium"])).trim();
const browser = await chromium.launch({ executablePath });
const cluster = new Cluster(folder);
try {
  await cluster.start();
  if (!assets) await checkEmbeddedBundle(cluster.url);
  await playAll(chosen, browser, cluster);
} catch (error) {
  reports.push(`FAILED: ${inspect(error)}`);
  process.exitCode = 1;
} finally {
  await Promise.all([browser.close(), stopAll()]);
}
if (!process.exitCode) for (const { id } of cluster.nodes) rmSync(join(folder, `node-${id}`), { recursive: true });
