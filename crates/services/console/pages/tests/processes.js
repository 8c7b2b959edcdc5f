// Starts programs that end with this process, and waits for conditions.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { openSync, readFileSync } from "node:fs";
import { createServer } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { promisify } from "node:util";

/** How long any one step may take. Only a failure waits that long. */
export const TIMEOUT_MS = Number(process.env.TIMEOUT_SECONDS ?? 120) * 1000;

// A node would take these variables for settings, and a tool for its login.
const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(BARNABAS|KAFKA)_/.test(name)));
const running = new Set();
let nextPort = 24_000 + (process.pid % 200) * 30;

/** A free port below the range of outgoing connections, so that none takes it while its node restarts. */
export async function freePort() {
  for (;;) {
    const server = createServer().listen(nextPort++, "127.0.0.1");
    try {
      await once(server, "listening");
    } catch (error) {
      if (error.code === "EADDRINUSE") continue;
      throw error;
    }
    const { port } = server.address();
    await once(server.close(), "close");
    return port;
  }
}

/** Starts a program that writes to the file `log`. It must run until `stop`. The kernel kills it if this process dies. */
export function start(command, log) {
  const output = openSync(log, "a");
  const child = spawn("setpriv", ["--pdeathsig", "KILL", ...command], { env, stdio: ["ignore", output, output] });
  running.add(child);
  child.on("exit", (status, signal) => {
    running.delete(child);
    if (child.killed) return;
    const end = readFileSync(log, "utf8").slice(-2000);
    process.on("exit", () =>
      console.log(`FAILED: ${command.join(" ")} ended by itself with ${status ?? signal}\n${end}`),
    );
    process.exit(1);
  });
  return child;
}

export async function stop(child, signal = "SIGKILL") {
  if (!running.has(child)) return;
  child.kill(signal);
  await once(child, "exit");
}

export function stopAll() {
  return Promise.all([...running].map((child) => stop(child)));
}

/** Runs a program to its end, and gives its output. `input` is a text or a stream. */
export async function run([program, ...rest], input, timeoutMs = TIMEOUT_MS) {
  const result = promisify(execFile)(program, rest, { env, timeout: timeoutMs, maxBuffer: 1 << 26 });
  if (input?.pipe) input.pipe(result.child.stdin);
  else result.child.stdin.end(input);
  return (await result).stdout;
}

/** Asks until the answer is true. An error counts as false. */
export async function until(what, ask, timeoutMs = TIMEOUT_MS) {
  const deadline = Date.now() + timeoutMs;
  let cause;
  while (Date.now() < deadline) {
    try {
      const answer = await ask();
      if (answer) return answer;
    } catch (error) {
      cause = error;
    }
    await pause(100);
  }
  throw new Error(`waited ${timeoutMs / 1000} s for ${what}`, { cause });
}
