import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { MS_PER_S } from "../../../src/base/units.ts";
import type { LabHost } from "../../lab/lab.ts";
import { LOCKED, NAME, PASSWORD, USER } from "./sites.ts";

const CLIENTS = 50;
const US_PER_TICK = 10_000;

interface Request {
  readonly host: string;
  /** For wrk. */
  readonly flags: readonly string[];
}

function login(password: string): Request {
  return { host: LOCKED, flags: ["-H", `Authorization: Basic ${btoa(`${USER}:${password}`)}`] };
}

export const REQUESTS = {
  GET: { host: NAME, flags: [] },
  "GET with a password": login(PASSWORD),
  "POST of 1 kB": { host: NAME, flags: ["-s", join(import.meta.dirname, "post.lua")] },
  "new TLS connections": { host: NAME, flags: ["-H", "Connection: close"] },
} satisfies Record<string, Request>;

/** Unlike a rate, this hardly depends on what else the machine does. */
async function proxyCpuUs(): Promise<number> {
  const pids = (await readdir("/proc")).filter(name => /^\d+$/.test(name));
  // A process may end at any time.
  const stats = await Promise.all(
    pids.map(pid => readFile(`/proc/${pid}/stat`, "utf8").catch(() => "")),
  );
  const ticks = stats
    .filter(stat => /^\d+ \((haproxy|caddy|traefik)\)/.test(stat))
    .flatMap(stat => stat.split(" ").slice(13, 15));
  return ticks.reduce((sum, count) => sum + Number(count), 0) * US_PER_TICK;
}

interface Answered {
  readonly perSecond: number;
  readonly p99Ms: number;
  /** Of the proxy and the containers, for each request. */
  readonly cpuUs: number;
}

/** Throws if a request fails, because failures are faster than answers. */
export async function wrk(
  visitors: LabHost,
  port: number,
  request: Request,
  seconds: number,
): Promise<Answered> {
  const flags = ["-t1", `-c${CLIENTS}`, `-d${seconds}s`, "--timeout", "20s", "--latency"];
  const url = `https://${request.host}:${port}/`;
  const beforeUs = await proxyCpuUs();
  const text = await visitors.exec(
    ["env", "OPENSSL_CONF=/dev/null", "wrk", ...flags, ...request.flags, url],
    { timeoutMs: (seconds + 60) * MS_PER_S },
  );
  const count = Number(/(\d+) requests in/.exec(text)?.[1] ?? 0);
  const refused = Number(/Non-2xx or 3xx responses: (\d+)/.exec(text)?.[1] ?? 0);
  if (count === 0 || text.includes("Socket errors") || refused > 0) {
    throw new Error(`requests failed:\n${text}`);
  }
  const [, p99 = "", unit = ""] = /99%\s+([\d.]+)(us|ms|s)/.exec(text) ?? [];
  return {
    cpuUs: ((await proxyCpuUs()) - beforeUs) / count,
    perSecond: Number(/Requests\/sec:\s+([\d.]+)/.exec(text)?.[1]),
    p99Ms: Number(p99) * { us: 1 / MS_PER_S, ms: 1, s: MS_PER_S, "": Number.NaN }[unit as "ms"],
  };
}
