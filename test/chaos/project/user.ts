import type { ChildProcess } from "node:child_process";
import { join } from "node:path";
import { binPath } from "../../lab/context.ts";
import { plainEnv, run, TIMED_OUT_CODE } from "../../lab/run.ts";
import type { Chance } from "../../sim/chance.ts";
import { pause } from "../pause.ts";
import type { Checkout } from "./checkout.ts";
import type { Command, Facts } from "./core/history.ts";
import type { Action } from "./core/plan.ts";
import { factsOf } from "./observe.ts";
import type { World } from "./world.ts";

/** Longer than the longest fault, and the work after it. */
export const PATIENCE_MS = 8 * 60_000;
export const NEVER = new AbortController().signal;

/** A user during one action. */
export interface User {
  readonly world: World;
  readonly checkout: Checkout;
  readonly action: Action;
  readonly chance: Chance;
}

/** Runs the real command line against a random manager, and records it. `ask` adds to what is seen then. */
export async function swarmd(
  { world, checkout, action, chance }: User,
  args: readonly string[],
  effect: Command["effect"] = {},
  ask: () => Promise<Facts> = async () => ({}),
): Promise<Command> {
  const via = chance.pick(world.sound);
  const [line, startMs] = [`swarmd ${args.join(" ")}`, Date.now()];
  world.say(`${action}: ${line} (at ${via.name})`);
  let child: ChildProcess | undefined;
  const result = await run(
    [join(binPath(world.lab.dir), "swarmd"), "-H", `unix://${via.socketPath}`, ...args],
    {
      cwd: checkout.dir,
      env: plainEnv({
        HOME: world.lab.dir,
        TMPDIR: world.lab.dir,
        TZ: "UTC",
        DOCKER_HOST: `unix://${world.builder.dockerSocketPath}`,
      }),
      timeoutMs: PATIENCE_MS,
      onStart: started => {
        child = started;
        world.running.add(started.on("exit", () => world.running.delete(started)));
      },
    },
  );
  const output = result.stdout + result.stderr;
  if (result.code === TIMED_OUT_CODE) throw new Error(`\`${line}\` does not end:\n${output}`);
  const code = child?.exitCode ?? null;
  const lastWords =
    code === 0
      ? ""
      : `: ${output
          .trim()
          .split("\n")
          .filter(one => !one.startsWith("web |"))
          .slice(-3)
          .join(" / ")}`;
  world.say(`${action}: ${code === null ? "killed" : `exit code ${code}`}${lastWords}`);
  const seen = code === 0 ? await factsOf(world, ask()) : {};
  const command = { action, line, code, output, effect, seen, startMs, endMs: Date.now() };
  world.commands.push(command);
  return command;
}

/** Repeats a step without which the cluster would stay incomplete. `done`: an earlier try has worked. */
export async function insist(step: () => Promise<Command>, done?: RegExp): Promise<Command> {
  for (const untilMs = Date.now() + PATIENCE_MS; ; await pause(3_000, NEVER)) {
    const command = await step();
    if (command.code === 0 || done?.test(command.output)) return command;
    if (Date.now() > untilMs)
      throw new Error(`\`${command.line}\` keeps failing:\n${command.output}`);
  }
}
