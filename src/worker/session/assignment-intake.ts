import { SwarmError } from "../../base/errors.ts";
import type { AgentPort, AssignmentChange } from "../../model/node/assignment.ts";
import { isOverlayChange } from "../../model/state/overlay.ts";
import type { Assignments } from "../../rpc/gen/swarmd/v1/dispatcher.ts";

export interface AssignmentIntakeDeps {
  readonly agent: Pick<AgentPort, "applyAssignments" | "programmed">;
  /** Called when the node's networks match the assignments up to `sequence`, if the leader waits for that. */
  readonly onProgrammed: (sequence: number) => void;
  /** The session cannot continue. The next one starts with all assignments. */
  readonly onBroken: (error: unknown) => void;
}

/**
 * Passes the assignments of one session to the agent, in order, and joins those that span several
 * messages. It also tracks up to which sequence number they are *programmed*, that is, in the kernel's
 * routes and rules.
 */
export class AssignmentIntake {
  readonly #deps: AssignmentIntakeDeps;
  #applying: Promise<void> = Promise.resolve();
  #partialChanges: AssignmentChange[] = [];
  #sequence = 0;
  #programmedSequence = 0;
  #reportedSequence = 0;

  constructor(deps: AssignmentIntakeDeps) {
    this.#deps = deps;
  }

  /** Takes one message of assignments. A gap in the sequence numbers ends the session. */
  take(message: Assignments): void {
    if (!message.complete && message.appliesTo !== this.#sequence) {
      const { appliesTo } = message;
      const text = `assignments apply to ${appliesTo} but this node is at ${this.#sequence}`;
      this.#deps.onBroken(new SwarmError("internal", text));
      return;
    }
    this.#sequence = message.resultsIn;
    for (const json of message.changesJson) {
      this.#partialChanges.push(JSON.parse(json) as AssignmentChange);
    }
    if (!message.last) return;
    const changes = this.#partialChanges;
    this.#partialChanges = [];
    this.#applying = this.#applying
      .then(() => this.#deps.agent.applyAssignments(changes, message.complete))
      .then(() => {
        const isWaitedFor = message.complete || changes.some(isOverlayChange);
        this.#reportWhenProgrammed(message.resultsIn, isWaitedFor).catch(this.#deps.onBroken);
      })
      .catch(this.#deps.onBroken);
  }

  /**
   * The sequence number that the node's networks have reached. Null if it is unchanged since the last
   * call.
   */
  takeProgrammed(): number | null {
    if (this.#programmedSequence <= this.#reportedSequence) return null;
    this.#reportedSequence = this.#programmedSequence;
    return this.#programmedSequence;
  }

  /** Resolves when no assignments are being applied. */
  async settle(): Promise<void> {
    await this.#applying.catch(() => undefined);
  }

  /**
   * Tells the leader once the kernel is programmed. Tasks on other nodes may wait for that before they
   * stop.
   */
  async #reportWhenProgrammed(sequence: number, isWaitedFor: boolean): Promise<void> {
    await this.#deps.agent.programmed();
    this.#programmedSequence = Math.max(this.#programmedSequence, sequence);
    if (!isWaitedFor) return;
    const programmed = this.takeProgrammed();
    if (programmed !== null) this.#deps.onProgrammed(programmed);
  }
}
