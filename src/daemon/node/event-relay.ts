import type { SwarmEvent, SwarmEventFeed } from "../../control/swarm-events.ts";

/**
 * Relays the cluster's events for the life of the daemon. Subscribers stay while the node is demoted and
 * promoted again, and get events whenever it is a manager.
 */
export class SwarmEventRelay implements SwarmEventFeed {
  readonly #listeners = new Set<(event: SwarmEvent) => void>();
  #source: SwarmEventFeed | null = null;
  #stop = (): void => undefined;

  /** Relays the events of `source` from now on, or none if it is null. */
  follow(source: SwarmEventFeed | null): void {
    this.#stop();
    this.#source = source;
    const emit = (event: SwarmEvent): void => {
      for (const listener of [...this.#listeners]) listener(event);
    };
    this.#stop = source?.subscribe(emit) ?? ((): void => undefined);
  }

  recent(): readonly SwarmEvent[] {
    return this.#source?.recent() ?? [];
  }

  subscribe(listener: (event: SwarmEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}
