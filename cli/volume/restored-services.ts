import type { NamedVerdict } from "../../src/model/answers/verdict.ts";
import { isWaitReason } from "../../src/model/state/wait-reasons.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow, Pending, type WaitFlags } from "../follow.ts";
import { verdictsOf } from "../service/verdicts.ts";
import type { ApiTask } from "../types.ts";

/**
 * Waits until the services of a restored volume run again, and throws if they fail. One may need more than
 * this volume, such as another restore. Then the user is told, and can go on.
 */
export function untilRunning(
  context: CliContext,
  names: readonly string[],
  { timeout }: WaitFlags,
  wayBack = "",
): Promise<void> {
  const afterwards = `The data is restored. See: swarmd status\n${wayBack}`.trimEnd();
  /** Crashes on the earlier data say nothing about this one. */
  let earlier: ReadonlySet<string> | undefined;
  return follow(context, { afterwards, timeout }, async () => {
    const client = context.client();
    const all = names.length === 0 ? [] : ((await verdictsOf(client)) ?? []);
    const open = all.filter(({ name, missing }) => names.includes(name) && missing > 0);
    if (open.length === 0) return undefined;
    const filters = JSON.stringify({ service: open.map(({ id }) => id) });
    const tasks = await client.get<ApiTask[]>("/tasks", { filters });
    const crashed = tasks.filter(hasCrashed);
    earlier ??= new Set(crashed.map(({ ID }) => ID));
    const isBroken = ({ id, state }: NamedVerdict): boolean =>
      state === "failed" ||
      (state === "looping" &&
        crashed.some(task => task.ServiceID === id && !earlier?.has(task.ID)));
    const lineOf = ({ name, reason }: NamedVerdict): string => `${name} does not run: ${reason}`;
    const broken = open.filter(isBroken);
    if (broken.length > 0) throw new CliError([...broken.map(lineOf), afterwards].join("\n"));
    // A verdict is older than the tasks, and may still name the restore as its reason.
    const held = open.flatMap(one => {
      const reason = tasks.find(task => task.ServiceID === one.id && needsMore(task))?.Status.Err;
      return reason === undefined ? [] : { ...one, reason };
    });
    if (held.length < open.length) return new Pending(open.map(lineOf).join("; "));
    for (const one of held) context.warn(lineOf(one));
    return undefined;
  });
}

export function hasCrashed({ Status }: ApiTask): boolean {
  return Status.State === "failed" || Status.State === "rejected";
}

/** Whether the task has no node, for a reason that does not pass by itself. */
export function needsMore({ DesiredState, Status: { State, Err = "" } }: ApiTask): boolean {
  const isPassing = Err === "" || isWaitReason("move", Err) || isWaitReason("volumes", Err);
  return ["new", "pending"].includes(State) && DesiredState !== "shutdown" && !isPassing;
}
