import { existsSync } from "node:fs";
import { cp, readFile, writeFile } from "node:fs/promises";
import { basename, dirname, join, relative } from "node:path";
import type { Architecture } from "./node.ts";

/** A package outside of the bundle. Its native part is loaded from its own folder. */
interface NativePackage {
  readonly name: string;
  /** Has a folder for each system. */
  readonly binaries: string;
  readonly system: (architecture: Architecture) => string;
  /** Files and folders that only its build needs. */
  readonly sources: readonly string[];
}

const NATIVE_PACKAGES: readonly NativePackage[] = [
  {
    name: "classic-level",
    binaries: "prebuilds",
    system: architecture => `linux-${architecture}`,
    sources: ["binding.cc", "binding.gyp", "deps"],
  },
  {
    name: "koffi",
    binaries: "build/koffi",
    system: architecture => `linux_${architecture}`,
    sources: ["doc", "lib", "src", "vendor"],
  },
];
/** The systems on which the daemon runs. The command line needs no native part. */
const LINUX = /^(linux|musl)[-_](x64|arm)/;

/**
 * Copies the native packages and their dependencies from the swarmd in `home` to that in `lib`, without
 * sources and the binaries of other systems.
 */
export async function placeNativePackages(
  home: string,
  lib: string,
  architecture: Architecture | "all",
): Promise<void> {
  for (const { name, binaries, system, sources } of NATIVE_PACKAGES) {
    const folder = join(home, "node_modules", name);
    if (architecture !== "all" && !existsSync(join(folder, binaries, system(architecture)))) {
      throw new Error(`this installation of swarmd has no programs for ${architecture}`);
    }
    const isWanted = (found: string): boolean =>
      architecture === "all" ? LINUX.test(found) : found === system(architecture);
    const isNeeded = (file: string): boolean =>
      dirname(file) === binaries ? isWanted(basename(file)) : !sources.includes(file);
    for (const needed of await withDependencies(home, name)) {
      await cp(join(home, "node_modules", needed), join(lib, "node_modules", needed), {
        recursive: true,
        filter: path => isNeeded(relative(folder, path)),
      });
    }
    await removeBuildSteps(join(lib, "node_modules", name, "package.json"));
  }
}

/** npm runs those of bundled packages too, and they start a compiler if no binary fits. */
async function removeBuildSteps(manifest: string): Promise<void> {
  const fields: Readonly<Record<string, unknown>> = JSON.parse(await readFile(manifest, "utf8"));
  const { scripts: _scripts, gypfile: _gypfile, ...rest } = fields;
  await writeFile(manifest, `${JSON.stringify(rest, null, 2)}\n`);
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
