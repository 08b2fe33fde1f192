import { compareVersions, type MinorVersion, minorOf } from "../../../src/model/state/versions.ts";
import type { SwarmdFacts } from "./facts.ts";

/** What a package installs. */
export interface Build {
  /** Such as `0.9.1` or `0.9.0-rc.1`. */
  readonly version: string;
  /** Tells builds of one version apart. */
  readonly id: string;
}

/** A host without the package has no id of its build, so its version must do. */
export function hasBuild(swarmd: SwarmdFacts, { version, id }: Build): boolean {
  return swarmd.version === version && (swarmd.build === id || !swarmd.isPackaged);
}

/** Whether the build is older than the version that a host has. */
export function isDowngrade(swarmd: SwarmdFacts, build: Build): boolean {
  // A release sorts after its candidates.
  const key = (version: string): string => (version.includes("-") ? version : `${version}-z`);
  const order = key(build.version).localeCompare(key(swarmd.version), "en", { numeric: true });
  return minorOf(swarmd.version) !== null && order < 0;
}

/** Whether the version is known, and belongs to a release before `release`. */
export function isBefore(version: string, release: MinorVersion): boolean {
  const own = minorOf(version);
  return own !== null && compareVersions(own, release) < 0;
}
