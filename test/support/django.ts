import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { get, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { sleep } from "../../src/base/clock.ts";
import { errorMessage } from "../../src/base/errors.ts";
import { realClock } from "../../src/system/real.ts";
import { connectTcp } from "../../src/system/sockets/network-namespace.ts";
import { type Lab, LabError, type LabHost } from "../lab/lab.ts";
import { importProgram, publishProgram } from "../lab/programs.ts";
import { describeFailure, type RunResult } from "../lab/run.ts";

/** Deploys examples/django, and releases it beside a visitor. Times are those of `Date.now`. */

export const EXAMPLE = join(import.meta.dirname, "../../examples/django");
export const BASE = "python:3.11-slim";
export const SITE = "guestbook.example.com";
const VISIT_EVERY_MS = 250;
const VISIT_LIMIT_MS = 60_000;
/** After docker compose, nginx may keep the address of the old container for ever. */
const NEW_PAGE_LIMIT_MS = 20_000;
const AFTERWARDS_MS = 2_000;
export const COMMAND_LIMIT_MS = 900_000;
const WAIT = { timeoutMs: COMMAND_LIMIT_MS };

export interface Side {
  readonly name: string;
  /** Its copy of the project. */
  readonly dir: string;
  /** The words before `up`, and those after it. */
  readonly program: readonly string[];
  readonly flags: readonly string[];
  /** Replaces variables of the user on the laptop. */
  readonly env?: Readonly<Record<string, string>>;
  readonly laptop: LabHost;
  /** It serves the site on port 80. */
  readonly server: LabHost;
}

export interface Line {
  readonly text: string;
  readonly atMs: number;
}

export interface Visit {
  /** 0: there was no answer. */
  readonly status: number;
  readonly body: string;
  readonly startMs: number;
  readonly endMs: number;
}

export interface Release {
  readonly startMs: number;
  readonly endMs: number;
  /** Null if the visitor has never seen it. */
  readonly newPageMs: number | null;
  /** Without those of the builder. */
  readonly lines: readonly Line[];
  readonly visits: readonly Visit[];
}

export function swarmdSide(lab: Lab): Side {
  const [server, laptop] = [lab.host("m1"), lab.host("w1")];
  const program = ["swarmd", "-H", `unix://${server.socketPath}`, "compose"];
  return { name: "swarmd", dir: join(lab.dir, "own"), program, flags: [], laptop, server };
}

/** Turns the lab's worker into a laptop, and gives the cluster a proxy and a bucket. */
export async function prepareCluster(lab: Lab): Promise<void> {
  const { laptop, server } = swarmdSide(lab);
  await laptop.swarmd(["leave"]);
  await server.swarmd(["node", "rm", "--force", laptop.name]);
  const bucket = join(lab.dir, "bucket");
  await mkdir(bucket);
  await server.swarmd(["edge", "on", "--no-certificates"], WAIT);
  await server.swarmd(["bucket", "set", bucket, "--recovery-file", `${bucket}.txt`], WAIT);
}

export async function provideGuestbookImages(laptop: LabHost): Promise<void> {
  await Promise.all([
    importProgram("django", [laptop], [BASE]),
    publishProgram("nginx", laptop, "nginx:1.22"),
    publishProgram("postgres", laptop, "postgres:15"),
    publishProgram("redis", laptop, "redis:7"),
  ]);
}

/** Prepares the cluster, and gives the laptop the project. */
export async function prepareGuestbook(lab: Lab): Promise<void> {
  const { laptop, dir } = swarmdSide(lab);
  await prepareCluster(lab);
  await provideGuestbookImages(laptop);
  await cp(EXAMPLE, dir, { recursive: true });
}

/** Runs the command, whatever its exit code. The lines lack those of the builder. */
export async function tryCompose(
  { laptop, dir, program, env }: Side,
  args: readonly string[],
): Promise<RunResult & { readonly lines: readonly Line[] }> {
  const lines: Line[] = [];
  const result = await laptop.tryExec(["env", "-C", dir, ...program, ...args], {
    env: { ...laptop.loginEnv(), DOCKER_HOST: `unix://${laptop.dockerSocketPath}`, ...env },
    timeoutMs: COMMAND_LIMIT_MS,
    onStart: ({ stdout, stderr }) => {
      for (const input of [stdout, stderr].filter(one => one !== null))
        createInterface({ input }).on("line", line => lines.push({ text: line, atMs: Date.now() }));
    },
  });
  return { ...result, lines: lines.filter(line => !/^\S+ \| /.test(line.text)) };
}

export async function compose(side: Side, args: readonly string[]): Promise<readonly Line[]> {
  const result = await tryCompose(side, args);
  if (result.code === 0) return result.lines;
  throw new LabError(describeFailure(side.laptop.name, [...side.program, ...args], result));
}

/** The network namespace in which `visit` reaches the site. */
export async function namespaceOf({ server }: Side): Promise<string> {
  return `/proc/${await server.enginePid()}/ns/net`;
}

/**
 * Sends requests at a steady rate until `work` ends: one that waits does not hold up the next one. `work`
 * sees those that have ended so far.
 */
export async function besideVisitor<T>(
  request: () => Promise<Visit>,
  everyMs: number,
  work: (visits: readonly Visit[]) => Promise<T>,
): Promise<T> {
  const visits: Visit[] = [];
  const open: Promise<unknown>[] = [];
  const visitor = setInterval(() => open.push(request().then(one => visits.push(one))), everyMs);
  try {
    return await work(visits);
  } finally {
    clearInterval(visitor);
    await Promise.all(open);
  }
}

/** Changes the title of the page, and deploys that. */
export async function release(side: Side, title: string): Promise<Release> {
  const file = join(side.dir, "guestbook/views.py");
  const code = await readFile(file, "utf8");
  await writeFile(file, code.replace(/^TITLE = .*/m, `TITLE = "${title}"`));
  const namespace = await namespaceOf(side);
  const request = (): Promise<Visit> => visit(namespace);
  return besideVisitor(request, VISIT_EVERY_MS, async visits => {
    const firstNew = (): Visit | undefined => visits.find(({ body }) => body.includes(title));
    const startMs = Date.now();
    const lines = await compose(side, ["up", ...side.flags]);
    const endMs = Date.now();
    while (!firstNew() && Date.now() < endMs + NEW_PAGE_LIMIT_MS)
      await sleep(realClock, VISIT_EVERY_MS);
    await sleep(realClock, AFTERWARDS_MS);
    return { startMs, endMs, newPageMs: firstNew()?.endMs ?? null, lines, visits };
  });
}

export async function visit(namespace: string, site = SITE): Promise<Visit> {
  const startMs = Date.now();
  const signal = AbortSignal.timeout(VISIT_LIMIT_MS);
  try {
    const socket = await connectTcp(namespace, { host: "127.0.0.1", port: 80 }, signal);
    const answer = await new Promise<IncomingMessage>((resolve, reject) => {
      const options = { headers: { Host: site }, createConnection: () => socket, signal };
      get(options, resolve).on("error", reject);
    });
    return { status: answer.statusCode ?? 0, body: await text(answer), startMs, endMs: Date.now() };
  } catch (error) {
    return { status: 0, body: errorMessage(error), startMs, endMs: Date.now() };
  }
}
