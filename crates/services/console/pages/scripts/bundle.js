// Turns the source into the files that the console serves. The build and the development server share it.

import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

export const root = fileURLToPath(new URL("..", import.meta.url));
const source = join(root, "src");

/** Resolves `import "all-pages"` to the `register.tsx` of each folder, so that no file lists the folders. */
const allPages = {
  name: "all-pages",
  setup(plugin) {
    plugin.onResolve({ filter: /^all-pages$/ }, ({ path }) => ({ path, namespace: "all-pages" }));
    plugin.onLoad({ filter: /./, namespace: "all-pages" }, () => {
      const files = readdirSync(source)
        .sort()
        .map((folder) => `./${folder}/register.tsx`);
      const imports = files.filter((file) => existsSync(join(source, file))).map((file) => `import "${file}";`);
      return { contents: imports.join("\n"), resolveDir: source };
    });
  },
};

/** The licence of each library in the bundle. */
function licences() {
  const { dependencies } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const sections = Object.entries(dependencies).map(
    ([name, version]) => `${name} ${version}\n\n${readFileSync(join(root, "node_modules", name, "LICENSE"), "utf8")}`,
  );
  return ["The console's pages contain these libraries.\n", ...sections].join("\n");
}

/** Gives the content of each file by its name. */
export async function bundle({ isMinified }) {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: { app: "src/main.tsx" },
    outdir: "dist",
    bundle: true,
    write: false,
    format: "esm",
    target: ["chrome123", "firefox120", "safari17.5"],
    charset: "utf8",
    minify: isMinified,
    sourcemap: isMinified ? false : "inline",
    plugins: [allPages],
  });
  const output = (name) => Buffer.from(outputFiles.find((file) => file.path.endsWith(name)).contents);
  return new Map([
    ["index.html", readFileSync(join(source, "index.html"))],
    ["icon.svg", readFileSync(join(source, "icon.svg"))],
    ["app.js", output("app.js")],
    ["app.css", output("app.css")],
    ["licences.txt", Buffer.from(licences())],
  ]);
}
