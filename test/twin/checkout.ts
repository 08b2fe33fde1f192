import { chmod, lchown, mkdir, rm, symlink, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { stringify } from "yaml";
import type { Lab } from "../lab/lab.ts";
import { DEFAULT_NETWORK } from "../lab/plan.ts";
import { registryAddress } from "../lab/registry.ts";
import type { RunResult } from "../lab/run.ts";
import { until } from "../support/e2e.ts";
import { dataDirectories, type Facts, parseFacts } from "./core/facts.ts";
import type { Files, Step } from "./core/history.ts";
import { HOST_FAULTS } from "./events.ts";
import { type Container, runningContainers, type Side, watchStarts } from "./side.ts";

const COMMAND_TIMEOUT_MS = 240_000;
/** The owner of the checkout. */
const USER = 1000;
/** A move or a drain can separate volumes that a later service needs. The user follows this advice. */
const SEPARATED_VOLUMES = /Bring them together first: .*?(volume move \S+ \w+)/;
const COMMIT = `git init -q && git add -A &&
  git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m step`;

/** A project's directory for one side. It takes steps, and observes the project's containers. */
export class Checkout {
  readonly project: string;
  readonly #side: Side;
  readonly #lab: Lab;
  readonly #dir: string;
  #started: string[] = [];
  #ofCommand: Facts = {};
  /** By replica, the host on which it has last stored its files. */
  readonly #hosts = new Map<string, string>();
  /** The same for the replicas that an event may have moved since. */
  #hostsBeforeEvent = new Map<string, string>();
  #stopWatching = (): void => undefined;

  constructor(side: Side, lab: Lab, dir: string) {
    this.project = basename(dir);
    this.#side = side;
    this.#lab = lab;
    this.#dir = dir;
  }

  async open(): Promise<void> {
    await mkdir(this.#dir, { recursive: true });
    await this.#watch(Date.now());
  }

  async #watch(sinceMs: number): Promise<void> {
    this.#stopWatching = await watchStarts(this.#side, this.project, sinceMs, service => {
      this.#started.push(service);
    });
  }

  /** An event of the cluster, or an advised move, may have given replicas other hosts. */
  expectMoves(): void {
    this.#hostsBeforeEvent = new Map(this.#hosts);
  }

  /** Returns the output of the command. */
  async take({ files, command }: Step): Promise<string> {
    await this.#write(files);
    this.#started = [];
    await this.#causeFault(command);
    const { code, stdout, stderr } = await this.#shell(command);
    const [, move] = SEPARATED_VOLUMES.exec(stderr) ?? [];
    if (move !== undefined) {
      this.expectMoves();
      await this.#must(`${this.#side.client} ${move} --yes`);
      return this.take({ files: {}, command });
    }
    this.#ofCommand = {
      "command exit code": String(code),
      ...parseFacts("command", stdout.replaceAll(this.project, "PROJECT")),
    };
    return stdout + stderr;
  }

  /** Does nothing for an ordinary command. */
  async #causeFault(command: string): Promise<void> {
    const [, crashing] = /^# crash (\w+)$/.exec(command) ?? [];
    if (crashing !== undefined) await this.#crash(crashing);
    const fault = HOST_FAULTS.get(command);
    if (fault === undefined) return;
    // The streams of events end with their Engines.
    const sinceMs = Date.now();
    this.#stopWatching();
    await fault(this.#side.hosts);
    await this.#watch(sinceMs);
  }

  async #crash(service: string): Promise<void> {
    // An earlier crash would be a failed release.
    await until("the updates have ended", async () => !(await this.#side.isUpdating(this.project)));
    const all = await runningContainers(this.#side, this.project);
    const containers = all.filter(container => container.service === service);
    await Promise.all(containers.map(({ run }) => run("killall -9 sleep")));
    await until(
      `${service} starts again after its crash`,
      () => this.#started.filter(name => name === service).length >= containers.length,
    );
  }

  /** Waits until jobs have ended and servers listen. */
  observe(): Promise<Facts> {
    return until(`the containers of ${this.project} settle`, async () => {
      if (await this.#side.isBusy(this.project)) return null;
      const containers = await runningContainers(this.#side, this.project);
      const seen = await Promise.all(containers.map(one => this.#factsOf(one)));
      const running = containers.map(({ service }) => service);
      const counts = [count(running, "running"), count(this.#started, "started")];
      return Object.assign({}, this.#ofCommand, ...counts, ...seen) as Facts;
    });
  }

  /**
   * Each container stores a file outside its mounts, and in each mount where it can with
   * `docker compose`, whose facts these are.
   */
  async storeData(facts: Facts, step: number): Promise<void> {
    const containers = await runningContainers(this.#side, this.project);
    const writes = containers.map(async ({ name, host, run }) => {
      const files = dataDirectories(facts, name).map(path => `${path}/stored-${step}-${name}`);
      await run(`echo data | tee ${files.join(" ")}; echo ${step} >/own/step`);
      this.#hosts.set(name, host);
      this.#hostsBeforeEvent.delete(name);
    });
    await Promise.all(writes);
  }

  async close(): Promise<void> {
    this.#stopWatching();
    await this.#must(`cd / && compose -p $PROJECT down --remove-orphans
      volumes=$(${this.#side.client} volume ls -q | grep "\\b$PROJECT[_-]") || exit 0
      ${this.#side.client} volume rm $volumes`);
  }

  async #factsOf({ name, host, mounts, run }: Container): Promise<Facts> {
    const output = await run("[ -e /dev/shm/ready ] && observe && echo complete");
    if (!output.trim().endsWith("complete")) throw new Error(`${name} is not ready: ${output}`);
    const sources = mounts.map(({ Type, Name = "", Source, Destination }) => {
      const volume = /^[0-9a-f]{64}$/.test(Name) ? "anonymous" : "volume";
      const source = Type === "volume" ? volume : Source.replace(this.#dir, ".");
      return Type === "tmpfs" ? "" : `@source ${Destination}=${source}`;
    });
    const hasMoved = host !== (this.#hostsBeforeEvent.get(name) ?? host);
    const lines = [...sources, hasMoved ? `@moved host=${host}` : "", output];
    return parseFacts(name, lines.join("\n").replaceAll(this.project, "PROJECT"));
  }

  async #write(files: Files): Promise<void> {
    for (const [name, content] of Object.entries(files)) {
      const path = join(this.#dir, name);
      if (content === null) await rm(path, { force: true });
      else await this.#writeFile(path, typeof content === "string" ? content : stringify(content));
    }
    if (this.#side.name === "swarmd" && Object.keys(files).length > 0) await this.#must(COMMIT);
  }

  async #writeFile(path: string, text: string): Promise<void> {
    await mkdir(dirname(path), { recursive: true });
    if (text.startsWith("->")) await symlink(text.slice(2), path);
    else {
      await writeFile(path, text);
      await chmod(path, text.startsWith("#!") ? 0o755 : 0o644);
    }
    for (let own = path; own.startsWith(this.#dir); own = dirname(own))
      await lchown(own, USER, USER);
  }

  async #must(script: string): Promise<void> {
    const { code, stdout, stderr } = await this.#shell(script);
    if (code !== 0) throw new Error(`${this.project}: ${script}: ${stdout}${stderr}`);
  }

  #shell(command: string): Promise<RunResult> {
    const engines = this.#side.hosts.map(host => `unix://${host.dockerSocketPath}`);
    const script = `on_hosts() { for engine in ${engines.join(" ")}; do DOCKER_HOST=$engine "$@" || return; done; }
      compose() { ${this.#side.compose} "$@"; }
      show() { echo "@output text=$(tr '\\n' ' ')"; }
      advised() {
        local output code words
        output=$("\${@:2}" 2>&1); code=$?; echo "$output"
        while read -r -u 3 words; do eval "${this.#side.client} $words" || return; code=0
        done 3< <(grep -oP "swarmd (-H \\S+ )?\\K$1 .*" <<<"$output")
        return $code
      }
      set -o pipefail; cd ${this.#dir}
      ${command}`;
    const plain = this.#lab.host("w1");
    const env = {
      PATH: plain.loginEnv()["PATH"],
      HOME: dirname(this.#dir),
      TMPDIR: dirname(this.#dir),
      DOCKER_HOST: `unix://${plain.dockerSocketPath}`,
      // The builder that all Engines of the lab have.
      DOCKER_BUILDKIT: "0",
      GIT_CONFIG_PARAMETERS: `'safe.directory=${this.#dir}'`,
      ENGINE: engines[0],
      API: `unix://${this.#side.apiPath}`,
      PROJECT: this.project,
      REGISTRY: registryAddress(DEFAULT_NETWORK),
      HOST: this.#side.hosts[0]?.addr,
    };
    return this.#lab.asClient(["bash", "-c", script], { env, timeoutMs: COMMAND_TIMEOUT_MS });
  }
}

function count(services: readonly string[], kind: string): Facts {
  const times = (service: string): string => String(services.filter(one => one === service).length);
  return Object.fromEntries(services.map(one => [`${one} ${kind} containers`, times(one)]));
}
