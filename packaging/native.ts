import { existsSync } from "node:fs";
import { cp, readFile, writeFile } from "node:fs/promises";
import { join, relative } from "node:path";
import { cachedPackage } from "./fetch.ts";
import { ARCHITECTURES, type Architecture } from "./node.ts";

/** npm installs only this machine's binaries of koffi, so the others are fetched. */
export const KOFFI = {
  version: "3.5.1",
  integrity: {
    x64: "sha512-JgonkVeXsic592tPyo7SWPouzxYRUi3dwHZwa7YY+Vkji1IYhz5CtmRzu8OP2wEINinPi1LtNDsvpa0y+a8MwA==",
    arm64:
      "sha512-8vw6pFLGK4qkdY5q4NiWPOFKs0sNTREkxdyi41EpCSusGEEPmCIdJ5bbGxviY4ccoE2+P5VHqFZbl+y6hqkQWA==",
  },
} as const;

/** A package outside of the bundle. Its native part is loaded from its own folder. */
interface NativePackage {
  readonly name: string;
  /** Has a folder for each system. */
  readonly binaries: string;
  /** The folders for an architecture. The first has the binary for glibc. */
  readonly systems: (architecture: Architecture) => readonly [string, ...string[]];
  /** Finds the systems' folders if they are not in `binaries`. */
  readonly elsewhere?: (home: string, architecture: Architecture) => Promise<string>;
  /** Files and folders that only its build needs. */
  readonly sources: RegExp;
}

const NATIVE_PACKAGES: readonly NativePackage[] = [
  {
    name: "classic-level",
    binaries: "prebuilds",
    systems: architecture => [`linux-${architecture}`],
    sources: /^(binding\.cc|binding\.gyp|deps)$/,
  },
  {
    name: "koffi",
    binaries: "build/koffi",
    systems: koffiSystems,
    elsewhere: koffiBinaries,
    sources: /^(cnoke\.cjs|doc|lib|vendor|src\/.*\.(?!c?js$)\w+)$/,
  },
];

function koffiSystems(architecture: Architecture): readonly [string, string] {
  return [`linux_${architecture}`, `musl_${architecture}`];
}

async function koffiBinaries(home: string, architecture: Architecture): Promise<string> {
  const name = `@koromix/koffi-linux-${architecture}`;
  const installed = join(home, "node_modules", name);
  if (existsSync(installed)) return installed;
  const wanted = { name, version: KOFFI.version, paths: koffiSystems(architecture) };
  return cachedPackage(wanted, KOFFI.integrity[architecture]);
}

/**
 * Copies the native packages and their dependencies from the swarmd in `home` to that in `lib`, without
 * sources and the binaries of other systems. Only the daemon needs them, so `all` means Linux.
 */
export async function placeNativePackages(
  home: string,
  lib: string,
  architecture: Architecture | "all",
): Promise<void> {
  for (const { name, binaries, systems, elsewhere, sources } of NATIVE_PACKAGES) {
    const [folder, target] = [join(home, "node_modules", name), join(lib, "node_modules", name)];
    const isNeeded = (file: string): boolean => file !== binaries && !sources.test(file);
    for (const needed of await withDependencies(home, name)) {
      await cp(join(home, "node_modules", needed), join(lib, "node_modules", needed), {
        recursive: true,
        filter: path => isNeeded(relative(folder, path)),
      });
    }
    for (const wanted of architecture === "all" ? ARCHITECTURES : [architecture]) {
      const [own, [glibc]] = [join(folder, binaries), systems(wanted)];
      const from = existsSync(join(own, glibc)) ? own : await elsewhere?.(home, wanted);
      if (from === undefined)
        throw new Error(`this installation of swarmd has no programs for ${wanted}`);
      for (const system of architecture === "all" ? systems(wanted) : [glibc])
        await cp(join(from, system), join(target, binaries, system), { recursive: true });
    }
    await removeInstallSteps(join(target, "package.json"));
  }
}

/** Even for a bundled package, npm would run a compiler if no binary fits, and fetch optional packages. */
async function removeInstallSteps(manifest: string): Promise<void> {
  const fields: Readonly<Record<string, unknown>> = JSON.parse(await readFile(manifest, "utf8"));
  const { scripts: _scripts, gypfile: _gypfile, optionalDependencies: _optional, ...rest } = fields;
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
