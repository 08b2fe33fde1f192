import { existsSync } from "node:fs";
import { chmod, copyFile, cp, mkdir, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join, relative, resolve } from "node:path";
import { build, type Plugin } from "esbuild";
import { SCRIPT_HEAD } from "./node-flags.ts";

/**
 * `dist/swarmd.js` is a small entry that answers at once. It loads other files when a command needs
 * them; the daemon is one of them. Only the native packages are not bundled, because an installation
 * by npm needs them. All others are devDependencies.
 *
 * Node.js keeps the text of all files in memory, on all nodes. So what swarmd never calls is left
 * out: the reader of .proto files of grpc-js, which only its debug services need.
 */
const withoutUnused: Plugin = {
  name: "without-unused",
  setup(context) {
    context.onResolve({ filter: /^@grpc\/proto-loader$/ }, ({ path }) => ({
      path,
      namespace: "left-out",
    }));
    context.onLoad({ filter: /.*/, namespace: "left-out" }, () => ({
      contents: "module.exports = {};",
    }));
  },
};

/**
 * `import` reads each export of a module. Two modules of Node.js load others only when such an
 * export is read: node:http its WebSocket client (65 ms of CPU time at each start, with Node.js
 * 24), and node:process the standard streams. `require` does not read them.
 */
const requiredModules: Plugin = {
  name: "required-modules",
  setup(context) {
    context.onResolve({ filter: /^node:(http|process)$/ }, ({ path, kind }) =>
      kind === "require-call" ? undefined : { path, namespace: "required" },
    );
    context.onLoad({ filter: /.*/, namespace: "required" }, ({ path }) => ({
      contents: `module.exports = require("${path}");`,
    }));
  },
};

/**
 * A short command spends 1 ms of CPU on each file that it loads. So all modules that every command
 * needs go into one file: esbuild does this for modules that all files loaded later import, too.
 */
const oneFileForAll: Plugin = {
  name: "one-file-for-all",
  setup(context) {
    const program = resolve("cli/program.ts");
    context.onResolve({ filter: /^\./ }, ({ kind, path, resolveDir }) =>
      kind === "dynamic-import" ? { path: join(resolveDir, path), namespace: "later" } : undefined,
    );
    context.onLoad({ filter: /.*/, namespace: "later" }, ({ path }) => ({
      contents: `import "${program}"; export * from "${path}";`,
      resolveDir: dirname(path),
    }));
  },
};

const REQUIRE =
  "import { createRequire as __createRequire } from 'node:module';\nimport { dirname as __dirnameOf } from 'node:path';\nimport { fileURLToPath as __toPath } from 'node:url';\nconst require = __createRequire(import.meta.url);\nconst __filename = __toPath(import.meta.url);\nconst __dirname = __dirnameOf(__filename);";

/**
 * The build is made in another folder and then moved file by file, so that a swarmd that starts
 * meanwhile finds all its files.
 */
const DIST = "dist";
const building = `${DIST}.building-${process.pid}`;

await build({
  entryPoints: { swarmd: "cli/main.ts" },
  outdir: building,
  bundle: true,
  splitting: true,
  platform: "node",
  target: "node20",
  format: "esm",
  external: ["classic-level", "koffi"],
  plugins: [withoutUnused, requiredModules, oneFileForAll],
  sourcemap: process.argv.includes("--sourcemap") ? "linked" : false,
  minifySyntax: true,
  minifyWhitespace: true,
  legalComments: "none",
  chunkNames: "chunk-[hash]",
  banner: { js: SCRIPT_HEAD + REQUIRE },
});
await chmod(join(building, "swarmd.js"), 0o755);

/** The page of `swarmd ui`. The terminal is a separate file, because most visits do not need it. */
await build({
  entryPoints: ["ui/main.tsx", "ui/style.css"],
  outdir: join(building, "ui"),
  bundle: true,
  splitting: true,
  format: "esm",
  target: "es2022",
  tsconfig: "ui/tsconfig.json",
  minify: true,
  legalComments: "none",
  chunkNames: "chunk-[hash]",
});
for (const file of ["index.html", "icon.svg"])
  await copyFile(`ui/${file}`, join(building, "ui", file));
/** `swarmd up` makes packages of itself. */
for (const name of ["debian", "swarmd.service", "swarmd.socket"])
  await cp(join("packaging", name), join(building, "packaging", name), { recursive: true });
await putInPlace();

/** Files that refer to others are moved after them, and unused ones are removed last. */
async function putInPlace(): Promise<void> {
  const files = (await filesOf(building)).sort((a, b) => Number(isEntry(a)) - Number(isEntry(b)));
  const old = existsSync(DIST) ? await filesOf(DIST) : [];
  for (const file of files) {
    await mkdir(dirname(join(DIST, file)), { recursive: true });
    await rename(join(building, file), join(DIST, file));
  }
  for (const file of old) if (!files.includes(file)) await rm(join(DIST, file));
  await rm(building, { recursive: true });
}

async function filesOf(folder: string): Promise<string[]> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const files = entries.filter(entry => entry.isFile());
  return files.map(entry => relative(folder, join(entry.parentPath, entry.name)));
}

function isEntry(file: string): boolean {
  return !basename(file).startsWith("chunk-");
}
