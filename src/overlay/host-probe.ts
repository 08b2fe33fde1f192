import type { Commands } from "../base/commands.ts";
import { type HostFacts, probeHost } from "./kernel/host-facts.ts";

/**
 * Examines the host ahead of time, because this runs some fifteen programs and `join` should not
 * wait for them. If something is missing, the next call examines the host again.
 */
export class HostProbe {
  readonly #commands: Commands;
  #facts: Promise<HostFacts> | null = null;

  constructor(deps: { readonly commands: Commands }) {
    this.#commands = deps.commands;
  }

  facts(): Promise<HostFacts> {
    this.#facts ??= this.#inspect();
    return this.#facts;
  }

  async #inspect(): Promise<HostFacts> {
    const facts = await probeHost(this.#commands);
    const { problem, wireguardProblem, warnings } = facts;
    if (problem !== null || wireguardProblem !== null || warnings.length > 0) this.#facts = null;
    return facts;
  }
}
