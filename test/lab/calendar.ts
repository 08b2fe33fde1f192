import { existsSync, readdirSync } from "node:fs";
import { chmod, mkdir, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { NODE_FLAGS } from "../../packaging/node-flags.ts";
import { MS_PER_DAY, MS_PER_HOUR, MS_PER_S } from "../../src/base/units.ts";

/**
 * A clock for all daemons and commands of a lab, which begins in the past. libfaketime shifts it for
 * OpenSSL too. Programs in Go do not use the C library, so the Engines and restic keep the true time.
 */

/** The time of the first day, in UTC. Nightly work begins only when a test lets days pass. */
const MORNING_MS = 10 * MS_PER_HOUR;
/** Shorter timers end by themselves while a test waits. */
const LONG_TIMER_MS = 30_000;
/** The leader takes the jump for a stall, and gives up its role. It must not begin work just before. */
const ELECTION_MS = 3_000;

/**
 * When the wall clock has jumped, the time in the file `passed` has passed for the monotonic clock and
 * for long timers, too. The daemon's own programs keep the true time, as the kernel does.
 */
const PROGRAM = `import { readFileSync } from "node:fs";
delete process.env.LD_PRELOAD;
const read = () => Number(readFileSync(import.meta.dirname + "/passed", "utf8"));
const [mono, set, clear] = [performance.now.bind(performance), setTimeout, clearTimeout];
const timers = new Map();
const first = read();
let [passedMs, driftMs] = [0, Date.now() - mono()];
performance.now = () => mono() + passedMs;
globalThis.setTimeout = (work, ms, ...args) => {
  if (!(ms >= ${LONG_TIMER_MS})) return set(work, ms, ...args);
  const fire = () => (clearTimeout(timer), work(...args));
  const timer = set(fire, ms);
  timers.set(timer, { fire, dueMs: performance.now() + ms });
  return timer;
};
globalThis.clearTimeout = timer => (timers.delete(timer), clear(timer));
setInterval(() => {
  if (Math.abs(Date.now() - mono() - driftMs) < ${LONG_TIMER_MS}) return;
  [passedMs, driftMs] = [read() - first, Date.now() - mono()];
  set(() => {
    for (const [timer, { fire, dueMs }] of [...timers])
      if (timers.has(timer) && dueMs <= performance.now()) fire();
  }, ${ELECTION_MS}).unref();
}, 50).unref();
`;

function findLibrary(): string | undefined {
  const paths = readdirSync("/usr/lib").map(dir => `/usr/lib/${dir}/faketime/libfaketimeMT.so.1`);
  return paths.find(existsSync);
}

/** Why no clock can be shifted here; null if one can. */
export function calendarUnavailable(): string | null {
  return findLibrary() === undefined ? "needs Debian's package faketime" : null;
}

export class Calendar {
  /** The program that a lab starts as swarmd. */
  readonly swarmdBin: string;
  readonly #dir: string;
  #offsetMs: number;
  #passedMs = 0;

  private constructor(dir: string, daysAgo: number) {
    this.#dir = dir;
    const sinceMorningS = Math.floor(((Date.now() - MORNING_MS) % MS_PER_DAY) / MS_PER_S);
    this.#offsetMs = -daysAgo * MS_PER_DAY - sinceMorningS * MS_PER_S;
    this.swarmdBin = join(dir, "swarmd");
  }

  static async create(dir: string, program: string, daysAgo: number): Promise<Calendar> {
    const calendar = new Calendar(dir, daysAgo);
    const script = join(dir, "swarmd.mjs");
    const command = calendar.command([process.execPath, ...NODE_FLAGS, script]);
    await mkdir(dir, { recursive: true });
    await writeFile(script, `${PROGRAM}await import((process.argv[1] = "${program}"));\n`);
    await writeFile(calendar.swarmdBin, `#!/bin/sh\nexec '${command.join("' '")}' "$@"\n`);
    await chmod(calendar.swarmdBin, 0o755);
    await calendar.pass(0);
    return calendar;
  }

  get nowMs(): number {
    return Date.now() + this.#offsetMs;
  }

  /** The words to start a command with this clock. */
  command(command: readonly string[]): string[] {
    const clock = [`FAKETIME_TIMESTAMP_FILE=${this.#dir}/offset`, "FAKETIME_CACHE_DURATION=1"];
    const limits = ["DONT_FAKE_MONOTONIC=1", "FAKETIME_FORCE_MONOTONIC_FIX=0", "NO_FAKE_STAT=1"];
    return ["env", `LD_PRELOAD=${findLibrary()}`, ...clock, ...limits, ...command];
  }

  /** Running programs notice it within two seconds. */
  async pass(days: number): Promise<void> {
    this.#passedMs += days * MS_PER_DAY;
    await this.#write("passed", String(this.#passedMs));
    await this.setAhead(days * MS_PER_DAY);
  }

  /** Sets the wall clock, although no time has passed. */
  async setAhead(ms: number): Promise<void> {
    this.#offsetMs += ms;
    const seconds = this.#offsetMs / MS_PER_S;
    await this.#write("offset", `${seconds < 0 ? "" : "+"}${seconds}\n`);
  }

  async #write(name: string, text: string): Promise<void> {
    const path = join(this.#dir, name);
    await writeFile(`${path}.new`, text);
    await rename(`${path}.new`, path);
  }
}
