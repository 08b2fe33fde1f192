import { readFile } from "node:fs/promises";
import { dirname, relative, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { type BuildFailure, build, formatMessages, type Plugin } from "esbuild";
import { TRANSLATED } from "./translated.ts";

/**
 * Translates test files, and all project files that they import, to JavaScript. From TypeScript,
 * the start of each test would take two seconds of processor time.
 */

/** The fields of `import.meta` with which modules find files beside them. */
const PLACE = {
  "import.meta.dirname": "__sourceDirname",
  "import.meta.filename": "__sourceFilename",
  "import.meta.url": "__sourceUrl",
};

/** Gives each module the path of its source instead of that of the JavaScript. */
const keepPlaces: Plugin = {
  name: "keep-places",
  setup(context) {
    context.onLoad({ filter: /\.ts$/ }, async ({ path }) => {
      const text = await readFile(path, "utf8");
      if (!text.includes("import.meta")) return { contents: text, loader: "ts" };
      const values = {
        __sourceDirname: dirname(path),
        __sourceFilename: path,
        __sourceUrl: pathToFileURL(path).href,
      };
      const constants = Object.entries(values)
        .map(([name, value]) => `const ${name} = ${JSON.stringify(value)};`)
        .join(" ");
      // On the first line, so that the other lines keep their numbers.
      return { contents: `${constants} ${text}`, loader: "ts" };
    });
  },
};

/** Unit tests share processes, so each file gets a root test of its own. */
export const SHARES_PROCESS = /^test\/unit\//;
const ROOT_TEST = resolve("test/support/root-test.ts");

const ownRootTest: Plugin = {
  name: "own-root-test",
  setup(context) {
    context.onResolve({ filter: /^tap$/ }, ({ importer }) => {
      const file = relative(process.cwd(), importer);
      if (!SHARES_PROCESS.test(file)) return null;
      return { path: file, namespace: "own-root-test" };
    });
    context.onLoad({ filter: /.*/, namespace: "own-root-test" }, ({ path }) => ({
      contents: `import { rootTest } from ${JSON.stringify(ROOT_TEST)};
        export default rootTest(${JSON.stringify(path)});`,
      resolveDir: dirname(ROOT_TEST),
    }));
  },
};

/**
 * Writes the JavaScript of test files or programs, and of their imports, into a folder. Returns the
 * errors, or an empty string.
 */
export async function translate(files: readonly string[], folder = TRANSLATED): Promise<string> {
  const { errors } = await build({
    entryPoints: [...files],
    outdir: folder,
    outbase: "test",
    chunkNames: "chunks/[hash]",
    bundle: true,
    splitting: true,
    packages: "external",
    platform: "node",
    target: "node26",
    format: "esm",
    define: PLACE,
    sourcemap: "linked",
    logLevel: "silent",
    plugins: [ownRootTest, keepPlaces],
  }).catch((failure: BuildFailure) => failure);
  return (await formatMessages(errors, { kind: "error" })).join("");
}
