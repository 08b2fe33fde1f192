import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Clock } from "../../base/clock.ts";
import { startDeadline } from "../../base/deadline.ts";
import { SwarmError } from "../../base/errors.ts";
import { MS_PER_S } from "../../base/units.ts";
import { BEFORE_LABEL, PAUSE_LABEL } from "../../model/service/options/backup.ts";
import {
  type Engine,
  type RunningContainer,
  runningContainers,
} from "../../volumes/host/folders.ts";

/**
 * Resumes the containers at the limit, or when the daemon dies and so closes its input. A pause may
 * still be on its way to the Engine then, so it asks twice. It waits for an Engine that restarts.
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
const resumeAll = () => (clearTimeout(timer), process.stdin.destroy(), ids.forEach(id => resume(id, 600)));
const timer = setTimeout(resumeAll, Number(limitMs));
process.stdin.on("end", resumeAll).resume();
console.log();
`;

export interface PauseDeps {
  readonly engine: Engine;
  readonly engineSocket: string;
  readonly clock: Clock;
}

/**
 * Runs `work` while no container can write to the volumes, and returns the length of the pause. Throws
 * if one could. Containers that a user has paused stay so.
 */
export async function whilePaused(
  { names, limitMs }: { readonly names: readonly string[]; readonly limitMs: number },
  work: (signal: AbortSignal) => Promise<void>,
  { engine, engineSocket, clock }: PauseDeps,
  signal: AbortSignal,
): Promise<number> {
  const users = async (): Promise<readonly RunningContainer[]> =>
    (await runningContainers(engine, signal)).filter(({ volumes }) => {
      return volumes.some(name => names.includes(name));
    });
  const checkStill = async (): Promise<void> => {
    const writer = (await users()).find(({ isPaused }) => !isPaused);
    if (writer === undefined) return;
    throw new SwarmError("unavailable", `container ${writer.name} was started during the copy`);
  };
  const ids = (await users()).flatMap(({ id, isPaused }) => (isPaused ? [] : id));
  if (ids.length === 0) {
    await work(signal);
    await checkStill();
    return 0;
  }
  const guard = spawn(process.execPath, ["-e", GUARD, engineSocket, String(limitMs), ...ids], {
    env: {},
    stdio: ["pipe", "pipe", "ignore"],
    detached: true,
  });
  guard.stdin.on("error", () => undefined); // It has ended at the limit.
  const isReady = await Promise.race([
    once(guard.stdout, "data").then(() => true),
    once(guard, "exit").then(() => false),
  ]);
  if (!isReady) throw new SwarmError("unavailable", "cannot start the process that ends the pause");
  const startMs = clock.monoMs();
  const limit = startDeadline(clock, "the pause", limitMs, signal);
  // These calls are not canceled with the job, so that their effect is known.
  const tell = (verb: "pause" | "unpause"): Promise<PromiseSettledResult<unknown>[]> => {
    const docker = engine.docker(new AbortController().signal);
    return Promise.allSettled(ids.map(id => docker.getContainer(id)[verb]()));
  };
  try {
    for (const end of await tell("pause")) if (end.status === "rejected") throw end.reason;
    await work(limit.signal);
    await checkStill();
  } catch (error) {
    // The guard's timer has started a moment earlier.
    throw limit.expired || clock.monoMs() - startMs > limitMs * 0.95 ? tooLong(limitMs) : error;
  } finally {
    limit.done();
    const ends = await tell("unpause");
    if (ends.every(({ status }) => status === "fulfilled")) guard.kill("SIGKILL");
    else guard.stdin.end();
  }
  return Math.ceil(clock.monoMs() - startMs);
}

function tooLong(limitMs: number): SwarmError {
  return new SwarmError(
    "deadline_exceeded",
    `the copy needs a longer pause than ${limitMs / MS_PER_S} s: raise the service label ` +
      `${PAUSE_LABEL}, or make a dump with ${BEFORE_LABEL} and set ${PAUSE_LABEL}=none`,
  );
}
