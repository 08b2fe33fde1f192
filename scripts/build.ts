import { existsSync } from "node:fs";
import { chmod, copyFile, cp, mkdir, readdir, rename, rm, writeFile } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import { build } from "esbuild";
import { PROGRAM } from "./bundle.ts";
import { checkAudited, licencesOf, packagesIn } from "./bundled-packages.ts";

/**
 * The build is made in another folder and then moved file by file, so that a swarmd that starts
 * meanwhile finds all its files.
 */
const DIST = "dist";
const building = `${DIST}.building-${process.pid}`;

const sourcemap = process.argv.includes("--sourcemap") ? "linked" : false;
const program = await build({ ...PROGRAM, outdir: building, sourcemap, metafile: true });
await chmod(join(building, "swarmd.js"), 0o755);

/** The page of `swarmd ui`. The terminal is a separate file, because most visits do not need it. */
const page = await build({
  entryPoints: ["ui/main.tsx", "ui/style.css"],
  outdir: join(building, "ui"),
  bundle: true,
  splitting: true,
  format: "esm",
  target: "es2024",
  tsconfig: "ui/tsconfig.json",
  minify: true,
  legalComments: "none",
  chunkNames: "chunk-[hash]",
  metafile: true,
});
const packages = packagesIn([program.metafile, page.metafile]);
checkAudited(packages);
await writeFile(join(building, "LICENSES.txt"), licencesOf(packages));
for (const file of ["index.html", "icon.svg"])
  await copyFile(`ui/${file}`, join(building, "ui", file));
/** `swarmd up` makes packages of itself. */
for (const name of [
  "debian",
  "swarmd.service",
  "swarmd.socket",
  "swarmd-vpn.service",
  "wg-quick.conf",
])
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
