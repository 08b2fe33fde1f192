import type { StandbyView, VolumeView } from "../../src/model/answers/slot-views.ts";
import type { Lab, LabHost } from "../lab/lab.ts";
import { api } from "./e2e.ts";
import { eventually } from "./eventually.ts";

/** Shared by the tests and the benchmark of standbys. */

/** A failover alone takes 40 s. */
export const PATIENCE_MS = 300_000;

export interface StandbyPair {
  readonly home: LabHost;
  readonly standby: LabHost;
  /** A manager that is neither. */
  readonly other: LabHost;
}

/** Waits until the volume has a copy that passes the test. By default: an armed one that is made from now on. */
export function untilStandby(
  lab: Lab,
  via: LabHost,
  name: string,
  isGood: (standby: StandbyView) => boolean = ({ isArmed }) => isArmed,
): Promise<StandbyPair> {
  const sinceMs = Date.now();
  const probe = async (): Promise<StandbyPair | undefined> => {
    const volumes = await api<VolumeView[]>(via, "GET", "/swarmd/v1/volumes");
    const { hostname = "", standby } = volumes.find(one => one.name === name && one.standby) ?? {};
    if (standby === undefined || standby.atMs < sinceMs || !isGood(standby)) return undefined;
    const other = lab.hosts().find(host => ![hostname, standby.hostname].includes(host.name));
    return other && { home: lab.host(hostname), standby: lab.host(standby.hostname), other };
  };
  return eventually(probe, {
    what: `volume ${name} has a standby`,
    timeoutMs: PATIENCE_MS,
    everyMs: 500,
  });
}

export interface Write {
  readonly record: number;
  readonly atMs: number;
  /** The output of the command, such as the server's name. */
  readonly answer: string;
}

/** A container in a host's own network that writes numbered records, one after the other. */
export class NumberedWriter {
  readonly #host: LabHost;
  readonly #id: string;

  private constructor(host: LabHost, id: string) {
    this.#host = host;
    this.#id = id;
  }

  /** `write` is a shell command that succeeds only if the record `$n` was acknowledged. */
  static async start(
    host: LabHost,
    {
      image,
      write,
      first = 1,
    }: { readonly image: string; readonly write: string; readonly first?: number },
  ): Promise<NumberedWriter> {
    const loop = `n=${first}; while :; do if out=$(${write} 2>/dev/null); then echo $n $out; fi; n=$((n + 1)); sleep 0.5; done`;
    const flags = ["--detach", "--network", "host", "--entrypoint", ""];
    return new NumberedWriter(
      host,
      (await host.docker(["run", ...flags, image, "sh", "-c", loop])).trim(),
    );
  }

  async acknowledged(): Promise<readonly Write[]> {
    const log = await this.#host.docker(["logs", "--timestamps", this.#id]);
    return [...log.matchAll(/^(\S+) (\d+) ?(.*)$/gm)].map(([, time = "", record, answer = ""]) => {
      return { record: Number(record), atMs: Date.parse(time), answer };
    });
  }

  /** Returns the first write after that time. */
  next(sinceMs = Date.now(), isGood = (_: Write): boolean => true): Promise<Write> {
    const find = async () =>
      (await this.acknowledged()).find(one => one.atMs > sinceMs && isGood(one));
    return eventually(find, {
      what: "a write is acknowledged",
      timeoutMs: PATIENCE_MS,
      everyMs: 1_000,
    });
  }

  async stop(): Promise<void> {
    await this.#host.docker(["kill", this.#id]);
  }
}

/** The acknowledged writes that are not among the records in this output. */
export function missingIn(output: string, writes: readonly Write[]): readonly Write[] {
  const present = new Set(output.split(/\s+/).map(Number));
  return writes.filter(({ record }) => !present.has(record));
}

/** The time from the first of the writes to the last. */
export function spanOf(writes: readonly Write[]): number {
  const times = writes.map(({ atMs }) => atMs);
  return times.length === 0 ? 0 : Math.max(...times) - Math.min(...times);
}
