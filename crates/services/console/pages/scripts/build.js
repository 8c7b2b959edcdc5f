// Checks that `dist/` is what the source gives. With `--write` it writes the files that differ.
// It compares unpacked contents, because versions of zlib compress differently.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { bundle, root } from "./bundle.js";

const dist = join(root, "dist");
mkdirSync(dist, { recursive: true });
for (const [name, content] of await bundle({ isMinified: true })) {
  const path = join(dist, `${name}.gz`);
  if (existsSync(path) && gunzipSync(readFileSync(path)).equals(content)) continue;
  if (process.argv.includes("--write")) {
    writeFileSync(path, gzipSync(content, { level: 9 }));
    console.log(`wrote dist/${name}.gz`);
  } else {
    console.error(`dist/${name}.gz is not what the source gives: run \`npm run build\` and commit the result`);
    process.exitCode = 1;
  }
}
