import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { chmod, cp, mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import { dirname, join, relative } from "node:path";
import { PRODUCT_VERSION } from "../src/base/version.ts";
import { homeFolder } from "./home.ts";
import { type Architecture, findRuntime } from "./node.ts";
import { startLine } from "./node-flags.ts";

/** A package outside of the bundle. Its native part is loaded from its own folder. */
interface NativePackage {
  readonly name: string;
  readonly nativeFolder: (architecture: Architecture) => string;
  /** Files and folders that only its build needs. */
  readonly sources: readonly string[];
}

const NATIVE_PACKAGES: readonly NativePackage[] = [
  {
    name: "classic-level",
    nativeFolder: architecture => `prebuilds/linux-${architecture}`,
    sources: ["binding.cc", "binding.gyp", "deps"],
  },
  {
    name: "koffi",
    nativeFolder: architecture => `build/koffi/linux_${architecture}`,
    sources: ["doc", "lib", "src", "vendor"],
  },
];
const DOCS = ["LICENSE", "copyright", "CHANGELOG.md", "README.md", "docs"];
/** Templates of units and of Debian's control files, in the built program. */
const TEMPLATES = "dist/packaging";

/** The places of an installation's files on a host. */
export interface Layout {
  readonly prefix: string;
  /** The folder of systemd's units. */
  readonly units: string;
  /** The files below the prefix. */
  readonly completions: Readonly<Record<"bash" | "zsh" | "fish", string>>;
}

/** Starts swarmd with the Node.js in the same folder, at any place. */
const LAUNCHER = `#!/bin/sh
lib=$(readlink -f "$0")
lib=\${lib%/bin/swarmd}
${startLine('"$lib/bin/node"', '"$lib/dist/swarmd.js"')}
`;

/** Places all files of swarmd for one architecture below `root`, as on a host. */
export async function placeFiles(
  root: string,
  layout: Layout,
  architecture: Architecture,
): Promise<void> {
  const prefix = join(root, layout.prefix);
  const home = homeFolder();
  await placeProgram(home, join(prefix, "lib/swarmd"), architecture);
  await mkdir(join(prefix, "bin"), { recursive: true });
  await symlink("../lib/swarmd/bin/swarmd", join(prefix, "bin/swarmd"));
  for (const name of ["swarmd.service", "swarmd.socket"]) {
    const unit = await readFile(template(name), "utf8");
    await write(join(root, layout.units, name), unit.replaceAll("/usr/local", layout.prefix));
  }
  const documents = existsSync(join(home, "docs")) ? home : join(home, "../../share/doc/swarmd");
  for (const doc of DOCS.filter(name => existsSync(join(documents, name)))) {
    await cp(join(documents, doc), join(prefix, "share/doc/swarmd", doc), { recursive: true });
  }
  for (const [shell, path] of Object.entries(layout.completions)) {
    const words = [join(home, "dist/swarmd.js"), "completion", shell];
    await write(join(prefix, path), execFileSync(process.execPath, words, { encoding: "utf8" }));
  }
}

export function template(name: string): string {
  return join(homeFolder(), TEMPLATES, name);
}

async function placeProgram(home: string, lib: string, architecture: Architecture): Promise<void> {
  for (const { name, nativeFolder } of NATIVE_PACKAGES) {
    if (existsSync(join(home, "node_modules", name, nativeFolder(architecture)))) continue;
    throw new Error(`this installation of swarmd has no programs for ${architecture}`);
  }
  const runtime = await findRuntime(home, architecture);
  await write(join(lib, "bin/node"), runtime.program);
  await write(join(lib, "bin/LICENSE.node"), runtime.licence);
  await write(join(lib, "bin/swarmd"), LAUNCHER);
  for (const program of ["node", "swarmd"]) await chmod(join(lib, "bin", program), 0o755);
  const description = { name: "swarmd", version: PRODUCT_VERSION, type: "module" };
  await write(join(lib, "package.json"), `${JSON.stringify(description)}\n`);
  await cp(join(home, "dist"), join(lib, "dist"), { recursive: true });
  for (const native of NATIVE_PACKAGES) await placePackage(native, { home, lib, architecture });
}

interface Place {
  /** The folder of the running swarmd. */
  readonly home: string;
  /** The folder of the new installation. */
  readonly lib: string;
  readonly architecture: Architecture;
}

/** Copies a package and its dependencies, without sources and the binaries of other systems. */
async function placePackage(
  { name, nativeFolder, sources }: NativePackage,
  { home, lib, architecture }: Place,
): Promise<void> {
  const native = nativeFolder(architecture);
  for (const needed of await withDependencies(home, name)) {
    const from = join(home, "node_modules", needed);
    const isNeeded = (file: string): boolean =>
      needed !== name ||
      (!sources.includes(file) && (dirname(file) !== dirname(native) || file === native));
    await cp(from, join(lib, "node_modules", needed), {
      recursive: true,
      filter: path => isNeeded(relative(from, path)),
    });
  }
}

/** Returns the folders of `name` and its dependencies in node_modules. */
async function withDependencies(
  home: string,
  name: string,
  found = new Set<string>(),
): Promise<Set<string>> {
  if (found.has(name)) return found;
  found.add(name);
  const manifest = await readFile(join(home, "node_modules", name, "package.json"), "utf8");
  const { dependencies = {} } = JSON.parse(manifest) as { dependencies?: Record<string, string> };
  for (const needed of Object.keys(dependencies)) await withDependencies(home, needed, found);
  return found;
}

async function write(path: string, content: string | Buffer): Promise<void> {
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, content);
}
