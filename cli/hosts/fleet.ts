import { MS_PER_S } from "../../src/base/units.ts";
import type { CliContext } from "../context.ts";
import { CliError, faultText } from "../errors.ts";
import { reminding } from "../remind.ts";
import type { SshHost } from "../ssh/address.ts";
import { becomeRoot, type Connected, connectAsking, connectQuietly } from "./connect.ts";
import type { SeenHost } from "./core/facts.ts";
import type { Fault } from "./core/plan.ts";
import { RemoteHost } from "./remote-host.ts";

export interface Target {
  /** As the user typed it. */
  readonly name: string;
  readonly ssh: SshHost;
}

/** The hosts of one command. A host that fails is named, and the command goes on without it. */
export class Fleet {
  readonly #context: CliContext;
  readonly #hosts = new Map<string, RemoteHost>();
  readonly #startedMs: number;
  readonly #width: number;
  readonly #askPassword: () => Promise<string | null>;
  #failures = 0;

  private constructor(context: CliContext, targets: readonly Target[]) {
    this.#context = context;
    this.#askPassword = passwordOnce(context);
    this.#startedMs = context.nowMs();
    this.#width = Math.max(...targets.map(({ name }) => name.length));
  }

  /** Connects to all hosts at once, then asks for passwords where ssh needs them. */
  static async #connect(context: CliContext, targets: readonly Target[]): Promise<Fleet> {
    const fleet = new Fleet(context, targets);
    const results = await Promise.all(targets.map(({ ssh }) => connectQuietly(ssh)));
    for (const [index, target] of targets.entries()) {
      const result = results[index];
      if (result !== undefined) await fleet.#accept(target, result);
    }
    const connected = [...fleet.#hosts.keys()];
    await fleet.each(connected, host => becomeRoot(host.connection, fleet.#askPassword));
    return fleet;
  }

  /** Connects for as long as `work` takes. Fails afterwards if a host was left out. */
  static async use(
    context: CliContext,
    targets: readonly Target[],
    work: (fleet: Fleet) => Promise<void>,
  ): Promise<void> {
    using fleet = await Fleet.#connect(context, targets);
    await work(fleet);
    if (fleet.failures === 0) return;
    throw new CliError(`${fleet.failures} of ${targets.length} hosts were skipped`);
  }

  get names(): readonly string[] {
    return [...this.#hosts.keys()];
  }

  /** The number of hosts that failed or were left out. */
  get failures(): number {
    return this.#failures;
  }

  host(name: string): RemoteHost {
    const host = this.#hosts.get(name);
    if (host === undefined) throw new Error(`${name} is not connected`);
    return host;
  }

  /** Works on several hosts at once, and returns the results of those that did not fail. */
  async each<T>(names: readonly string[], work: (host: RemoteHost) => Promise<T>): Promise<T[]> {
    const results = await Promise.all(
      names.map(async name => {
        try {
          return [await work(this.host(name))];
        } catch (error) {
          if (!(error instanceof Error)) throw error;
          this.leaveOut({ host: name, cause: faultText(error), cure: "" });
          return [];
        }
      }),
    );
    return results.flat();
  }

  /** Runs a script on a host that is not listed. ssh asks nothing, so several can run at once. */
  async visit(ssh: SshHost, script: string): Promise<string> {
    const result = await connectQuietly(ssh);
    if ("cause" in result) throw new CliError(result.cause);
    using host = new RemoteHost(ssh.host, ssh, result.connection);
    await becomeRoot(host.connection, this.#askPassword);
    return await host.run(script);
  }

  gatherFacts(): Promise<SeenHost[]> {
    return this.each(this.names, async host => ({
      host: host.name,
      facts: await this.during(host.name, "inspect the host", host.gatherFacts()),
    }));
  }

  /** Those that have not failed since. */
  stillIn(seen: readonly SeenHost[]): SeenHost[] {
    return seen.filter(({ host }) => this.#hosts.has(host));
  }

  /** Prints a line about a host. */
  tell(name: string, text: string): void {
    const seconds = Math.round((this.#context.nowMs() - this.#startedMs) / MS_PER_S);
    this.#context.out(`${`${seconds} s`.padStart(6)}  ${name.padEnd(this.#width)}  ${text}\n`);
  }

  /** Waits for `work`, and names it for as long as it is slow. */
  during<T>(name: string, text: string, work: Promise<T>): Promise<T> {
    return reminding(work, () => this.tell(name, `still working: ${text}`));
  }

  leaveOut({ host, cause, cure }: Fault): void {
    this.#hosts.get(host)?.close();
    this.#hosts.delete(host);
    this.#failures += 1;
    this.#context.warn(`${host}: ${cause}${cure === "" ? "" : `\n  ${cure}`}`);
  }

  [Symbol.dispose](): void {
    for (const host of this.#hosts.values()) host.close();
  }

  async #accept({ name, ssh }: Target, quiet: Connected): Promise<void> {
    const canAsk = this.#context.streams.stdin.isTTY === true;
    const result = "cause" in quiet && quiet.mayAsk && canAsk ? await connectAsking(ssh) : quiet;
    if ("connection" in result) this.#hosts.set(name, new RemoteHost(name, ssh, result.connection));
    else this.leaveOut({ host: name, cause: result.cause, cure: `Try: ssh ${name}` });
  }
}

/** Asks for the password of sudo when the first host needs it. The others get the same. */
export function passwordOnce(context: CliContext): () => Promise<string | null> {
  let answer: Promise<string | null> | null = null;
  return () => {
    const canAsk = context.streams.stdin.isTTY === true;
    answer ??= canAsk ? context.secret("Password for sudo: ") : Promise.resolve(null);
    return answer;
  };
}

/** Throws if no host is left to work with. */
export function someHost(names: readonly string[]): string {
  const [first] = names;
  if (first === undefined) throw new CliError("no host can be used");
  return first;
}
