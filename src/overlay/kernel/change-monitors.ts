import type { LineProgram, LinePrograms } from "../../base/commands.ts";
import { inodeOf, NETNS_DIR } from "./host-facts.ts";

/** The host's own namespace. */
export const HOST_NAMESPACE = "";

/** Programs that print each change of the namespace in which they run. */
const MONITORS = {
  // Neighbours of the host come and go all the time, and no audit looks at them.
  host: ["ip monitor link address route netconf", "nft monitor"],
  network: ["ip monitor link address route neigh", "nft monitor"],
} as const;
/** Neighbours that the kernel found by itself, and forgets again. Those of swarmd are permanent. */
const FOUND_NEIGHBOUR = / (?:INCOMPLETE|REACHABLE|STALE|DELAY|PROBE|NOARP)\s*$/;
/** The kernel ends the program with this daemon, also if the daemon is killed. */
const WITH_DAEMON = ["setpriv", "--pdeathsig", "KILL", "sh", "-c"];

/** Looks at a new namespace, because its monitors need a moment to start. */
export const FIRST_READS = 4;
/** Looks after a change: the first may see it half done. */
export const READS_AFTER_CHANGE = 2;
/** Output after which monitors are replaced, because `nft monitor` keeps a part of it in memory. */
export const MAX_PRINTED_CHARS = 1024 * 1024;
/** Limit of namespaces with monitors, because each takes about a megabyte of memory. */
export const MAX_MONITORED = 64;

interface Monitored {
  readonly inode: number;
  readonly programs: readonly LineProgram[];
  /** Audits that must still read the namespace. */
  reads: number;
  printedChars: number;
  /** A monitor has ended, so changes are unknown. */
  isBlind: boolean;
}

export interface ChangeMonitorsDeps {
  readonly programs: LinePrograms;
  /** For tests. Absent: that of the namespace in NETNS_DIR. */
  readonly inodeOf?: (namespace: string) => Promise<number | null>;
}

/**
 * Tells which network namespaces may have changed. Reading a namespace takes several programs, and
 * waiting for the kernel's own reports takes none.
 */
export class ChangeMonitors {
  readonly #deps: ChangeMonitorsDeps;
  readonly #monitored = new Map<string, Monitored>();
  #isClosed = false;

  constructor(deps: ChangeMonitorsDeps) {
    this.#deps = deps;
  }

  /** Whether the next audit must read the namespace. Ask once for each audit. */
  async mayHaveChanged(namespace: string): Promise<boolean> {
    const monitored = await this.#of(namespace);
    if (monitored === null) return true;
    if (monitored.reads === 0) return monitored.isBlind;
    monitored.reads -= 1;
    return true;
  }

  /**
   * Lets the next audit read everything. Replaces monitors that have ended or printed much, and ends
   * those that started while their namespace was removed.
   */
  async distrust(): Promise<void> {
    const all = [...this.#monitored];
    for (const [, monitored] of all) monitored.reads = Math.max(monitored.reads, 1);
    await Promise.all(
      all.map(async ([namespace, { isBlind, printedChars, inode }]) => {
        const isWorn = isBlind || printedChars > MAX_PRINTED_CHARS;
        if (isWorn || (await this.#inodeOf(namespace)) !== inode) await this.forget(namespace);
      }),
    );
  }

  /** Ends the monitors, because the kernel keeps a namespace as long as a program runs there. */
  async forget(namespace: string): Promise<void> {
    const programs = this.#monitored.get(namespace)?.programs ?? [];
    this.#monitored.delete(namespace);
    await Promise.all(programs.map(program => program.kill()));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#monitored.keys()].map(namespace => this.forget(namespace)));
  }

  async #inodeOf(namespace: string): Promise<number | null> {
    return namespace === HOST_NAMESPACE ? 0 : (this.#deps.inodeOf ?? inodeOf)(namespace);
  }

  /** Null if the namespace has no monitors. */
  async #of(namespace: string): Promise<Monitored | null> {
    const isHost = namespace === HOST_NAMESPACE;
    const inode = await this.#inodeOf(namespace);
    const known = this.#monitored.get(namespace);
    if (known?.inode === inode) return known;
    // A new namespace may have the same name.
    await this.forget(namespace);
    if (inode === null || this.#isClosed || this.#monitored.size >= MAX_MONITORED) return null;
    const enter = isHost ? [] : ["nsenter", `--net=${NETNS_DIR}/${namespace}`];
    const programs: LineProgram[] = [];
    const monitored: Monitored = {
      inode,
      programs,
      reads: FIRST_READS,
      printedChars: 0,
      isBlind: false,
    };
    this.#monitored.set(namespace, monitored);
    for (const monitor of MONITORS[isHost ? "host" : "network"]) {
      const command = [...enter, ...WITH_DAEMON, `exec ${monitor} >&2`];
      const program = this.#deps.programs.start(command, {
        onOutput: text => {
          monitored.printedChars += text.length;
          if (!reportsChange(text)) return;
          monitored.reads = Math.max(monitored.reads, READS_AFTER_CHANGE);
        },
        onEnded: () => {
          monitored.isBlind = true;
        },
      });
      programs.push(program);
    }
    return monitored;
  }
}

function reportsChange(text: string): boolean {
  return text.split("\n").some(line => line !== "" && !FOUND_NEIGHBOUR.test(line));
}
