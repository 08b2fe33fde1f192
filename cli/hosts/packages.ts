import { existsSync, statSync } from "node:fs";
import { mkdir, mkdtempDisposable, readdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { buildId } from "../../packaging/build-id.ts";
import { cacheFolder } from "../../packaging/cache.ts";
import {
  buildOf,
  DEBIAN_LAYOUT,
  debianFileName,
  makeDebianPackage,
} from "../../packaging/debian.ts";
import { withFiles } from "../../packaging/make.ts";
import type { Architecture } from "../../packaging/node.ts";
import { PRODUCT_VERSION } from "../../src/base/version.ts";
import { minorOf, OWN_VERSION } from "../../src/model/state/versions.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import type { Build } from "./core/builds.ts";

/** Our names of the architectures that `uname -m` prints. */
const ARCHITECTURES: Readonly<Record<string, Architecture>> = { x86_64: "x64", aarch64: "arm64" };

/** Finds or makes the package of swarmd that hosts install. */
export class PackageSource {
  readonly #given: string | null;
  readonly #made = new Map<Architecture, Promise<string>>();

  /** `given`: a package, or a folder with packages. Null: this swarmd makes packages of itself. */
  constructor(given: string | null) {
    if (given !== null && !existsSync(given)) {
      throw new CliError(`${given} does not exist`, EXIT_USAGE);
    }
    this.#given = given;
  }

  /**
   * Returns the build in the packages. Throws if it is from another release, because only the command of
   * that release knows how to upgrade to it, and works with its cluster.
   */
  async build(): Promise<Build> {
    if (this.#given === null) return { version: PRODUCT_VERSION, id: await buildId() };
    const file = statSync(this.#given).isDirectory() ? somePackage(this.#given) : this.#given;
    const build = await buildOf(file);
    if (build === null) throw new CliError(`${file} is not a package of swarmd`, EXIT_USAGE);
    if (minorOf(build.version) === OWN_VERSION) return build;
    throw new CliError(
      `${file} has swarmd ${build.version}, but this command is ${PRODUCT_VERSION}: ` +
        `install ${build.version} on this machine, and use its command`,
    );
  }

  /** Returns the path of the package for a host. `machine` is what `uname -m` prints there. */
  async debian(machine: string): Promise<string> {
    const architecture = ARCHITECTURES[machine];
    if (architecture === undefined) throw new CliError(`there is no package for ${machine}`);
    if (this.#given === null) {
      return this.#made.getOrInsertComputed(architecture, makePackage);
    }
    if (!statSync(this.#given).isDirectory()) return this.#given;
    const path = join(this.#given, debianFileName(architecture));
    if (existsSync(path)) return path;
    throw new CliError(`${path} does not exist`);
  }
}

function somePackage(folder: string): string {
  const names = Object.values(ARCHITECTURES).map(debianFileName);
  const path = names.map(name => join(folder, name)).find(existsSync);
  if (path !== undefined) return path;
  throw new CliError(`there is no package of swarmd ${PRODUCT_VERSION} in ${folder}`);
}

/** Makes the package once for each build of this program. */
async function makePackage(architecture: Architecture): Promise<string> {
  const folder = join(cacheFolder(), "packages");
  const name = debianFileName(architecture);
  const path = join(folder, `${await buildId()}-${name}`);
  if (existsSync(path)) return path;
  await mkdir(folder, { recursive: true });
  await using fresh = await mkdtempDisposable(join(folder, "making-"));
  try {
    await withFiles(DEBIAN_LAYOUT, architecture, root =>
      makeDebianPackage(root, architecture, join(fresh.path, name), "normal"),
    );
    for (const old of await readdir(folder)) if (old.endsWith(name)) await rm(join(folder, old));
    await rename(join(fresh.path, name), path);
    return path;
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    throw new CliError(
      `cannot build a package for ${architecture} (${error.message}): add --package with one`,
    );
  }
}
