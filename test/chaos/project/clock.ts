import { writeFile } from "node:fs/promises";
import type { LabHost } from "../../lab/lab.ts";
import { contains, type Span } from "./core/history.ts";

/** The hosts share the machine's clock, so a jump is injected into one daemon. */

/** Each host has its own /run. */
const OFFSET_FILE = "/run/clock-offset-ms";

export interface Jump extends Span {
  readonly byMs: number;
}

/** Writes a program that is swarmd of any release, with a clock that `setClock` can move. */
export function writeClockWrapper(path: string, program: string): Promise<void> {
  return writeFile(
    path,
    `import { readFileSync } from "node:fs";
const now = Date.now;
process.on("SIGUSR2", () => {
  const offsetMs = Number(readFileSync("${OFFSET_FILE}", "utf8"));
  Date.now = () => now() + offsetMs;
});
await import((process.argv[1] = ${JSON.stringify(program)}));
`,
  );
}

export async function setClock(host: LabHost, offsetMs: number): Promise<void> {
  await host.exec(["tee", OFFSET_FILE], { input: String(offsetMs) });
  const pid = await host.pid();
  if (pid === null) throw new Error(`the daemon of ${host.name} has ended`);
  process.kill(pid, "SIGUSR2");
}

/** The test's time for one that a daemon has named, perhaps to the second. */
export function trueTime(jumps: readonly Jump[], namedMs: number): number {
  const jump = jumps.find(one =>
    contains({ ...one, startMs: one.startMs - 1_000 }, namedMs - one.byMs),
  );
  return namedMs - (jump?.byMs ?? 0);
}
