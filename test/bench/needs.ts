import { parseArgs } from "node:util";
import { CACHE, newestUnavailable } from "../lab/engines.ts";
import { type Need, programs } from "../lab/needs.ts";
import { labBlockers } from "../lab/preflight.ts";
import { programsUnavailable } from "../lab/programs.ts";
import { browserUnavailable } from "../support/browser-path.ts";
import { s3Unavailable } from "../support/s3-server.ts";
import { DOCKER_COMPOSE } from "../twin/twin.ts";

const LAB: readonly Need[] = [() => labBlockers().join(" ") || null, programs(["curl", "git"])];
const IMAGES = [...LAB, programsUnavailable];
const PROXY = programs(["haproxy", "openssl"]);
const STANDBY = programs(["mkfs.btrfs", "rsync"]);
const WRK = programs(["wrk"], "apt-get install wrk");
const TRAEFIK = programs(
  [`${CACHE}/traefik/bin/traefik`],
  `micromamba create -p ${CACHE}/traefik -c conda-forge traefik`,
);
const COMPOSE = programs(
  [process.env["DOCKER_COMPOSE"] ?? "docker-compose"],
  "set DOCKER_COMPOSE to the path of Docker Compose 2",
);
const NEWEST_COMPOSE: Need = () => DOCKER_COMPOSE.whyMissing || null;
const TIME = programs(["/usr/bin/time"], "apt-get install time");
const SSHD = programs(["/usr/sbin/sshd", "socat"], "apt-get install openssh-server socat");
const VISITORS = programs(
  ["unbound", "named", "firefox-esr"],
  "sudo sh scripts/bootstrap.sh visitor",
);

/** What each benchmark needs with these flags. */
export function benchNeeds(args: string[]) {
  const { only, peer, site, ssh } = parseArgs({
    args,
    options: { only: { type: "string" } },
    strict: false,
  }).values;
  const part = (name: string, ...needs: Need[]): Need[] =>
    typeof only !== "string" || only.split(",").includes(name) ? needs : [];
  return {
    backup: [...IMAGES, s3Unavailable],
    compare: [
      ...LAB,
      newestUnavailable,
      ...part("proxy", PROXY, WRK, TRAEFIK, programsUnavailable),
    ],
    "control-plane": [],
    django: [...IMAGES, PROXY, programs(["restic", "rsync"]), ...(peer ? [COMPOSE] : [])],
    encryption: [
      ...LAB,
      programs(["qemu-system-x86_64", "qemu-img"], "apt-get install qemu-system-x86 qemu-utils"),
    ],
    everyday: [...IMAGES, PROXY, programs(["restic", "rsync"]), COMPOSE, ...(ssh ? [SSHD] : [])],
    forks: [...IMAGES, programs(["restic", "rsync"])],
    history: [...LAB, PROXY],
    raft: [],
    releases: [...IMAGES, PROXY, programs(["restic", "rsync"]), ...(peer ? [COMPOSE] : [])],
    restarts: [...LAB, ...(site ? [PROXY, programs(["restic"]), COMPOSE] : [])],
    sizes: [...LAB, programs(["restic", "rsync"]), TIME, NEWEST_COMPOSE, browserUnavailable],
    standby: [...IMAGES, STANDBY],
    undo: [...IMAGES, PROXY, STANDBY, programs(["restic"]), ...(peer ? [COMPOSE] : [])],
    visitor: [...IMAGES, PROXY, STANDBY, VISITORS, browserUnavailable],
  } satisfies Record<string, readonly Need[]>;
}

export type BenchName = keyof ReturnType<typeof benchNeeds>;
