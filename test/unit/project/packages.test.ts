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

t.test("the built program uses the packages on which it is built", async t => {
  const { metafile } = await build({ ...PROGRAM, outdir: "dist", write: false, metafile: true });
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

t.test("the build refuses a package that an audit would omit", async t => {
  const folders = Object.keys(USERS).map(name => `node_modules/${name}`);
  t.doesNotThrow(() => checkAudited(folders));
  t.throws(() => checkAudited([...folders, "node_modules/tap"]), /contains node_modules\/tap: /);
});
