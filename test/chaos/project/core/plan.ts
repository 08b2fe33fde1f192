import { SeededRng } from "../../../../src/base/rng.ts";
import { Chance } from "../../../sim/chance.ts";

/** What happens to a project, in the lab and in the simulator. The seed decides all of it. */

export const ACTIONS = [
  "deploy",
  "deploy-broken",
  "deploy-slow",
  "rename",
  "change-mounts",
  "change-secret",
  "rollback",
  "run",
  "down-up",
  "scale",
  "drain",
  "move",
  "backup",
  "restore",
  "replace-host",
  "drill",
] as const;
/** They take the first step of some rounds, so that the other rounds of a seed stay as they are. */
export const UNDO_ACTIONS = [
  "undo",
  "undo-twice",
  "restore-project",
  "undo-again",
  "undo-failures",
  "undo-beside-jobs",
  "restore-stopped",
  "undo-added-volume",
  "undo-removed-volume",
] as const;
export type UndoAction = (typeof UNDO_ACTIONS)[number];
/** Likewise. None of them may change production. */
export const FORK_ACTIONS = ["fork", "check-start", "kill-rehearsal"] as const;
export type ForkAction = (typeof FORK_ACTIONS)[number];
export type Action = (typeof ACTIONS)[number] | UndoAction | ForkAction;

export function isUndo(action: Action): action is UndoAction {
  return UNDO_ACTIONS.some(one => one === action);
}

export const FAULTS = [
  "kill-command",
  "kill-leader",
  "kill-engine",
  "power-cut",
  "cut-off",
  "full-disk",
  "full-bucket",
  "bucket-fails",
  "clock-jump",
] as const;
/** With `--standby`, in the lab. */
export const STANDBY_FAULTS = ["standby-off", "prune", "one-link"] as const;
/** With `--sick`, in the lab. */
export const SICK_FAULTS = [
  "hung-disk",
  "read-only-disk",
  "hung-engine",
  "hung-containerd",
  "hung-proxy",
  "no-daemon",
  "small-mtu",
  "no-udp",
  "no-memory",
  "clone",
] as const;
export type FaultKind = (typeof FAULTS | typeof STANDBY_FAULTS | typeof SICK_FAULTS)[number];

export interface Step {
  readonly user: 0 | 1;
  readonly action: Action;
  /** From the start of the round. */
  readonly afterMs: number;
  /** Seeds the choices that depend on the cluster, such as the target of a move. */
  readonly seed: number;
}

export interface Fault {
  readonly kind: FaultKind;
  readonly afterMs: number;
  readonly forMs: number;
  readonly seed: number;
}

/** A round ends when its fault is over and the cluster is at rest. So any round can be left out. */
export interface Round {
  readonly number: number;
  readonly steps: readonly Step[];
  readonly fault: Fault | null;
}

/** Longer than the delay of any message about an outage. */
const LONG_FAULT_MS = 240_000;

/** Deals all items before it repeats one, so that a short run meets as many kinds as it can. */
function* deck<T>(chance: Chance, items: readonly T[]): Generator<T, never> {
  for (;;) yield* chance.shuffle(items);
}

export function* roundsOf(
  seed: number,
  kinds: readonly FaultKind[] = FAULTS,
): Generator<Round, never> {
  const chance = new Chance(new SeededRng(seed));
  const [actions, faults] = [deck(chance, ACTIONS), deck(chance, kinds)];
  const soon = (): number => Math.round(chance.logUniform(300, 10_000));
  const step = (user: 0 | 1, afterMs: number): Step => {
    return { user, action: actions.next().value, afterMs, seed: chance.rng.uint32() };
  };
  const fault = (): Fault => ({
    kind: faults.next().value,
    afterMs: soon(),
    forMs: chance.is(0.04) ? LONG_FAULT_MS : chance.int(2_000, 25_000),
    seed: chance.rng.uint32(),
  });
  for (let number = 1; ; number += 1) {
    const [first, second] = chance.is(0.5) ? ([0, 1] as const) : ([1, 0] as const);
    const steps = [step(first, 0), ...(chance.is(0.5) ? [step(second, soon())] : [])];
    yield { number, steps, fault: chance.is(0.65) ? fault() : null };
  }
}

/** Longer than `status` may take to name a host. */
const SICK_MS = 100_000;

/** In each round a host is sick, and a release begins before or after the cluster has noticed. */
export function* sickRounds(seed: number): Generator<Round, never> {
  const chance = new Chance(new SeededRng(seed));
  const kinds = deck(chance, SICK_FAULTS);
  for (let number = 1; ; number += 1) {
    const fault = {
      kind: kinds.next().value,
      afterMs: 2_000,
      forMs: SICK_MS,
      seed: chance.rng.uint32(),
    };
    const action = chance.pick(["deploy", "change-secret", "scale"] as const);
    const step = {
      user: 0,
      action,
      afterMs: chance.int(3_000, 60_000),
      seed: chance.rng.uint32(),
    } as const;
    yield { number, steps: [step], fault };
  }
}

/** Gives the first step of the chosen rounds to these actions. Nobody gives up a host that they may need. */
export function* withActions(
  seed: number,
  rounds: Generator<Round, never>,
  kinds: readonly Action[],
  isChosen: (number: number) => boolean,
): Generator<Round, never> {
  const actions = deck(new Chance(new SeededRng(seed)), kinds);
  for (;;) {
    const round = rounds.next().value;
    const [first, ...others] = round.steps;
    if (first === undefined || !isChosen(round.number)) yield round;
    else {
      const action = actions.next().value;
      // Nobody else works on a project that is stopped on purpose.
      const rest = others.filter(
        one => one.action !== "replace-host" && action !== "restore-stopped",
      );
      yield { ...round, steps: [{ ...first, action }, ...rest] };
    }
  }
}

export function roundText({ number, steps, fault }: Round): string {
  const parts = steps.map(({ user, action, afterMs }) => `user ${user} ${action} at ${afterMs} ms`);
  if (fault !== null) parts.push(`${fault.kind} at ${fault.afterMs} ms for ${fault.forMs} ms`);
  return `round ${number}: ${parts.join(", ")}`;
}
