import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { LabError } from "./errors.ts";
import { isInstalled } from "./preflight.ts";

/**
 * Other Docker Engines than this machine's: those of other Debian releases, with all programs that an
 * Engine and swarmd start. A host has the release's `/usr` in place of the machine's.
 */

/** The release with the newest Engine. */
export const NEWEST_RELEASE = "sid";
export const CACHE = "/var/cache/swarmd-lab";
const PACKAGES = [
  ...["docker.io", "docker-cli", "docker-buildx", "nftables", "iptables", "iproute2", "conntrack"],
  ...["wireguard-tools", "wireguard-go", "procps", "kmod", "busybox-static"],
  // For tests that run on a host, and for Node.js.
  ...["curl", "openssl", "libstdc++6"],
];

/**
 * How Engine 29.0 starts, which Debian does not have yet: images are in containerd's store, and
 * requests of API versions before 1.44 are refused.
 */
const LIKE_29 = {
  args: ["--feature", "containerd-snapshotter=true"],
  env: { DOCKER_MIN_API_VERSION: "1.44" },
};

interface EngineStart {
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
}

/** `engine` is a release, or `RELEASE:29`: its Engine started like Engine 29.0. */
export function engineStart(engine: string | undefined): EngineStart {
  return engine?.endsWith(":29") ? LIKE_29 : { args: [], env: {} };
}

function usrOf(engine: string): string {
  const [, release] = /^([a-z]+)(?::29)?$/.exec(engine) ?? [];
  if (release !== undefined) return join(CACHE, release, "usr");
  throw new LabError(`"${engine}" is no Debian release`);
}

export function isPrepared(release: string): boolean {
  return existsSync(usrOf(release));
}

export function hasBuildx(release: string): boolean {
  return existsSync(join(usrOf(release), "libexec/docker/cli-plugins/docker-buildx"));
}

/** The folder that hosts with this Engine have as `/usr`. */
export function preparedUsr(engine: string): string {
  if (isPrepared(engine)) return usrOf(engine);
  const [release] = engine.split(":");
  throw new LabError(`no Engine of ${release} here: \`npm run lab -- prepare ${release}\` first`);
}

/** The folder of the release's programs, if it is prepared. */
export function preparedPrograms(release: string): string {
  return join(usrOf(release), "bin");
}

/** Fetches a release's packages, some 500 MB, unless they are here. */
export function prepareEngine(release: string): void {
  if (isPrepared(release)) return;
  if (!isInstalled("debootstrap")) {
    throw new LabError("debootstrap is missing (`sudo sh scripts/bootstrap.sh lab` installs it)");
  }
  const fresh = join(CACHE, `${release}.new`);
  rmSync(fresh, { recursive: true, force: true });
  mkdirSync(fresh, { recursive: true });
  const args = ["--variant=minbase", `--include=${PACKAGES.join(",")}`, release, fresh];
  const { status } = spawnSync("debootstrap", args, { stdio: "inherit" });
  if (status !== 0) throw new LabError(`debootstrap could not make ${release}`);
  // Tests and swarmd run with this process's Node.js.
  cpSync(process.execPath, join(fresh, process.execPath));
  const usr = usrOf(release);
  mkdirSync(dirname(usr), { recursive: true });
  renameSync(join(fresh, "usr"), usr);
  rmSync(fresh, { recursive: true });
}
