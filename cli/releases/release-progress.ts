import type { Progress } from "../format/progress.ts";
import type { ReasonCode } from "../outcome/core/operation.ts";
import type { Outcome } from "../outcome/core/outcome.ts";
import { progressLine } from "../outcome/wait.ts";

/** Each good release passes through these, so they are not worth a line of a log. */
const ON_THE_WAY: readonly ReasonCode[] = ["awaiting-dependency", "starting", "monitoring"];

/** Shows the services that a release changes, or that do not work. At a terminal, each has one live line. */
export class ReleaseProgress {
  readonly #stack: string;
  readonly #isLive: boolean;
  readonly #changing = new Set<string>();

  constructor(stack: string, isLive: boolean) {
    this.#stack = stack;
    this.#isLive = isLive;
  }

  /** `sites` are the lines of the sites for which the release waits. */
  show(progress: Progress, { services }: Outcome, sites: readonly string[]): void {
    for (const { service, state } of services)
      if (state !== "succeeded") this.#changing.add(service);
    const shown = services.filter(
      ({ service, code }) => this.#changing.has(service) && code !== "overdue",
    );
    if (this.#isLive)
      progress.draw([...shown.map(finding => progressLine(this.#stack, finding)), ...sites]);
    else
      for (const finding of shown.filter(({ code }) => !ON_THE_WAY.includes(code)))
        progress.tell(progressLine(this.#stack, finding), finding.service);
  }
}
