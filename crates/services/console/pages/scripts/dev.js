// The development server: `npm run dev -- CONSOLE_URL [PORT]`.
// It builds the source again at each page load, and passes everything outside /ui/ on to a running console.

import { createServer, request } from "node:http";
import { extname } from "node:path";
import { bundle } from "./bundle.js";

const TYPES = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml" };
const [target = "http://127.0.0.1:8080", port = "0"] = process.argv.slice(2);
let files = new Map();

function passOn(incoming, outgoing) {
  const { method, headers, url: path } = incoming;
  const passed = request(target, { method, headers, path }, (answer) => {
    outgoing.writeHead(answer.statusCode, answer.headers).flushHeaders();
    answer.pipe(outgoing);
  });
  passed.on("error", () => outgoing.destroy());
  outgoing.on("close", () => passed.destroy());
  incoming.pipe(passed);
}

async function servePage(incoming, outgoing) {
  let name = incoming.url.match(/^\/ui\/assets\/([\w.]+)$/)?.[1];
  if (!files.has(name)) {
    files = await bundle({ isMinified: false });
    name = "index.html";
  }
  outgoing.writeHead(200, { "Content-Type": `${TYPES[extname(name)] ?? "text/plain"}; charset=utf-8` });
  outgoing.end(files.get(name));
}

const server = createServer((incoming, outgoing) => {
  if (!incoming.url.startsWith("/ui/")) return passOn(incoming, outgoing);
  servePage(incoming, outgoing).catch((error) => outgoing.writeHead(500).end(error.message));
});
server.listen(Number(port), "127.0.0.1", () => console.log(`http://127.0.0.1:${server.address().port}/ui/`));
