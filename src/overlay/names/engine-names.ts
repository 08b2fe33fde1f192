import { once } from "node:events";
import type { Clock } from "../../base/clock.ts";
import { withDeadline } from "../../base/deadline.ts";
import { SwarmError } from "../../base/errors.ts";
import { type Rng, randomInt } from "../../base/rng.ts";
import { bindUdp } from "../../system/sockets/network-namespace.ts";
import { isFailure, type Query, withId } from "../core/dns-message.ts";

/** The resolver that the Engine runs in each container. */
const RESOLVER = { host: "127.0.0.11", port: 53 };
const ANY_PORT = { host: "0.0.0.0", port: 0 };
/** The time to wait for the Engine's resolver. It is as long as the Engine itself waits for swarmd. */
const ASK_TIMEOUT_MS = 4_000;
/** How long a name that the Engine does not know is cached as unknown. */
const UNKNOWN_MS = 1_000;
/** Limit of queries in progress, and of cached unknown names. */
const MAX_ENTRIES = 1_024;
/** The number of possible ids of a DNS message. */
const IDS = 0x1_0000;

/** Asks the resolver in a network namespace, given by its file. */
type AskResolver = (
  namespace: string,
  message: Uint8Array,
  signal: AbortSignal,
) => Promise<Uint8Array>;

export interface EngineNamesDeps {
  /** For tests. Absent: the real one. */
  readonly askResolver?: AskResolver;
  readonly clock: Clock;
  readonly rng: Rng;
  /** Aborts all queries. */
  readonly signal: AbortSignal;
}

/**
 * Asks the Engine's resolver for names that the cluster does not know, such as those of local standalone
 * containers. The query is sent inside the network namespace of the asking container (its `sandbox`).
 *
 * The Engine forwards a name that it does not know to its upstream server, which is swarmd again.
 * `isReturned` recognises such a query, and the lookup then ends with "unknown".
 */
export class EngineNames {
  readonly #deps: EngineNamesDeps;
  /** For each pending query, the callback to run if the Engine forwards it back. */
  readonly #asked = new Map<string, () => void>();
  /** For each unknown name, the time at which the Engine may be asked again. */
  readonly #unknown = new Map<string, number>();

  constructor(deps: EngineNamesDeps) {
    this.#deps = deps;
  }

  /** Returns null if the Engine does not know the name. Throws if it does not answer. */
  async ask(query: Query, message: Uint8Array, sandbox: string): Promise<Uint8Array | null> {
    const { clock, rng } = this.#deps;
    const name = `${query.type} ${query.name} ${sandbox}`;
    if ((this.#unknown.get(name) ?? 0) > clock.monoMs()) return null;
    if (this.#asked.size >= MAX_ENTRIES) {
      throw new SwarmError("resource_exhausted", `${MAX_ENTRIES} queries wait for the Engine`);
    }
    // A new id tells this query apart from the client's own if the Engine forwards it back.
    const id = randomInt(rng, IDS);
    const answer = await this.#exchange({ ...query, id }, withId(message, id), sandbox);
    if (answer !== null && !isFailure(answer)) return withId(answer, query.id);
    if (this.#unknown.size >= MAX_ENTRIES) this.#unknown.clear();
    this.#unknown.set(name, clock.monoMs() + UNKNOWN_MS);
    return null;
  }

  /** Sends the query to the Engine. Returns null if the Engine forwards it back. */
  #exchange(query: Query, message: Uint8Array, sandbox: string): Promise<Uint8Array | null> {
    const { askResolver = askByDatagram, clock, signal: parent } = this.#deps;
    const key = keyOf(query);
    return new Promise<Uint8Array | null>((resolve, reject) => {
      this.#asked.set(key, () => resolve(null));
      withDeadline(clock, "the Engine's answer", ASK_TIMEOUT_MS, parent, signal =>
        askResolver(sandbox, message, signal),
      ).then(resolve, reject);
    }).finally(() => this.#asked.delete(key));
  }

  /** Whether this is a query of `ask` that the Engine has forwarded back. If so, that lookup ends. */
  isReturned(query: Query): boolean {
    const end = this.#asked.get(keyOf(query));
    end?.();
    return end !== undefined;
  }
}

function keyOf({ id, type, name }: Query): string {
  return `${id} ${type} ${name}`;
}

async function askByDatagram(
  namespace: string,
  message: Uint8Array,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const socket = await bindUdp(namespace, ANY_PORT);
  try {
    // A connected socket receives only from the resolver, and reports a closed port at once.
    socket.connect(RESOLVER.port, RESOLVER.host);
    await once(socket, "connect", { signal });
    socket.send(message);
    const [answer] = await once(socket, "message", { signal });
    return answer as Buffer;
  } finally {
    socket.close();
  }
}
