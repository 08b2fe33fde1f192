import { existsSync } from "node:fs";
import { copyFile, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import { removeLab } from "../down.ts";
import { attachHost, clientPrefix, createUnderlay } from "../network.ts";
import { type HostPlan, hostScope, planHost } from "../plan.ts";
import { must, plainEnv, type RunOptions, type RunResult, run } from "../run.ts";
import { BOOT, INIT } from "./boot.ts";
import { addressHost, createRouter, type Provider, PUBLIC_NETWORK } from "./providers.ts";
import { prepareBareRoot } from "./root.ts";

/** Hosts that have nothing but systemd and sshd, and a laptop whose key they know. */

const BOOT_TIMEOUT_MS = 90_000;
/** The hosts have the addresses of the README, from 203.0.113.7 on. */
const FIRST_INDEX = 7;

/** Runs a command with a home folder of its own, because ssh ignores $HOME. */
const AT_HOME = `mount --make-rprivate / && mount --bind "$0" /root && cd /root && exec "$@"`;

export class BareHost {
  readonly name: string;
  /** Its public address. */
  readonly addr: string;
  readonly privateAddr: string;
  /** The folder of the host's disk. */
  readonly dir: string;
  #pid: number;

  constructor(plan: HostPlan, provider: Provider, dir: string, pid: number) {
    this.name = plan.name;
    this.addr = plan.addr;
    this.privateAddr = provider.privateAddr(plan);
    this.dir = dir;
    this.#pid = pid;
  }

  /** The words to start a command on this host with, without ssh. */
  command(command: readonly string[]): string[] {
    return ["nsenter", "-t", `${this.#pid}`, "-a", "--", ...command];
  }

  try(command: readonly string[], options: RunOptions = {}): Promise<RunResult> {
    return run(this.command(command), options);
  }

  async exec(command: readonly string[], options: RunOptions = {}): Promise<string> {
    return must(this.name, this.command(command), options);
  }

  /** Ends all its processes at once, and takes it off the network. */
  async destroy(): Promise<void> {
    await this.sh("ip address flush scope global");
    process.kill(this.#pid, "SIGKILL");
  }

  /** Whether its systemd has ended, as after a shutdown. */
  isOff(): boolean {
    return !existsSync(`/proc/${this.#pid}/ns/pid`);
  }

  bootedAs(pid: number): void {
    this.#pid = pid;
  }

  /** Runs a script of the shell. */
  sh(script: string): Promise<string> {
    return this.exec(["sh", "-ec", script]);
  }
}

export class BareHosts {
  readonly dir: string;
  readonly #hosts: BareHost[] = [];
  readonly #provider: Provider;
  /** By host: the first content of its disk, unless that is the usual one. */
  readonly #roots = new Map<string, string>();
  #count = 0;

  private constructor(dir: string, provider: Provider) {
    this.dir = dir;
    this.#provider = provider;
  }

  /** Makes the hosts' network and the laptop. */
  static async create(dir: string, provider: Provider): Promise<BareHosts> {
    await removeLab(dir, { isDamaged: true });
    await mkdir(join(dir, "laptop/.ssh"), { recursive: true, mode: 0o700 });
    await createUnderlay(dir, PUBLIC_NETWORK);
    await createRouter(dir, provider);
    const lab = new BareHosts(dir, provider);
    const key = join(dir, "laptop/.ssh/id_ed25519");
    await must("laptop", ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key]);
    return lab;
  }

  get hosts(): readonly BareHost[] {
    return this.#hosts.toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  }

  /** The laptop's home folder. */
  get home(): string {
    return join(this.dir, "laptop");
  }

  /** Boots one more host, and waits until its sshd answers. `root`: another system than Debian 12. */
  async boot(root?: string): Promise<BareHost> {
    const plan = planHost(`m${FIRST_INDEX + this.#count}`, PUBLIC_NETWORK);
    this.#count += 1;
    if (root !== undefined) this.#roots.set(plan.name, root);
    const disk = join(this.dir, plan.name);
    const ssh = join(disk, "changes/root/.ssh");
    await mkdir(join(disk, "changes"), { recursive: true, mode: 0o755 });
    await mkdir(ssh, { recursive: true, mode: 0o700 });
    await copyFile(join(this.home, ".ssh/id_ed25519.pub"), join(ssh, "authorized_keys"));
    await attachHost(this.dir, plan, false);
    await addressHost(this.dir, this.#provider, plan);
    const host = new BareHost(plan, this.#provider, disk, await this.#startInit(plan.name));
    this.#hosts.push(host);
    await eventually(async () => (await host.try(["systemctl", "is-active", "ssh"])).code === 0, {
      what: `${plan.name} is up: ${await readFile(join(disk, "boot.log"), "utf8")}`,
      timeoutMs: BOOT_TIMEOUT_MS,
    });
    return host;
  }

  /** Boots the hosts that have shut down, as their firmware would after a reboot. Returns their names. */
  async bootAgain(): Promise<readonly string[]> {
    const off = this.hosts.filter(host => host.isOff());
    for (const host of off) host.bootedAs(await this.#startInit(host.name));
    return off.map(({ name }) => name);
  }

  async #startInit(name: string): Promise<number> {
    const scope = hostScope(this.dir, name);
    const root = this.#roots.get(name) ?? (await prepareBareRoot());
    const args = [name, scope, join(this.dir, name), root];
    const command = ["nsenter", `--net=/run/netns/${scope}`, "sh", "-c", BOOT, "sh", ...args];
    return Number(await must(name, command, { env: plainEnv({ INIT }) }));
  }

  /** The words to start a command on the laptop with. */
  laptopCommand(command: readonly string[]): string[] {
    const atHome = ["unshare", "--mount", "sh", "-c", AT_HOME, this.home, ...command];
    return [...clientPrefix(this.dir), ...atHome];
  }

  onLaptop(command: readonly string[], options: RunOptions = {}): Promise<RunResult> {
    return run(this.laptopCommand(command), { env: plainEnv({ HOME: "/root" }), ...options });
  }

  async writeSshConfig(text: string): Promise<void> {
    await writeFile(join(this.home, ".ssh/config"), text, { mode: 0o600 });
  }

  async down(): Promise<void> {
    await removeLab(this.dir, { isDamaged: true });
  }
}
