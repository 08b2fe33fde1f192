import { errorMessage } from "../../src/base/errors.ts";
import { exitWithout } from "../lab/needs.ts";
import { type BenchName, benchNeeds } from "./needs.ts";

/** `npm run bench -- NAME [flags]`. Each benchmark is a module that runs when it is loaded. */
const BENCHES: Readonly<Record<BenchName, { readonly what: string; load(): Promise<unknown> }>> = {
  compare: {
    what: "all headline figures, beside swarm mode, other proxies and etcd ([--write]: the pages)",
    load: async () => {
      const { benchCompare } = await import("./compare.ts");
      process.exitCode = await benchCompare(process.argv.slice(3));
    },
  },
  sizes: {
    what: "each feature at a usual size and at ten times that, beside the plain tool ([--write])",
    load: async () => {
      const { benchSizes } = await import("./sizes.ts");
      process.exitCode = await benchSizes(process.argv.slice(3));
    },
  },
  undo: {
    what: "three hosts: rollback --data ([--peer]: restic and docker compose too)",
    load: async () => {
      const { benchUndo } = await import("./undo.ts");
      process.exitCode = await benchUndo(process.argv.slice(3));
    },
  },
  forks: {
    what: "compose fork of PostgreSQL beside visitors, and a script that exports a backup ([--write])",
    load: async () => {
      const { benchForks } = await import("./forks.ts");
      process.exitCode = await benchForks(process.argv.slice(3));
    },
  },
  django: {
    what: "a one-line release of examples/django beside a visitor and docker compose ([--write])",
    load: async () => {
      const { benchDjango } = await import("./django.ts");
      process.exitCode = await benchDjango(process.argv.slice(3));
    },
  },
  releases: {
    what: "bad and good releases of Django and Laravel beside visitors, and their goals ([--write])",
    load: async () => {
      const { benchReleases } = await import("./releases.ts");
      process.exitCode = await benchReleases(process.argv.slice(3));
    },
  },
  everyday: {
    what: "the commands of a day beside docker compose, and their round trips ([--ssh]: from 50 ms away)",
    load: async () => {
      const { benchEveryday } = await import("./everyday.ts");
      process.exitCode = await benchEveryday(process.argv.slice(3));
    },
  },
  backup: {
    what: "three hosts and S3: a volume is backed up and restored, by swarmd and by hand",
    load: async () => {
      const { benchBackup } = await import("./backup.ts");
      process.exitCode = await benchBackup(process.argv.slice(3));
    },
  },
  encryption: {
    what: "a virtual machine: a stream through WireGuard and through ESP, beside plain VXLAN",
    load: async () => {
      const { benchEncryption } = await import("./encryption.ts");
      process.exitCode = await benchEncryption(process.argv.slice(3));
    },
  },
  restarts: {
    what: "two hosts: what clients notice when a daemon restarts or an Engine stops",
    load: async () => {
      const { benchRestarts } = await import("./restarts.ts");
      process.exitCode = await benchRestarts(process.argv.slice(3));
    },
  },
  raft: {
    what: "three members on disk: commits, reads, failover ([--peer etcd]: etcd's too)",
    load: async () => {
      const { benchRaft } = await import("./raft.ts");
      process.exitCode = await benchRaft(process.argv.slice(3));
    },
  },
  history: {
    what: "disk, memory and time for the history of one host ([--days 365])",
    load: () => import("./history.ts"),
  },
  standby: {
    what: "three managers: PostgreSQL with a standby, its commits and ten power cuts",
    load: async () => {
      const { benchStandby } = await import("./standby.ts");
      process.exitCode = await benchStandby(process.argv.slice(3));
    },
  },
  visitor: {
    what: "three managers and real browsers: how long visitors cannot write after a power cut",
    load: async () => {
      const { benchVisitor } = await import("./visitor.ts");
      process.exitCode = await benchVisitor(process.argv.slice(3));
    },
  },
  "control-plane": {
    what: "three managers and up to 1 000 simulated workers: tasks to RUNNING, memory, rest",
    load: async () => {
      const { benchControlPlane } = await import("./control-plane.ts");
      process.exitCode = await benchControlPlane(process.argv.slice(3));
    },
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
