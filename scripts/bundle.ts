import { dirname, join, resolve } from "node:path";
import type { BuildOptions, Plugin } from "esbuild";
import { SCRIPT_HEAD } from "../packaging/node-flags.ts";

/**
 * `dist/swarmd.js` is a small entry that answers at once. It loads other files when a command needs
 * them; the daemon is one of them. Only the native packages are not bundled, because an installation
 * by npm needs them.
 *
 * Node.js keeps the text of all files in memory, on all nodes. So what swarmd never calls is left
 * out: the reader of .proto files of grpc-js, which only its debug services need, and what dockerode
 * needs for ssh, BuildKit, build contexts and coloured debug output. commander would load
 * node:child_process at each start, for subcommands that are other programs.
 */
const withoutUnused: Plugin = {
  name: "without-unused",
  setup(context) {
    context.onResolve(
      { filter: /^(@grpc\/proto-loader|protobufjs|ssh2|supports-color)$/ },
      ({ path }) => ({
        path,
        namespace: "left-out",
      }),
    );
    context.onResolve({ filter: /^node:child_process$/ }, ({ path, importer }) =>
      importer.includes("/node_modules/commander/") ? { path, namespace: "left-out" } : undefined,
    );
    context.onResolve({ filter: /^tar-fs$/ }, ({ path, importer }) =>
      importer.includes("/node_modules/dockerode/") ? { path, namespace: "left-out" } : undefined,
    );
    context.onLoad({ filter: /.*/, namespace: "left-out" }, () => ({
      contents: "module.exports = {};",
    }));
  },
};

/**
 * `import` reads each export of a module. Three modules of Node.js load others only when such an
 * export is read: node:http its WebSocket client (65 ms of CPU time at each start, with Node.js
 * 24), node:fs its streams and promises, and node:process the standard streams. `require` does not
 * read them.
 */
const requiredModules: Plugin = {
  name: "required-modules",
  setup(context) {
    context.onResolve({ filter: /^node:(fs|http|process)$/ }, ({ path, kind }) =>
      kind === "require-call" ? undefined : { path, namespace: "required" },
    );
    context.onLoad({ filter: /.*/, namespace: "required" }, ({ path }) => ({
      contents: `module.exports = require("${path}");`,
    }));
  },
};

const STAND_IN = "./src/daemon/stand-in.ts";

/**
 * A short command spends 1 ms of CPU on each file that it loads. So all modules that every command
 * needs go into one file: esbuild does this for modules that all files loaded later import, too.
 */
const oneFileForAll: Plugin = {
  name: "one-file-for-all",
  setup(context) {
    const program = resolve("cli/program.ts");
    context.onResolve({ filter: /^\./ }, ({ kind, path, resolveDir }) =>
      kind === "dynamic-import" || path === STAND_IN
        ? { path: join(resolveDir, path), namespace: "later" }
        : undefined,
    );
    context.onLoad({ filter: /.*/, namespace: "later" }, ({ path }) => ({
      contents: `import "${program}"; export * from "${path}";`,
      resolveDir: dirname(path),
    }));
  },
};

/** What bundled CommonJS packages expect. Each file begins with it, and each import costs time. */
const REQUIRE = `import { createRequire as __createRequire } from "node:module";
const { filename: __filename, dirname: __dirname } = import.meta;
const require = __createRequire(__filename);`;

/** How esbuild bundles the program. */
export const PROGRAM: BuildOptions = {
  entryPoints: { swarmd: "cli/main.ts", "stand-in": STAND_IN },
  bundle: true,
  splitting: true,
  platform: "node",
  target: "node26",
  format: "esm",
  external: ["classic-level", "koffi"],
  // yaml's build for Node.js is CommonJS, which cannot be trimmed, and reads the environment for each token.
  alias: { yaml: "./node_modules/yaml/browser/index.js" },
  plugins: [withoutUnused, requiredModules, oneFileForAll],
  minifySyntax: true,
  minifyWhitespace: true,
  legalComments: "none",
  chunkNames: "chunk-[hash]",
  banner: { js: SCRIPT_HEAD + REQUIRE },
};
