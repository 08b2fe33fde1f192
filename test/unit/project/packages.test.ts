import { build } from "esbuild";
import t from "tap";
import { PROGRAM } from "../../../scripts/bundle.ts";
import { checkAudited } from "../../../scripts/bundled-packages.ts";
import { NO_TIMEOUT } from "../../support/eventually.ts";

t.setTimeout(NO_TIMEOUT);

/** The packages on which swarmd is built, and the folder whose work each one does. */
const USERS = {
  "@grpc/grpc-js": "src/raft/",
  "classic-level": "src/raft/storage/",
  dockerode: "src/engine/",
  "node-forge": "src/pki/",
  ws: "cli/ui/",
};

const built = build({ ...PROGRAM, outdir: "dist", write: false, metafile: true });

t.test("the built program uses the packages on which it is built", async t => {
  const { metafile } = await built;
  const outputs = Object.values(metafile.outputs);
  const bundled = outputs.flatMap(({ inputs }) =>
    Object.entries(inputs).flatMap(([path, { bytesInOutput }]) => (bytesInOutput > 0 ? path : [])),
  );
  const external = outputs.flatMap(({ imports }) => imports.map(({ path }) => path));
  for (const [name, folder] of Object.entries(USERS)) {
    const isOfPackage = (path: string): boolean =>
      path === name || path.includes(`node_modules/${name}/`);
    // esbuild drops imports of types, and those that no code uses.
    const isUsed = bundled
      .filter(path => path.startsWith(folder))
      .some(path => metafile.inputs[path]?.imports.some(one => isOfPackage(one.path)));
    t.ok(isUsed, `${folder} uses ${name}`);
    t.ok([...bundled, ...external].some(isOfPackage), `the program loads ${name}`);
  }
});

t.test("Node.js 22 can parse what is loaded before the check of its version", async t => {
  const { metafile, outputFiles } = await built;
  const hasUsing = (path: string): boolean =>
    outputFiles.some(file => file.path.endsWith(path) && /\busing [\w$]+=/.test(file.text));
  const loaded = new Set(["dist/swarmd.js"]);
  for (const path of loaded)
    for (const one of metafile.outputs[path]?.imports ?? [])
      if (one.kind === "import-statement") loaded.add(one.path);
  t.strictSame([...loaded].filter(hasUsing), []);
  t.ok(Object.keys(metafile.outputs).some(hasUsing), "later files keep the native `using`");
});

t.test("the build refuses a package that an audit would omit", async t => {
  const folders = Object.keys(USERS).map(name => `node_modules/${name}`);
  t.doesNotThrow(() => checkAudited(folders));
  t.throws(() => checkAudited([...folders, "node_modules/tap"]), /contains node_modules\/tap: /);
});
