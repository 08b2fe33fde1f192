import type { NodeState, NodeStateFile } from "./node-state.ts";

/** Holds the content of `node.json` in memory while the node runs, and saves each change. */
export class NodeRecord {
  readonly #file: NodeStateFile;
  #state: NodeState;

  constructor(state: NodeState, file: NodeStateFile) {
    this.#state = state;
    this.#file = file;
  }

  get state(): NodeState {
    return this.#state;
  }

  /**
   * Applies the change at once, and resolves when it is on disk. Throws failed_precondition if the
   * disk refuses it.
   */
  async save(change: Partial<NodeState>): Promise<void> {
    this.#state = { ...this.#state, ...change };
    await this.#file.save(this.#state);
  }
}
