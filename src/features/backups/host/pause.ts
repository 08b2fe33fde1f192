import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { Clock } from "../../../base/clock.ts";
import { startDeadline } from "../../../base/deadline.ts";
import { errorMessage, SwarmError } from "../../../base/errors.ts";
import { firstOf } from "../../../base/first-of.ts";
import { MS_PER_S } from "../../../base/units.ts";
import { disturbance } from "../../../model/node/volume-work.ts";
import { BEFORE_LABEL, PAUSE_LABEL } from "../../../model/service/options/backup.ts";
import type { Engine } from "../../volumes/host/folders.ts";
import { type UserWatch, type VolumeUser, watchUsers } from "../../volumes/host/volume-users.ts";

/**
 * The script of a guard process, which makes sure that no container stays paused. It unpauses them at the
 * time limit, or when the daemon dies and so closes its stdin. It retries while the Engine restarts. It
 * also repeats a refused unpause once, because the pause request may still have been on its way.
 *
 * An exec that was just starting, such as a health check, freezes with its container, and Engine 20.10 then
 * waits for it forever before it unpauses. So once the containers should run again, the script kills the
 * runtime's command for such an exec, every second. The daemon announces its own unpause with a line on
 * stdin. The script prints a line when it is ready.
 */
const GUARD = `
const [socketPath, limitMs, ...ids] = process.argv.slice(1);
const resume = (id, tries) => {
  const again = left => left > 0 && setTimeout(resume, 500, id, left);
  require("node:http")
    .request({ socketPath, method: "POST", path: "/containers/" + id + "/unpause", agent: false })
    .on("response", answer => (answer.resume(), again(answer.statusCode < 300 ? 0 : Math.min(1, tries - 1))))
    .on("error", () => again(tries - 1))
    .end();
};
const fs = require("node:fs");
const endExec = pid => fs.readFile("/proc/" + pid + "/cmdline", "utf8", (gone, line) => {
  const words = gone ? [] : line.split("\\0");
  const isExec = ["exec", "--process", "--detach"].every(word => words.includes(word));
  if (!isExec || !ids.includes(words.at(-2))) return;
  try { process.kill(Number(pid), "SIGKILL"); } catch { /* It has ended meanwhile. */ }
});
const watch = () => setInterval(() => fs.readdirSync("/proc").filter(Number).forEach(endExec), 1000).unref();
const resumeAll = () => {
  clearTimeout(timer);
  process.stdin.destroy();
  ids.forEach(id => resume(id, 600));
  watch();
};
const timer = setTimeout(resumeAll, Number(limitMs));
process.stdin.on("end", resumeAll).on("data", watch);
console.log();
`;

export interface PauseDeps {
  readonly engine: Engine;
  readonly engineSocket: string;
  readonly clock: Clock;
}

/**
 * Runs `work` while no container can write to the volumes, and returns the length of the pause. Throws
 * if a container could have written. Containers that a user has paused stay paused.
 */
export function whilePaused(
  { names, limitMs }: { readonly names: readonly string[]; readonly limitMs: number },
  work: (signal: AbortSignal) => Promise<void>,
  deps: PauseDeps,
  signal: AbortSignal,
): Promise<number> {
  const { clock } = deps;
  const copy = async ({ users, check }: UserWatch): Promise<number> => {
    const running = users.filter(({ isPaused }) => !isPaused);
    // When the work ended, and its error, which is thrown only after the check below.
    const end = { atMs: 0, errors: [] as unknown[] };
    const attempt = async (inner: AbortSignal): Promise<void> => {
      await work(inner).catch((error: unknown) => {
        inner.throwIfAborted();
        end.errors.push(error);
      });
      end.atMs = clock.nowMs();
    };
    let pauseMs = 0;
    if (running.length === 0) await attempt(signal);
    else pauseMs = await pause(running, limitMs, attempt, deps, signal);
    // Check first: if files vanished during the copy, a container that ran is the real cause.
    await check(end.atMs);
    if (end.errors.length > 0) throw end.errors[0];
    return pauseMs;
  };
  return watchUsers({ names }, copy, deps, signal);
}

/** A pause request that takes longer means that the Engine hangs, so raising the limit would not help. */
const HUNG_MS = 3_000;

/**
 * Runs `work` while the containers are paused. Throws unless this function has unpaused each of them
 * itself, because otherwise a container may have run during the work.
 */
async function pause(
  containers: readonly VolumeUser[],
  limitMs: number,
  work: (signal: AbortSignal) => Promise<void>,
  { engine, engineSocket, clock }: PauseDeps,
  signal: AbortSignal,
): Promise<number> {
  const guard = await startGuard(engineSocket, limitMs, containers);
  const startMs = clock.monoMs();
  const limit = startDeadline(clock, "the pause", limitMs, signal);
  // These calls are not canceled with the job, so that their outcome is always known.
  const docker = engine.docker(new AbortController().signal);
  const applyToAll = async (verb: "pause" | "unpause"): Promise<SwarmError | undefined> => {
    const failures = containers.map(({ id, name }) =>
      docker
        .getContainer(id)
        [verb]()
        .then(
          () => undefined,
          (error: unknown) => refusalOf(verb, name, error),
        ),
    );
    return (await Promise.all(failures)).find(failure => failure !== undefined);
  };
  let failure: unknown = await applyToAll("pause");
  const hasEngineHung = clock.monoMs() - startMs > Math.max(limitMs, HUNG_MS);
  try {
    if (failure === undefined) await work(limit.signal);
  } catch (error) {
    failure = error;
  }
  limit.done();
  // The line makes the guard kill frozen execs, which would block the unpause.
  guard.stdin?.write("\n");
  const notResumed = await applyToAll("unpause");
  // After a failed unpause, closing its stdin makes the guard try again.
  if (notResumed === undefined) guard.kill("SIGKILL");
  else guard.stdin?.end();
  const pauseMs = Math.ceil(clock.monoMs() - startMs);
  failure ??= notResumed;
  if (failure === undefined) return pauseMs;
  if (hasEngineHung)
    throw new SwarmError(
      "unavailable",
      "the Docker Engine did not pause the containers in time: see swarmd status",
    );
  // A failure at about the limit means that the guard has ended the pause. Its timer started a moment
  // before `startMs`, so 95% of the limit counts too.
  throw limit.expired || pauseMs > limitMs * 0.95 ? tooLong(limitMs) : failure;
}

async function startGuard(
  engineSocket: string,
  limitMs: number,
  containers: readonly VolumeUser[],
): Promise<ChildProcess> {
  const ids = containers.map(({ id }) => id);
  const guard = spawn(process.execPath, ["-e", GUARD, engineSocket, String(limitMs), ...ids], {
    env: {},
    stdio: ["pipe", "pipe", "ignore"],
    detached: true,
  });
  guard.stdin.on("error", () => undefined); // It has ended at the limit.
  const isReady = await firstOf([
    once(guard.stdout, "data").then(() => true),
    once(guard, "exit").then(() => false),
  ]);
  if (isReady) return guard;
  throw new SwarmError("unavailable", "cannot start the process that ends the pause");
}

/** The error for a failed pause or unpause. It allows a retry, because the container may just have ended. */
function refusalOf(verb: "pause" | "unpause", name: string, error: unknown): SwarmError {
  const what = verb === "pause" ? "cannot be paused" : "may not have stayed paused during the copy";
  return disturbance(`container ${name} ${what}: ${errorMessage(error)}`);
}

function tooLong(limitMs: number): SwarmError {
  return new SwarmError(
    "deadline_exceeded",
    `the copy needs a longer pause than ${limitMs / MS_PER_S} s: raise the service label ` +
      `${PAUSE_LABEL}, or make a dump with ${BEFORE_LABEL} and set ${PAUSE_LABEL}=none`,
  );
}
