import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { errorMessage } from "../../../src/base/errors.ts";
import type { LabHost } from "../../lab/lab.ts";
import { pause } from "../pause.ts";
import { type Contents, STORES, type Visit } from "./core/history.ts";

const TARGETS = ["page", ...STORES] as const;
const TIMEOUT_MS = 10_000;

/** Returns the words of the site's answer, through the reverse proxy of this host. */
export async function askSite(
  { addr }: LabHost,
  target: Visit["target"],
  query = "",
): Promise<string[]> {
  const url = `http://${addr}/${target === "page" ? "" : `cgi-bin/${target}`}?${query}`;
  const headers = { host: `${target}.example.com` };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    get(url, { headers, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) }, resolve).on(
      "error",
      reject,
    );
  });
  const body = await text(response);
  const [first, ...words] = body.trim().split(/\s+/);
  if (first === "ok" && body.endsWith("\n")) return words;
  throw new Error(`${response.statusCode} ${body.replace(/\s+/g, " ").slice(0, 200)}`);
}

export async function readSite(host: LabHost): Promise<Contents> {
  const stores = STORES.map(async store => [
    store,
    (await askSite(host, store, "all")).map(Number),
  ]);
  return Object.fromEntries(await Promise.all(stores));
}

/** One visitor for each target at each host, also at those that are cut off from the others. */
export class Visitors {
  readonly #hosts: readonly LabHost[];
  readonly #visits: Visit[] = [];
  /** The last visit of each visitor. */
  readonly #last = new Map<string, Visit>();
  #records = 0;

  constructor(hosts: readonly LabHost[]) {
    this.#hosts = hosts;
  }

  get visits(): readonly Visit[] {
    return this.#visits.toSorted((a, b) => a.startMs - b.startMs);
  }

  /** What is wrong with the visitors that have not been served since then. */
  complaintsSince(sinceMs: number): readonly string[] {
    if (this.#last.size < this.#hosts.length * TARGETS.length) return ["no answer yet"];
    return [...this.#last]
      .filter(([, { error, startMs }]) => error !== "" || startMs < sinceMs)
      .map(([name, { error }]) => `${name}: ${error || "no answer yet"}`);
  }

  async run(signal: AbortSignal): Promise<void> {
    const visitor = async (host: LabHost, target: Visit["target"]): Promise<void> => {
      while (!signal.aborted) {
        await this.#visit(host, target);
        await pause(target === "page" ? 200 : 1_500, signal);
      }
    };
    await Promise.all(this.#hosts.flatMap(host => TARGETS.map(target => visitor(host, target))));
  }

  async #visit(host: LabHost, target: Visit["target"]): Promise<void> {
    const [record, startMs] = [++this.#records, Date.now()];
    const outcome = await askSite(host, target, String(record)).then(
      ([server = ""]) => ({ server, error: "" }),
      (error: unknown) => ({ server: "", error: `${host.name}: ${errorMessage(error)}` }),
    );
    const visit = { target, record, startMs, endMs: Date.now(), ...outcome };
    this.#visits.push(visit);
    this.#last.set(`${target} at ${host.name}`, visit);
  }
}
