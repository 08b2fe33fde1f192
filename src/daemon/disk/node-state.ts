import { readFile, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { errnoOf, errorMessage, SwarmError } from "../../base/errors.ts";
import { replaceFile, syncDir } from "../../system/files/durable.ts";

/** What a node stores about its membership besides its certificate. */
export interface NodeState {
  readonly format: 1;
  /** host:port. */
  readonly listenAddr: string;
  /** How `listenAddr` was chosen; absent if unknown. */
  readonly listening?: AddressOrigin;
  /** host:port at which other nodes reach this one. */
  readonly advertiseAddr: string;
  /** IP address for the traffic of containers; empty for the advertised one. */
  readonly dataPathAddr: string;
  /** The interface that was given to `init` or `join` as the data path address, if any. */
  readonly dataPathInterface?: string;
  /** How the advertised address was chosen; absent if unknown. */
  readonly advertised?: AddressOrigin;
  /** This manager's Raft id. 0 for workers, and for a new manager until it has chosen one. */
  readonly raftId: number;
  /** Whether this manager has joined the Raft group. From then on its log must exist. */
  readonly raftJoined: boolean;
  /** The cluster ports of the managers, as last reported; never empty. */
  readonly managers: readonly string[];
  /** Set when the node has left the cluster, and its remaining files must be removed. */
  readonly leaving?: boolean;
}

/** How an address was chosen, so that each start can decide whether to resolve it again. */
export interface AddressOrigin {
  /** The daemon's `listen-addr` or `advertise-addr` setting when the address was chosen; empty for none. */
  readonly setting: string;
  /** Whether the user gave the address to `init`, `join` or `restore`. */
  readonly asked: boolean;
}

const FORMAT = 1;

/**
 * `node.json` in the data directory. It exists exactly while the node is in a cluster. Each save
 * replaces it atomically: a temporary file is synced and renamed, and then the directory is synced.
 */
export class NodeStateFile {
  readonly #path: string;
  #last: Promise<void> = Promise.resolve();

  constructor(path: string) {
    this.#path = path;
  }

  /** Reads the state; null if the node is in no cluster. Throws data_loss for an invalid file. */
  async load(): Promise<NodeState | null> {
    let text: string;
    try {
      text = await readFile(this.#path, "utf8");
    } catch (error) {
      if (errnoOf(error) === "ENOENT") return null;
      throw new SwarmError("failed_precondition", `${this.#path}: ${errorMessage(error)}`);
    }
    const state = parseState(text);
    if (state !== null) return state;
    throw new SwarmError(
      "data_loss",
      `${this.#path} is damaged: remove the data directory and join the cluster again`,
    );
  }

  /**
   * Writes the state. Throws failed_precondition if that fails, and leaves the old file in place.
   * Concurrent saves run one after another.
   */
  save(state: NodeState): Promise<void> {
    const saved = this.#last.then(() => this.#save(state));
    this.#last = saved.catch(() => undefined);
    return saved;
  }

  async #save(state: NodeState): Promise<void> {
    try {
      await replaceFile(this.#path, `${JSON.stringify(state, null, 2)}\n`);
    } catch (error) {
      throw new SwarmError("failed_precondition", `${this.#path}: ${errorMessage(error)}`);
    }
  }

  async remove(): Promise<void> {
    await rm(this.#path, { force: true });
    await syncDir(dirname(this.#path));
  }
}

function parseState(text: string): NodeState | null {
  let raw: unknown;
  try {
    raw = JSON.parse(text);
  } catch {
    return null;
  }
  if (typeof raw !== "object" || raw === null) return null;
  const fields = raw as Record<string, unknown>;
  const { format, listenAddr, advertiseAddr, dataPathAddr, raftId, managers } = fields;
  const { dataPathInterface } = fields;
  const strings = [listenAddr, advertiseAddr, dataPathAddr].every(v => typeof v === "string");
  if (format !== FORMAT || !strings || typeof raftId !== "number" || !Array.isArray(managers)) {
    return null;
  }
  return {
    format: FORMAT,
    listenAddr: String(listenAddr),
    advertiseAddr: String(advertiseAddr),
    dataPathAddr: String(dataPathAddr),
    raftId,
    raftJoined: fields["raftJoined"] === true,
    managers: managers.map(String),
    ...(fields["leaving"] === true ? { leaving: true } : {}),
    ...origin("listening", fields["listening"]),
    ...origin("advertised", fields["advertised"]),
    ...(typeof dataPathInterface === "string" ? { dataPathInterface } : {}),
  };
}

function origin(
  key: "listening" | "advertised",
  raw: unknown,
): Pick<NodeState, "listening" | "advertised"> {
  if (typeof raw !== "object" || raw === null) return {};
  const { setting, asked } = raw as Record<string, unknown>;
  return { [key]: { setting: String(setting ?? ""), asked: asked === true } };
}
