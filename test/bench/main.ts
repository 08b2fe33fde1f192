import { errorMessage } from "../../src/base/errors.ts";
import { exitWithout } from "../lab/needs.ts";
import { type BenchName, benchNeeds } from "./needs.ts";

/** `npm run bench -- NAME [flags]`. Each benchmark is a module that runs when it is loaded. */
const BENCHES: Readonly<Record<BenchName, { readonly what: string; load(): Promise<unknown> }>> = {
  api: {
    what: "one host: lists of 1 000 services; docker load through either socket",
    load: async () => {
      const { benchApi } = await import("./api.ts");
      process.exitCode = await benchApi(process.argv.slice(3));
    },
  },
  checks: {
    what: "one process: 1 000 tasks that are asked by HTTP every 10 s (needs root)",
    load: () => import("./checks.ts"),
  },
  compare: {
    what: "all headline figures, beside swarm mode, other proxies and etcd ([--write]: the pages)",
    load: async () => {
      const { benchCompare } = await import("./compare.ts");
      process.exitCode = await benchCompare(process.argv.slice(3));
    },
  },
  compose: {
    what: "three hosts: compose up without a change, and with one ([--peer]: docker compose too)",
    load: async () => {
      const { benchCompose } = await import("./compose.ts");
      process.exitCode = await benchCompose(process.argv.slice(3));
    },
  },
  django: {
    what: "a one-line release of examples/django beside a visitor ([--peer]: docker compose too)",
    load: async () => {
      const { benchDjango } = await import("./django.ts");
      process.exitCode = await benchDjango(process.argv.slice(3));
    },
  },
  takeover: {
    what: "one server: how long a site is down for the move from docker compose, and back",
    load: async () => {
      const { benchTakeover } = await import("./takeover.ts");
      process.exitCode = await benchTakeover(process.argv.slice(3));
    },
  },
  cluster: {
    what: "five hosts: forming, services, updates, failover, memory ([--peer]: Docker's too)",
    load: async () => {
      const { benchCluster } = await import("./cluster.ts");
      process.exitCode = await benchCluster(process.argv.slice(3));
    },
  },
  problems: {
    what: "one process: the processor time of the leader's look for problems",
    load: () => import("./problems.ts"),
  },
  rest: {
    what: "5 hosts and 1 000 simulated ones at rest: CPU, wake-ups, programs ([--peer]: Docker's)",
    load: async () => {
      const { benchCluster } = await import("./cluster.ts");
      const { benchControlPlane } = await import("./control-plane.ts");
      const flags = process.argv.slice(3);
      process.exitCode = await benchCluster(["--only", "rest", ...flags]);
      if (process.exitCode !== 0 || flags.includes("--help") || flags.includes("-h")) return;
      process.exitCode = await benchControlPlane(["--shape", "1000x1x1000"]);
    },
  },
  edge: {
    what: "three hosts: the reverse proxy with 1 000 names, and with wrong passwords",
    load: async () => {
      const { benchEdge } = await import("./edge.ts");
      process.exitCode = await benchEdge(process.argv.slice(3));
    },
  },
  "from-swarm": {
    what: "four servers: the outage when a swarm is taken over, and on the way back",
    load: async () => {
      const { benchFromSwarm } = await import("./from-swarm.ts");
      process.exitCode = await benchFromSwarm(process.argv.slice(3));
    },
  },
  images: {
    what: "five hosts: an image of 500 MB for all, from managers and from a registry",
    load: async () => {
      const { benchImages } = await import("./images.ts");
      process.exitCode = await benchImages(process.argv.slice(3));
    },
  },
  backup: {
    what: "three hosts and S3: a volume is backed up and restored, by swarmd and by hand",
    load: async () => {
      const { benchBackup } = await import("./backup.ts");
      process.exitCode = await benchBackup(process.argv.slice(3));
    },
  },
  move: {
    what: "three hosts: a volume of 1 GB moves, by swarmd and with rsync over ssh",
    load: async () => {
      const { benchMove } = await import("./move.ts");
      process.exitCode = await benchMove(process.argv.slice(3));
    },
  },
  overlay: {
    what: "two hosts: container to container, VIP, mesh, names, changes ([--peer]: Docker's too)",
    load: async () => {
      const { benchOverlay } = await import("./overlay.ts");
      process.exitCode = await benchOverlay(process.argv.slice(3));
    },
  },
  page: {
    what: "a browser: the page with 1 000 tasks, and what ten open pages cost a manager",
    load: () => import("./page.ts"),
  },
  pool: {
    what: "two hosts: 2 to 8 replicas by load, a rebalancing, and back, with requests all the time",
    load: async () => {
      const { benchPool } = await import("./pool.ts");
      process.exitCode = await benchPool(process.argv.slice(3));
    },
  },
  raft: {
    what: "three members on disk: commits, reads, failover ([--peer etcd]: etcd's too)",
    load: async () => {
      const { benchRaft } = await import("./raft.ts");
      process.exitCode = await benchRaft(process.argv.slice(3));
    },
  },
  reach: {
    what: "three managers, a worker: commands and files in a container of another node",
    load: async () => {
      const { benchReach } = await import("./reach.ts");
      process.exitCode = await benchReach(process.argv.slice(3));
    },
  },
  projects: {
    what: "what changes between 5 and 50 projects, and with 5,000 host names; a lost host's volumes",
    load: async () => {
      const { benchProjects } = await import("./projects.ts");
      process.exitCode = await benchProjects(process.argv.slice(3));
    },
  },
  history: {
    what: "disk, memory and time for the history of one host ([--days 365])",
    load: () => import("./history.ts"),
  },
  releases: {
    what: "what visitors see of broken releases and hung replicas, beside swarm mode with Traefik",
    load: async () => {
      const { benchReleases } = await import("./releases.ts");
      process.exitCode = await benchReleases(process.argv.slice(3));
    },
  },
  sick: {
    what: "three managers: how soon a sick host is named and avoided ([--peer]: Docker's too)",
    load: async () => {
      const { benchSick } = await import("./sick.ts");
      process.exitCode = await benchSick(process.argv.slice(3));
    },
  },
  standby: {
    what: "three managers: PostgreSQL with a standby, its commits and ten power cuts",
    load: async () => {
      const { benchStandby } = await import("./standby.ts");
      process.exitCode = await benchStandby(process.argv.slice(3));
    },
  },
  soak: {
    what: "four hosts under the life of a project: what grows in memory and on disk in a year",
    load: async () => {
      const { benchSoak } = await import("./soak.ts");
      process.exitCode = await benchSoak(process.argv.slice(3));
    },
  },
  level: {
    what: "one manager and 30,000 runs of jobs: where its resident memory levels off",
    load: async () => {
      const { benchLevel } = await import("./level.ts");
      process.exitCode = await benchLevel(process.argv.slice(3));
    },
  },
  visitor: {
    what: "three managers and real browsers: how long visitors cannot write after a power cut",
    load: async () => {
      const { benchVisitor } = await import("./visitor.ts");
      process.exitCode = await benchVisitor(process.argv.slice(3));
    },
  },
  snapshot: {
    what: "three members with 200 MB of state: how long a snapshot holds the event loop",
    load: () => import("./snapshot.ts"),
  },
  "control-plane": {
    what: "three managers and up to 1 000 simulated workers: tasks to RUNNING, memory, rest",
    load: async () => {
      const { benchControlPlane } = await import("./control-plane.ts");
      process.exitCode = await benchControlPlane(process.argv.slice(3));
    },
  },
  scheduler: {
    what: "planning alone, to 100 000 tasks and 10 000 nodes",
    load: () => import("./scheduler.ts"),
  },
};

const EXIT_USAGE = 2;

function usage(): string {
  const lines = Object.entries(BENCHES).map(([name, { what }]) => `  ${name.padEnd(15)}${what}`);
  return ["usage: npm run bench -- NAME [flags]", "", ...lines].join("\n");
}

function isBench(name: string): name is BenchName {
  return Object.hasOwn(BENCHES, name);
}

const [name = "", ...flags] = process.argv.slice(2);
if (!isBench(name)) {
  console.error(usage());
  process.exitCode = EXIT_USAGE;
} else {
  if (!flags.includes("--help") && !flags.includes("-h"))
    exitWithout("bench", benchNeeds(flags)[name]);
  await BENCHES[name].load().catch((error: unknown) => {
    const cause = error instanceof Error && error.cause ? `: ${errorMessage(error.cause)}` : "";
    console.error(`bench: ${errorMessage(error)}${cause}`);
    process.exitCode = 1;
  });
}
