import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import {
  createServer,
  type IncomingHttpHeaders,
  request as requestPlain,
  type Server,
} from "node:http";
import { type RequestOptions, request as requestSecure } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import type { Clock } from "../../../src/base/clock.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { EdgeProxy } from "../../../src/features/edge/host/proxy.ts";
import type { EdgeRequest } from "../../../src/model/node/edge-requests.ts";
import {
  EDGE_ID,
  type EdgeSettings,
  type Site,
  type SiteRoute,
} from "../../../src/model/state/edge.ts";
import { HostCommands } from "../../../src/system/host-commands.ts";
import { realClock } from "../../../src/system/real.ts";
import { eventually } from "../eventually.ts";

/** Examines the host often. */
const clock: Clock = {
  ...realClock,
  setTimer: (name, ms, fn) =>
    realClock.setTimer(name, name === "sleep" ? Math.min(ms, 300) : ms, fn),
};

export interface Seen {
  readonly status: number;
  /** The body, or where a redirect leads. */
  readonly text: string;
}

/** An `EdgeProxy` with the installed HAProxy. The process must have namespaces of its own. */
export class ProxyRig {
  readonly dir: string;
  readonly proxy: EdgeProxy;
  /** The next program fails with this message. Empty: none does. */
  failure = "";
  isConnected = true;
  readonly #ending = new AbortController();
  readonly #running: Promise<void>;

  /** A second rig in a folder is like a daemon after a restart. */
  constructor(dir: string) {
    this.dir = join(dir, "edge");
    if (mkdirSync(this.dir, { recursive: true }) !== undefined)
      execFileSync("mount", ["-t", "tmpfs", "-o", "size=4m,mode=700", "tmpfs", this.dir]);
    const host = new HostCommands({ clock: realClock });
    const run = async (command: readonly string[]): Promise<string> => {
      const { failure } = this;
      this.failure = "";
      if (failure !== "") throw new Error(failure);
      return host.run(command);
    };
    const nothing = async (): Promise<void> => undefined;
    this.proxy = new EdgeProxy(
      { dir: this.dir, maxOpenFiles: 4_096 },
      {
        commands: { run },
        clock,
        logger: silentLogger,
        isConnected: () => this.isConnected,
        hasTasks: () => true,
        onProblem: nothing,
        ensureDir: nothing,
      },
    );
    this.#running = this.proxy.run(this.#ending.signal);
  }

  setAccount(thumbprint: string, settings: Partial<EdgeSettings> = {}): void {
    const item: EdgeSettings = { id: EDGE_ID, thumbprint, ...settings };
    this.proxy.apply([{ action: "update", kind: "edge", item }], false);
  }

  set(id: string, pem: string, ...routes: readonly SiteRoute[]): void {
    this.setSite({ id, pem, routes });
  }

  setSite(item: Site): void {
    this.proxy.apply([{ action: "update", kind: "site", item }], false);
  }

  remove(id: string): void {
    this.proxy.apply([{ action: "remove", kind: "site", id }], false);
  }

  /** Waits until a line of the log matches, and returns all that do. */
  logged(host: string, isWanted: (request: EdgeRequest) => boolean): Promise<EdgeRequest[]> {
    const question = { kind: "edge-requests", host, afterMs: 0, count: 999 } as const;
    return eventually(
      async () => {
        const found = (await this.proxy.requests(question)).requests.filter(isWanted);
        return found.length > 0 ? found : null;
      },
      { what: `a line of ${host}'s log` },
    );
  }

  /** All processes of the proxy, each with the inode of its program. The first has started the others. */
  processes(): readonly { readonly pid: number; readonly program: number }[] {
    const pids = readdirSync("/proc").filter(pid => /^\d+$/.test(pid));
    return pids
      .map(Number)
      .sort((a, b) => a - b)
      .flatMap(pid => {
        try {
          const read = (file: string) => readFileSync(`/proc/${pid}/${file}`, "utf8");
          const words = read("cmdline");
          // The master has no command line at times during a reload, but it keeps its name.
          const isProxy = words === "" ? read("comm") === "haproxy\n" : words.includes(this.dir);
          return isProxy ? { pid, program: statSync(`/proc/${pid}/exe`).ino } : [];
        } catch {
          // The process has ended meanwhile.
          return [];
        }
      });
  }

  async end(): Promise<void> {
    this.#ending.abort();
    await this.#running;
  }
}

const P256 = ["ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"];

/** A certificate with its key. */
export function certificate(commonName: string, algorithm: readonly string[] = P256): string {
  const words = ["req", "-x509", "-nodes", "-subj", `/CN=${commonName}`, "-keyout", "-", "-newkey"];
  const pem = execFileSync("openssl", [...words, ...algorithm], {
    stdio: "pipe",
    encoding: "utf8",
  });
  const at = pem.indexOf("-----BEGIN CERTIFICATE");
  return pem.slice(at) + pem.slice(0, at);
}

/** Lets a server listen where the kernel's rules would lead to a task. */
export async function routeTo(
  server: Pick<Server, "listen" | "unref" | keyof NodeJS.EventEmitter>,
  last: number,
  protocol: SiteRoute["protocol"] = "http",
): Promise<SiteRoute> {
  const [address, port] = [`127.128.0.${last}`, 61_000];
  await once(server.listen(port, address).unref(), "listening");
  return { path: "", address, port, protocol };
}

/** How many connections have failed in this network namespace. */
export function refusals(): number {
  return Number(/^Tcp:(?: -?\d+){6} (\d+)/m.exec(readFileSync("/proc/net/snmp", "utf8"))?.[1]);
}

/**
 * A program that answers with its name and the request's headers. `/status/N` sets the status, and
 * `/later` adds `Retry-After`.
 */
export function echoAt(name: string, last: number): Promise<SiteRoute> {
  const server = createServer(({ url = "", headers }, response) => {
    response.statusCode = Number(/\/status\/(\d+)/.exec(url)?.[1] ?? 200);
    if (url.includes("/later")) response.setHeader("Retry-After", "60");
    response.end(`${name} ${url} ${JSON.stringify(headers)}`);
  });
  return routeTo(server, last);
}

/** Status 0: there was no answer. */
export async function visit(url: string, options: RequestOptions = {}, body = ""): Promise<Seen> {
  const { headers, ...seen } = await visitWithHeaders(url, options, body);
  return seen;
}

export async function visitWithHeaders(
  url: string,
  options: RequestOptions = {},
  body = "",
): Promise<Seen & { readonly headers: IncomingHttpHeaders }> {
  const { protocol, hostname } = new URL(url);
  const request = (protocol === "https:" ? requestSecure : requestPlain)(url, {
    hostname: "127.0.0.1",
    servername: hostname,
    rejectUnauthorized: false,
    agent: false,
    ...options,
    headers: { Host: hostname, ...options.headers },
  });
  try {
    const [response] = await once(request.end(body), "response");
    const answer = await text(response);
    const { statusCode: status, headers } = response;
    return { status, text: headers.location ?? answer, headers };
  } catch (error) {
    return { status: 0, text: String(error), headers: {} };
  }
}

export function answers(
  url: string,
  expected: string | number,
  options: RequestOptions = {},
): Promise<unknown> {
  return eventually(
    async () => {
      const { status, text: body } = await visit(url, options);
      return typeof expected === "number" ? status === expected : body.startsWith(expected);
    },
    { what: `${url} answers with ${expected}` },
  );
}
