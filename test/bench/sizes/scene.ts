import { existsSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Lab, LabError, type LabHost } from "../../lab/lab.ts";
import { describeFailure } from "../../lab/run.ts";
import { DOCKER_COMPOSE } from "../../twin/twin.ts";
import { call, filtered } from "../cluster/api.ts";
import { writeTree } from "./inputs.ts";
import type { Script, Side, Subject } from "./subject.ts";

const SCRIPT_LIMIT_MS = 600_000;
const KB_PER_MB = 1_000;

/** Prints one checksum of the names and contents of all files below the present directory. */
export const SUM = "find . -type f -exec md5sum {} + | sort | md5sum";
const FUNCTIONS = `sum() (cd "$1" && ${SUM})
same() { test "$1" = "$2" || { echo "got '$1' instead of '$2'" >&2; return 1; }; }
has_files() { same "$(sum "$1")" "$(cat "$FILES.sum")"; }`;

/** What a script has cost, with all its programs. */
export interface Cost {
  readonly seconds: number;
  readonly cpuS?: number;
  /** The peak of the largest program. */
  readonly memoryMb?: number;
}

export function scriptOf(script: Script | undefined, side: Side): string | undefined {
  return typeof script === "string" ? script : script?.[side];
}

/** A subject at one size. Each side has a project and a directory, and runs its scripts there on m1. */
export class Scene {
  readonly lab: Lab;
  readonly size: number;
  /** Where the containers run. */
  readonly host: LabHost;
  readonly dir: string;
  readonly #subject: Subject;
  readonly #name: string;
  readonly #files: string;

  constructor(lab: Lab, subject: Subject, size: number, round: number) {
    this.lab = lab;
    this.size = size;
    this.host = lab.host(subject.host ?? "m1");
    this.#subject = subject;
    this.#name = `${subject.name}-${size}-${round}`;
    this.#files = join(lab.dir, `files-${size}`);
    this.dir = join(lab.dir, this.#name);
  }

  nameOf(side: Side): string {
    return `${side}-${this.#name}`;
  }

  /** The directory of the project's volume `data`. */
  dataOf(side: Side): string {
    return join(this.host.paths.docker, `volumes/${this.nameOf(side)}_data/_data`);
  }

  async open(): Promise<void> {
    const { project, hasFiles, hasBucket, prepare } = this.#subject;
    for (const side of ["own", "plain"] as const) {
      await mkdir(join(this.dir, side), { recursive: true });
      const file = { name: this.nameOf(side), ...project(this) };
      await writeFile(join(this.dir, side, "compose.yaml"), JSON.stringify(file));
    }
    if (hasFiles && !existsSync(`${this.#files}.sum`)) {
      writeTree(this.#files, this.size, "mixed");
      await this.run({ own: "tar -C $FILES -cf $FILES.tar .; sum $FILES >$FILES.sum" });
    }
    if (hasBucket)
      await this.run({
        own: "mkdir $DIR/bucket; swarmd bucket set $DIR/bucket --recovery-file $DIR/recovery",
        plain: "restic -q init",
      });
    await prepare?.(this);
    // Otherwise the first row that syncs would pay for the inputs.
    await this.run({ own: "sync -f ." });
  }

  async close(): Promise<void> {
    if (this.#subject.hasBucket) await this.run({ own: "swarmd bucket unset" });
    await this.run(this.#subject.cleanUp);
    await this.run("$COMPOSE down -v");
    await rm(this.dir, { recursive: true });
  }

  async run(script: Script | undefined, sides: readonly Side[] = ["own", "plain"]): Promise<void> {
    for (const side of sides) {
      const text = scriptOf(script, side);
      if (text !== undefined) await this.#bash(side, text);
    }
  }

  async timed(side: Side, script: string): Promise<Cost> {
    const file = join(this.dir, "time");
    await this.#bash(side, `exec >out\n${script}`, ["time", "-o", file, "-f", "%e %U %S %M"]);
    const figures = (await readFile(file, "utf8")).split(" ").map(Number);
    const [seconds = Number.NaN, userS = 0, systemS = 0, kb = 0] = figures;
    return { seconds, cpuS: userS + systemS, memoryMb: kb / KB_PER_MB };
  }

  /** What the last timed script has printed. */
  output(side: Side): Promise<string> {
    return readFile(join(this.dir, side, "out"), "utf8");
  }

  async #bash(side: Side, script: string, prefix: readonly string[] = []): Promise<void> {
    const m1 = this.lab.host("m1");
    const bash = ["bash", "--norc", "-euo", "pipefail", "-c", `${FUNCTIONS}\n${script}`];
    const result = await m1.tryExec(["env", "-C", join(this.dir, side), ...prefix, ...bash], {
      env: { ...m1.loginEnv(), ...(await this.#variables(side)) },
      timeoutMs: SCRIPT_LIMIT_MS,
    });
    if (result.code !== 0) throw new LabError(describeFailure(side, [script], result));
  }

  async #variables(side: Side): Promise<Record<string, string>> {
    const [m1, m2, name] = [this.lab.host("m1"), this.lab.host("m2"), this.nameOf(side)];
    const running = filtered("/containers/json", { name: [`^${name}[-_]app[-.]`] });
    const [app] = await call<{ Id: string }[]>(this.host.dockerSocketPath, "GET", running);
    const engine = `unix://${this.host.dockerSocketPath}`;
    return {
      N: `${this.size}`,
      NAME: name,
      DIR: this.dir,
      // The tree of `hasFiles`. `$FILES.tar` is its archive.
      FILES: this.#files,
      COMPOSE: side === "own" ? "swarmd compose" : DOCKER_COMPOSE.path,
      // A client of swarmd's API, or of the Engine's.
      DOCKER: `docker -H ${side === "own" ? `unix://${m1.socketPath}` : engine}`,
      ENGINE: `docker -H ${engine}`,
      // swarmd's command takes this Engine for the user's own.
      DOCKER_HOST: side === "own" ? `unix://${m1.dockerSocketPath}` : engine,
      // The service `app`, its container, and its volume `data`.
      SERVICE: `${name}_app`,
      APP: app?.Id ?? "",
      VOLUME: `${name}_data`,
      DATA: this.dataOf(side),
      OWN_DATA: this.dataOf("own"),
      M1: m1.paths.dir,
      M2: m2.paths.dir,
      RESTIC_REPOSITORY: join(this.dir, "restic"),
      RESTIC_CACHE_DIR: join(this.dir, "restic-cache"),
      RESTIC_PASSWORD: "plain",
      LC_ALL: "C",
    };
  }
}
