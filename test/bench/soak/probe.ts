import { cp, mkdir, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { build } from "esbuild";
import { PROGRAM } from "../../../scripts/bundle.ts";
import { KIB } from "../../../src/base/units.ts";
import type { LabHost } from "../../lab/lab.ts";
import { run } from "../../lab/run.ts";
import { type Edit, STEADY_CODE, withShortLists } from "../../leaks/build.ts";
import { ROOT } from "../../sim/bundle.ts";
import { eventually } from "../../support/eventually.ts";
import { kilobytes } from "../cluster/memory.ts";
import { familyOf } from "../cluster/rest.ts";

/** Reads what a host's daemon uses. */

export interface Reading {
  /** Bytes. */
  readonly memory: Readonly<Record<string, number>>;
  readonly handles: Readonly<Record<string, number>>;
  /** Bytes by directory. */
  readonly disk: Readonly<Record<string, number>>;
}

const BYTES_PER_MB = 1e6;

/** A node remembers its finished jobs on volumes for an hour. That would look like a leak for as long. */
const SHORT_MEMORY: Edit = [
  "src/volumes/host/jobs.ts",
  /FORGOTTEN_AFTER_MS = [\d_]+/,
  "FORGOTTEN_AFTER_MS = 120_000",
];

/** On SIGUSR2, the daemon answers the request in the folder of its socket. Machine code does not count. */
const PROBED = `import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import v8 from "node:v8";
import { runInNewContext } from "node:vm";
if (process.argv[2] === "daemon") {
  const file = dirname(process.argv[process.argv.indexOf("--socket") + 1]) + "/probe";
  v8.setFlagsFromString("${STEADY_CODE.join(" ")}");
  v8.setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc");
  process.on("SIGUSR2", () => {
    const snapshot = readFileSync(file + ".request", "utf8");
    if (snapshot !== "") v8.writeHeapSnapshot(snapshot);
    collect();
    const spaces = v8.getHeapSpaceStatistics().filter(one => !/code|trusted/.test(one.space_name));
    const heap = spaces.reduce((sum, one) => sum + one.space_used_size, 0);
    writeFileSync(file + ".new", String(heap + process.memoryUsage().arrayBuffers));
    renameSync(file + ".new", file + ".answer");
  });
}
await import((process.argv[1] = import.meta.dirname + "/dist/swarmd.js"));
`;

/** Builds swarmd into a folder of its own, so that later builds do not disturb it. Returns the program. */
export async function buildProbed(dir: string): Promise<string> {
  await rm(dir, { recursive: true, force: true });
  await mkdir(dir);
  const plugins = [...(PROGRAM.plugins ?? []), await withShortLists([SHORT_MEMORY])];
  await build({ ...PROGRAM, plugins, absWorkingDir: ROOT, outdir: join(dir, "dist") });
  await cp(join(ROOT, "package.json"), join(dir, "package.json"));
  await symlink(join(ROOT, "node_modules"), join(dir, "node_modules"));
  await writeFile(join(dir, "swarmd.mjs"), PROBED);
  return join(dir, "swarmd.mjs");
}

export async function readHost(host: LabHost): Promise<Reading> {
  const pid = await pidOf(host);
  const heap = await ask(host, "");
  return {
    memory: { heap, "resident memory": kilobytes(pid, "status", "VmRSS") * BYTES_PER_MB },
    handles: {
      descriptors: (await readdir(`/proc/${pid}/fd`)).length,
      children: familyOf(pid).length - 1,
    },
    disk: await readDisk(host),
  };
}

export async function writeHeapSnapshot(host: LabHost, path: string): Promise<void> {
  await ask(host, path);
}

async function pidOf(host: LabHost): Promise<number> {
  const pid = await host.pid();
  if (pid === null) throw new Error(`the daemon of ${host.name} has ended: see ${host.logPath}`);
  return pid;
}

/** Returns the bytes of the heap and of buffers after a forced collection. */
async function ask(host: LabHost, snapshot: string): Promise<number> {
  const file = join(host.paths.dir, "probe");
  await rm(`${file}.answer`, { force: true });
  await writeFile(`${file}.request`, snapshot);
  process.kill(await pidOf(host), "SIGUSR2");
  const read = (): Promise<string> => readFile(`${file}.answer`, "utf8");
  return Number(await eventually(read, { what: `the heap of ${host.name}`, everyMs: 100 }));
}

/** From outside the host, where its containers and its pool are not mounted. */
async function readDisk({ paths }: LabHost): Promise<Reading["disk"]> {
  const entries = await Promise.all(
    [paths.data, paths.docker].map(async dir => (await readdir(dir)).map(name => join(dir, name))),
  );
  // du fails for a file that vanishes, and still prints all sums.
  const { stdout } = await run(["du", "-sk", paths.log, ...entries.flat()]);
  const sizes = [...stdout.matchAll(/^(\d+)\t(.+)$/gm)].map(([, size, path = ""]) => [
    path === paths.log ? "log" : join(basename(dirname(path)), basename(path)),
    Number(size) * KIB,
  ]);
  return Object.fromEntries(sizes);
}
