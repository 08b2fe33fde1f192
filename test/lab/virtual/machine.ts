import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { eventually } from "../../support/eventually.ts";
import type { BareHosts } from "../bare/hosts.ts";
import { PUBLIC_NETWORK } from "../bare/providers.ts";
import { clientPrefix, ipBatch } from "../network.ts";
import { BRIDGE, clientAddr, type HostPlan, planHost, underlayName } from "../plan.ts";
import { must, plainEnv } from "../run.ts";
import { prepareDisk } from "./disk.ts";

/** An emulated processor is some 20 times slower than a real one. */
export const EMULATED = { timeoutMs: 1_800_000, everyMs: 3_000 };

/** A server with a kernel of its own and 1 GB, under qemu's software emulation. It has no private network. */
export class VirtualMachine {
  readonly name: string;
  readonly addr: string;
  readonly addr6: string;
  readonly #plan: HostPlan;
  readonly #lab: BareHosts;
  #qemu: ChildProcess | null = null;

  private constructor(lab: BareHosts, name: string) {
    this.#lab = lab;
    this.#plan = planHost(name, PUBLIC_NETWORK);
    this.name = name;
    this.addr = this.#plan.addr;
    this.addr6 = this.#plan.addr6;
  }

  /** Boots machines in the network of the lab's laptop. They end with the lab. */
  static async boot(lab: BareHosts, names: readonly string[]): Promise<VirtualMachine[]> {
    const { image } = await prepareDisk();
    const machines = names.map(name => new VirtualMachine(lab, name));
    for (const machine of machines) {
      const format = ["-f", "qcow2", "-F", "raw", "-b", image];
      await must(machine.name, ["qemu-img", "create", ...format, machine.#file("qcow2")]);
      await ipBatch(underlayName(lab.dir), [
        `tuntap add ${machine.name} mode tap`,
        `link set ${machine.name} master ${BRIDGE} up`,
      ]);
    }
    await Promise.all(machines.map(machine => machine.powerOn()));
    return machines;
  }

  /** Resolves when its Engine answers. */
  async powerOn(): Promise<void> {
    const { kernel, initrd } = await prepareDisk();
    const settings = [
      "root=/dev/vda ro console=ttyS0 quiet mitigations=off tsc=reliable no_timer_check net.ifnames=0",
      // qemu translates a program again for each address at which it runs, and clears pages slowly.
      "norandmaps init_on_alloc=0",
      `systemd.hostname=${this.name} systemd.firstboot=off`,
      "systemd.default_timeout_start_sec=900 systemd.default_device_timeout_sec=900",
    ];
    const [program = "", ...args] = [
      ...clientPrefix(this.#lab.dir),
      ..."qemu-system-x86_64 -accel tcg -machine q35 -m 1024 -nodefaults -display none".split(" "),
      ...["-kernel", kernel, "-initrd", initrd, "-append", settings.join(" ")],
      ...["-serial", `file:${this.#file("console")}`, "-device", "virtio-rng-pci"],
      // The machine's own page cache stands for the disk.
      ...["-drive", `file=${this.#file("qcow2")},if=virtio,cache=unsafe`],
      ...["-netdev", `tap,id=n,ifname=${this.name},script=no,downscript=no`],
      ...["-device", `virtio-net-pci,netdev=n,romfile=,mac=${this.#plan.mac}`],
      ...(await this.#credentials()),
    ];
    this.#qemu = spawn(program, args, { env: plainEnv(), stdio: ["ignore", "ignore", "inherit"] });
    await eventually(() => this.sh("docker version"), { what: `${this.name} is up`, ...EMULATED });
  }

  /** Its page cache is lost. */
  async cutPower(): Promise<void> {
    if (this.#qemu?.kill("SIGKILL")) await once(this.#qemu, "exit");
  }

  /** Resolves when systemd has switched it off. */
  async shutDown(): Promise<void> {
    const ended = this.#qemu && once(this.#qemu, "exit");
    await this.sh(
      "systemd-run --quiet --on-active=1 --timer-property=AccuracySec=100ms systemctl poweroff",
    );
    await ended;
  }

  /** Runs a script of the shell, by ssh. */
  sh(script: string): Promise<string> {
    const ssh = ["ssh", "-o", "StrictHostKeyChecking=accept-new", `root@${this.addr}`];
    return must(this.name, this.#lab.laptopCommand([...ssh, `set -e; ${script}`]), EMULATED);
  }

  /** systemd takes the laptop's key and the address from the firmware (systemd.system-credentials(7)). */
  async #credentials(): Promise<string[]> {
    const network = `Address=${this.addr}/${this.#plan.prefixBits}\nAddress=${this.addr6}/64\nGateway=${clientAddr(PUBLIC_NETWORK)}`;
    const all = {
      "ssh.authorized_keys.root": await readFile(
        join(this.#lab.home, ".ssh/id_ed25519.pub"),
        "utf8",
      ),
      "network.network.10-eth0": `[Match]\nName=eth0\n[Network]\n${network}\n`,
    };
    return Object.entries(all).flatMap(([name, text]) => [
      "-smbios",
      `type=11,value=io.systemd.credential.binary:${name}=${btoa(text)}`,
    ]);
  }

  #file(kind: string): string {
    return join(this.#lab.dir, `${this.name}.${kind}`);
  }
}
