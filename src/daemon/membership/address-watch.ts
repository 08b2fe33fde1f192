import type { Clock, Timer } from "../../base/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import type { NodeState } from "../disk/node-state.ts";
import type { Interfaces } from "../node/addresses.ts";

/** Interval between polls of the host's addresses. A renewed address disappears for less than this. */
const POLL_MS = 10_000;

export interface AddressWatchDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The state of the running node; null while address changes are to be ignored. */
  readonly state: () => NodeState | null;
  readonly interfaces: () => Promise<Interfaces>;
  /** Returns the state with its addresses resolved from these interfaces; the same object if unchanged. */
  readonly moved: (state: NodeState, interfaces: Interfaces) => NodeState;
  /** Starts the node again with its new addresses. */
  readonly move: () => Promise<void>;
}

/** Restarts the node at new addresses once two polls in a row have found the same change. */
export class AddressWatch {
  readonly #deps: AddressWatchDeps;
  #timer: Timer | null = null;
  #previousChange: string | null = null;
  #moving: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(deps: AddressWatchDeps) {
    this.#deps = deps;
  }

  start(): void {
    if (this.#stopped) return;
    this.#timer = this.#deps.clock.setTimer("host addresses", POLL_MS, () => {
      void this.#poll().finally(() => this.start());
    });
  }

  /** Stops polling, and waits for a move in progress. */
  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    await this.#moving;
  }

  async #poll(): Promise<void> {
    const interfaces = this.#deps.state() === null ? null : await this.#readInterfaces();
    if (this.#stopped) return;
    const change = interfaces === null ? null : this.#newAddresses(interfaces);
    const isLasting = change !== null && change === this.#previousChange;
    this.#previousChange = change;
    if (isLasting) this.#moving = this.#deps.move();
    await this.#moving;
  }

  async #readInterfaces(): Promise<Interfaces | null> {
    try {
      return await this.#deps.interfaces();
    } catch (error) {
      this.#deps.logger.warn("cannot follow the host's addresses", { error: errorMessage(error) });
      return null;
    }
  }

  /** The new addresses as a comparable string; null if nothing has changed or changes are ignored now. */
  #newAddresses(interfaces: Interfaces): string | null {
    const state = this.#deps.state();
    const moved = state === null ? null : this.#deps.moved(state, interfaces);
    if (moved === null || moved === state) return null;
    return `${moved.listenAddr} ${moved.advertiseAddr} ${moved.dataPathAddr}`;
  }
}
