import { isLookedUpName, REFUSED_NAMES_MAX } from "../../model/node/data-path.ts";

const NETWORKS_MAX = 64;

/**
 * Remembers which names the tasks of forks were not allowed to look up. It keeps the first ones of each
 * network, because they explain a failed start. They outlast the network, which leaves the node with its last
 * task.
 */
export class RefusedNames {
  readonly #byNetwork = new Map<string, string[]>();

  add(networkId: string, name: string): void {
    if (!isLookedUpName(name) || name.endsWith(".arpa")) return;
    const names = this.#byNetwork.getOrInsert(networkId, []);
    // After a failure, resolvers try the name again with each search domain.
    const isKnown = names.some(known => name === known || name.startsWith(`${known}.`));
    if (!isKnown && names.length < REFUSED_NAMES_MAX) names.push(name);
    const [oldest = ""] = this.#byNetwork.keys();
    if (this.#byNetwork.size > NETWORKS_MAX) this.#byNetwork.delete(oldest);
  }

  of(networkIds: readonly string[]): readonly string[] {
    const names = new Set(networkIds.flatMap(id => this.#byNetwork.get(id) ?? []));
    return [...names].slice(0, REFUSED_NAMES_MAX);
  }
}
