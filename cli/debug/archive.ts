import { createWriteStream, existsSync } from "node:fs";
import { mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";
import { pack } from "tar-fs";
import { errorMessage } from "../../src/base/errors.ts";
import { PRODUCT_VERSION } from "../../src/base/version.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import type { ApiNetwork } from "../format/pretty-network.ts";
import { lastLogLines } from "./log.ts";
import {
  DATA_PATH,
  DOCTOR,
  INFO,
  NETWORKS,
  NODES,
  only,
  SERVICES,
  type Shape,
  STATUS,
  TASKS,
  VERSION,
} from "./shapes.ts";

const OWNER_ONLY = 0o600;
const FOLDER = "swarmd-debug";

const QUESTIONS: Readonly<Record<string, readonly [string, string, Shape]>> = {
  version: ["GET", "/version", VERSION],
  info: ["GET", "/info", INFO],
  status: ["GET", "/swarmd/v1/status", STATUS],
  nodes: ["GET", "/nodes", NODES],
  services: ["GET", "/services", SERVICES],
  tasks: ["GET", "/tasks", TASKS],
  networks: ["GET", "/networks", NETWORKS],
  doctor: ["POST", "/swarmd/v1/network-doctor", DOCTOR],
};

/** Writes an archive for a bug report. Returns what is missing in it, and why. */
export async function writeDebugArchive(
  context: CliContext,
  file: string,
  logFile: string,
): Promise<readonly string[]> {
  if (existsSync(file)) throw new CliError(`${file} already exists`);
  const client = context.client();
  await using folder = await mkdtempDisposable(join(tmpdir(), "swarmd-debug-"));
  /** The names of missing files by the reason, which many share on a worker. */
  const reasons = new Map<string, string[]>();
  const add = async (name: string, read: () => Promise<string>): Promise<void> => {
    context.signal.throwIfAborted();
    try {
      await writeFile(join(folder.path, name), `${await read()}\n`);
    } catch (error) {
      const why = errorMessage(error);
      reasons.getOrInsert(why, []).push(name);
    }
  };
  const ask = async (method: string, path: string, shape: Shape): Promise<unknown> =>
    only(await client.call(method, path, { signal: context.signal }), shape);
  // If the cluster has a fault, some of these requests fail only after seconds. So all are sent
  // at once.
  await Promise.all([
    ...Object.entries(QUESTIONS).map(([name, question]) =>
      add(`${name}.json`, async () => readable(await ask(...question))),
    ),
    add("data-path.json", async () => {
      const networks = await client.get<readonly ApiNetwork[]>("/networks");
      const ids = networks.filter(isOverlay).map(({ Id }) => encodeURIComponent(Id));
      const paths = ids.map(id => `/swarmd/v1/networks/${id}`);
      return readable(await Promise.all(paths.map(path => ask("GET", path, DATA_PATH))));
    }),
  ]);
  // Only a daemon on this host has its log here.
  if (client.host.startsWith("unix://")) await add("swarmd.log", () => lastLogLines(logFile));
  await writeFile(join(folder.path, "client.txt"), `swarmd ${PRODUCT_VERSION}\n`);
  const missing = [...reasons].map(([why, names]) => `${names.join(", ")}: ${why}`);
  if (missing.length > 0)
    await writeFile(join(folder.path, "missing.txt"), `${missing.join("\n")}\n`);
  const map = <H extends { name: string }>(header: H): H => {
    header.name = join(FOLDER, header.name);
    return header;
  };
  const out = createWriteStream(file, { flags: "wx", mode: OWNER_ONLY });
  await pipeline(pack(folder.path, { map }), createGzip(), out);
  return missing;
}

function isOverlay({ Driver, Scope }: ApiNetwork): boolean {
  return Driver === "overlay" && Scope === "swarm";
}

function readable(value: unknown): string {
  return JSON.stringify(value, null, 2);
}
