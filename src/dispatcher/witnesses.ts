import type { Clock } from "../base/clock.ts";
import { askAll, type QuestionCarrier } from "../model/node/ask.ts";
import type { ReachReport } from "../model/node/questions.ts";

/** Number of nodes to ask about a silent node. */
const WITNESSES = 3;
/** The search for a node's witnesses pauses after this many candidates: a firewall may block them all. */
const MAX_TRIED = 9;
/** After this time, a witness must show again that it reaches the host: a firewall may have changed. */
const TRUST_MS = 300_000;
/** Share of the request's time-out after which the witness stops trying to connect. */
const CONNECT_SHARE = 0.75;

interface Session {
  readonly nodeId: string;
}

interface Probe {
  readonly reached: boolean;
  readonly atMs: number;
}

export interface WitnessesDeps {
  readonly clock: Clock;
  /** Node id of this manager. It is not a witness: its own link may be the broken one. */
  readonly self: string;
  /** Open sessions by node id. */
  readonly sessions: ReadonlyMap<string, Session>;
  /** The cluster address of a node. */
  readonly addrOf: (nodeId: string) => string;
  readonly carrier: QuestionCarrier;
}

/**
 * Asks other nodes, the witnesses, whether they reach the host of a silent node. A witness must have
 * reached that host before, while its node was alive: behind a firewall, every host looks dead. For a
 * dead leader, the witnesses are the nodes that had a session with it.
 */
export class Witnesses {
  readonly #deps: WitnessesDeps;
  /** For the session of each node: which other sessions' nodes were tried, and whether they reached it. */
  readonly #tried = new WeakMap<Session, ReadonlyMap<Session, Probe>>();
  #cursor = 0;
  #isRecruiting = false;

  constructor(deps: WitnessesDeps) {
    this.#deps = deps;
  }

  /**
   * Looks for witnesses of a live node that has too few, by having other nodes connect to it. Each call
   * takes the next node in turn.
   */
  async recruit(timeoutMs: number): Promise<void> {
    if (this.#isRecruiting) return;
    const sessions = [...this.#deps.sessions.values()];
    this.#cursor = (this.#cursor + 1) % Math.max(1, sessions.length);
    const session = sessions[this.#cursor];
    if (session === undefined) return;
    const known = this.#triedFor(session);
    const atMs = this.#deps.clock.monoMs();
    const recent = new Map([...known].filter(([, probe]) => atMs - probe.atMs < TRUST_MS));
    const needed = recent.size < MAX_TRIED ? WITNESSES - witnessesIn(recent).length : 0;
    // Choose the next nodes in a ring, so that the requests are spread evenly.
    const others = [...sessions.slice(this.#cursor + 1), ...sessions.slice(0, this.#cursor)];
    const asked = others
      .filter(other => other.nodeId !== this.#deps.self && !recent.has(other))
      .slice(0, needed);
    if (asked.length === 0) return;
    this.#isRecruiting = true;
    const answers = await this.#ask(asked, session.nodeId, timeoutMs);
    this.#isRecruiting = false;
    const found = asked.map(other => {
      return [other, { reached: answers.get(other.nodeId)?.reached === true, atMs }] as const;
    });
    this.#tried.set(session, new Map([...known, ...found]));
  }

  /** Whether most witnesses fail to reach the node's host and none reaches it. */
  async isUnreached(nodeId: string, timeoutMs: number): Promise<boolean> {
    const { sessions, self } = this.#deps;
    const session = sessions.get(nodeId);
    // A node without a session has no known witnesses. It may be the previous leader, though. So ask any
    // nodes, and count the failures of those that had a session with it (`wasServed`): they could reach it
    // before.
    const asked =
      session === undefined
        ? [...sessions.values()].filter(other => other.nodeId !== self).slice(0, WITNESSES)
        : witnessesIn(this.#triedFor(session));
    const answers = [...(await this.#ask(asked, nodeId, timeoutMs)).values()];
    const misses = answers.filter(
      answer => !answer.reached && (session !== undefined || answer.wasServed === true),
    );
    const isReached = answers.some(answer => answer.reached);
    return !isReached && misses.length * 2 > asked.length;
  }

  /** Whether any node reaches the host. A success needs no trusted witness. */
  async isReached(nodeId: string, timeoutMs: number): Promise<boolean> {
    const { sessions, addrOf } = this.#deps;
    const others = [...sessions.values()].filter(other => other.nodeId !== nodeId);
    // A new server may have taken over the lost one's address, and would answer in its place.
    if (others.some(other => addrOf(other.nodeId) === addrOf(nodeId))) return false;
    const answers = await this.#ask(others.slice(0, WITNESSES), nodeId, timeoutMs);
    return [...answers.values()].some(({ reached }) => reached);
  }

  /** Earlier probe results for a node, without those of ended sessions, whose nodes may have moved since. */
  #triedFor(session: Session): ReadonlyMap<Session, Probe> {
    const { sessions } = this.#deps;
    const tried = [...(this.#tried.get(session) ?? [])];
    return new Map(tried.filter(([other]) => sessions.get(other.nodeId) === other));
  }

  /** Asks witnesses to connect to a node. Those that fail, or do not support the request, are left out. */
  async #ask(
    asked: readonly Session[],
    nodeId: string,
    timeoutMs: number,
  ): Promise<ReadonlyMap<string, ReachReport>> {
    const { carrier, addrOf } = this.#deps;
    const connectMs = Math.floor(timeoutMs * CONNECT_SHARE);
    const question = { kind: "reach", addr: addrOf(nodeId), timeoutMs: connectMs } as const;
    const ids = asked.map(other => other.nodeId);
    // No signal is needed, because the end of the term cancels all requests.
    const { signal } = new AbortController();
    return (await askAll(carrier, ids, question, signal, timeoutMs)).answers;
  }
}

function witnessesIn(tried: ReadonlyMap<Session, Probe>): readonly Session[] {
  return [...tried].filter(([, { reached }]) => reached).map(([session]) => session);
}
