import { PassThrough } from "node:stream";
import { CommanderError } from "commander";
import { plainSwitches } from "../../../cli/argv.ts";
import { loadCommands } from "../../../cli/commands/load.ts";
import type { CliContext } from "../../../cli/context.ts";
import { faultText } from "../../../cli/errors.ts";
import { newProgram } from "../../../cli/program.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import type { Command, Facts } from "../../chaos/project/core/history.ts";
import type { Action, Step } from "../../chaos/project/core/plan.ts";
import { Chance } from "../chance.ts";
import { factsOf } from "./observe.ts";
import { PATIENCE_MS, type Scene } from "./scene.ts";
import { composeFile, type Edits } from "./shop.ts";

/** Commands look less often than real ones, which saves much of a run's time. */
const POLL_MS = 2_000;
const NO_STREAM = new PassThrough();

interface RunOptions {
  readonly input?: string;
  /** Adds to what is seen after a success. */
  readonly ask?: () => Promise<Facts>;
  /** The command gets SIGKILL after this time. */
  readonly killAfterMs?: number;
}

/** A user during one action. */
export class User {
  readonly scene: Scene;
  readonly checkout: { edits: Edits };
  readonly chance: Chance;
  readonly #action: Action;

  constructor(
    scene: Scene,
    checkout: User["checkout"],
    { action, seed }: Pick<Step, "action" | "seed">,
  ) {
    this.scene = scene;
    this.checkout = checkout;
    this.chance = new Chance(new SeededRng(seed));
    this.#action = action;
  }

  compose(words: string, effect: Command["effect"] = {}, more: RunOptions = {}): Promise<Command> {
    return this.run(`compose -p shop --project-directory /shop -f - ${words}`, effect, {
      ...more,
      input: composeFile(this.checkout.edits),
    });
  }

  /** Runs the real command line against a random manager, and records it. */
  async run(
    words: string,
    effect: Command["effect"] = {},
    { input = "", ask, killAfterMs }: RunOptions = {},
  ): Promise<Command> {
    const { scene } = this;
    const [action, line, startMs] = [
      this.#action,
      `swarmd ${words.replace(/-p .* - /, "")}`,
      scene.clock.nowMs(),
    ];
    scene.say(`${action}: ${line}`);
    const { code, output } = await this.#execute(words.split(" "), input, killAfterMs);
    scene.say(`${action}: exit code ${code}: ${output.trim().split("\n").slice(-3).join(" / ")}`);
    const seen = code === 0 ? { ...factsOf(scene), ...(await ask?.()) } : {};
    const command = {
      action,
      line,
      code,
      output,
      effect,
      seen,
      startMs,
      endMs: scene.clock.nowMs(),
    };
    scene.commands.push(command);
    return command;
  }

  /** Repeats a step without which the cluster would stay incomplete. `done`: an earlier try has worked. */
  insist(step: () => Promise<Command>, done?: RegExp): Promise<void> {
    return this.scene.eventually(async () => {
      const { code, line, output } = await step();
      if (code !== 0 && !done?.test(output)) throw new Error(`\`${line}\` fails: ${output}`);
    });
  }

  async #execute(
    args: readonly string[],
    input: string,
    killAfterMs: number | undefined,
  ): Promise<Pick<Command, "code" | "output">> {
    const { scene } = this;
    const [process, interrupt, exit] = [
      scene.newProcess(),
      new AbortController(),
      Promise.withResolvers<number | null>(),
    ];
    const client = scene.client(process);
    let output = "";
    const out = (text: string): void => {
      output += text;
    };
    const context: CliContext = {
      client: () => client,
      out,
      raw: out,
      warn: line => out(`${line}\n`),
      input: async () => Buffer.from(input),
      secret: async () => input,
      streams: { stdin: NO_STREAM, stdout: NO_STREAM, stderr: NO_STREAM },
      stdoutIsTty: false,
      columns: 80,
      nowMs: scene.clock.nowMs,
      sleep: delayMs => process.sleep(Math.max(delayMs, POLL_MS)),
      signal: interrupt.signal,
      interrupt: interrupt.signal,
    };
    const program = newProgram();
    await loadCommands(program, context, args[0]);
    const kill = (signal: string): void =>
      signal === "SIGINT" ? interrupt.abort() : exit.resolve(null);
    scene.running.add(kill);
    if (killAfterMs !== undefined) process.after(killAfterMs, () => kill("SIGKILL"));
    process.after(PATIENCE_MS, () =>
      scene.cluster.witness.fail("liveness", `\`${args.join(" ")}\` does not end:\n${output}`),
    );
    program.parseAsync(plainSwitches(program, args), { from: "user" }).then(
      () => exit.resolve(0),
      (error: unknown) => {
        if (error instanceof CommanderError || error instanceof TypeError)
          return exit.reject(error);
        out(faultText(error));
        exit.resolve(1);
      },
    );
    const code = await exit.promise;
    scene.running.delete(kill);
    process.kill();
    return { code, output };
  }
}
