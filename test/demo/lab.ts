import { existsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { Lab, type UpOptions } from "../lab/lab.ts";
import { type HostRole, labTag, socketPathFault } from "../lab/plan.ts";
import { isInstalled } from "../lab/preflight.ts";
import { importProgram, type Program } from "../lab/programs.ts";
import { runDirOf } from "../process/host.ts";
import { ProcessLab } from "../process/lab.ts";

/** A host as the demonstration uses it, whatever it is made of. */
export interface DemoHost {
  readonly name: string;
  readonly role: HostRole;
  readonly addr: string;
  readonly clusterPort?: number;
  readonly socketPath: string;
  readonly dockerSocketPath: string;
  isPoweredOn(): boolean;
  /** swarmd's; null when it does not run. */
  pid(): Promise<number | null>;
  enginePid(): Promise<number | null>;
  /** The swarmd command line on the host; its stdout. */
  swarmd(args: readonly string[]): Promise<string>;
  start(): Promise<void>;
  poweroff(): Promise<void>;
  poweron(): Promise<void>;
}

/** Five hosts that form no cluster yet. */
export interface DemoLab {
  readonly dir: string;
  /** What the hosts are, in a few words and in a sentence. */
  readonly title: string;
  readonly description: string;
  isUp(): boolean;
  /** Made by a demonstration, so that the next one may take it down. */
  isOwn(): boolean;
  up(swarmdBin: string): Promise<void>;
  down(): Promise<void>;
  hosts(): DemoHost[];
  host(name: string): DemoHost;
  /** The words to start a command with that is outside every host and reaches them all. */
  clientCommand(command: readonly string[]): string[];
  /** Whether hosts can serve host names: they have the ports 80 and 443, and HAProxy. */
  readonly hasEdge: boolean;
  /** Whether hosts have overlay networks, without which a copy of a project cannot be sealed. */
  readonly canFork: boolean;
  /** Gives these hosts the image of a program. Throws if this machine cannot make it. */
  addImage(program: Program, hosts: readonly string[]): Promise<void>;
  /** What to try on the cluster, the last one ends it. */
  readonly commands: readonly string[];
}

/** In a real lab that the demonstration made. */
const MARK = "demo";
const CHECKOUT = resolve(import.meta.dirname, "../..");

export interface RealLabOptions extends Pick<UpOptions, "engine" | "network"> {
  /** The hosts have images of these, with the tags `1` and `2`. */
  readonly programs?: readonly Program[];
  /** The service to look at. */
  readonly service?: string;
}

/** Hosts with Engines of their own, in namespaces of this machine. */
export function realLab({
  programs = [],
  service = "web",
  ...options
}: RealLabOptions = {}): DemoLab {
  const lab = Lab.open();
  // The command knows its folder if it is the usual one.
  const setting = lab.dir === join(CHECKOUT, ".lab") ? "" : `SWARMD_LAB_DIR=${lab.dir} `;
  const command = (verb: string): string => `${setting}npm run lab -- ${verb}`;
  return {
    dir: lab.dir,
    title: "a cluster of five Docker hosts",
    description: "Five hosts on one bridge: namespaces, a Docker Engine and a swarmd each.",
    isUp: () => lab.isUp(),
    isOwn: () => existsSync(join(lab.dir, MARK)),
    up: async swarmdBin => {
      await lab.up({ ...options, mode: "bare", swarmdBin });
      writeFileSync(join(lab.dir, MARK), "");
      for (const program of programs) {
        await importProgram(program, lab.hosts(), [`${program}:1`, `${program}:2`]);
      }
    },
    down: () => lab.down(),
    hosts: () => lab.hosts(),
    host: name => lab.host(name),
    clientCommand: words => lab.clientCommand(words),
    hasEdge: isInstalled("haproxy") && isInstalled("openssl"),
    canFork: true,
    addImage: (program, hosts) =>
      importProgram(
        program,
        hosts.map(name => lab.host(name)),
        [program],
      ),
    commands: [
      command("exec m1 -- swarmd node ls"),
      command(`exec m1 -- swarmd service ps ${service}`),
      `docker -H unix://${join(lab.dir, "m1/swarmd.sock")} service ls`,
      command("kill m1"),
      command("status"),
      command("down"),
    ],
  };
}

/** Daemons on loopback whose containers are processes: needs no rights and no other program. */
export function processLab(): DemoLab {
  const lab = new ProcessLab(processLabDir());
  const m1 = join(lab.dir, "m1");
  return {
    dir: lab.dir,
    title: "a cluster of five daemons on loopback",
    description: "Five folders, each with a real swarmd; containers are ordinary processes.",
    isUp: () => lab.isUp(),
    isOwn: () => lab.isUp(),
    up: swarmdBin => lab.up({ managers: 3, workers: 2, mode: "bare", swarmdBin }),
    down: () => lab.down(),
    hosts: () => lab.hosts(),
    host: name => lab.host(name),
    clientCommand: words => [...words],
    hasEdge: false,
    canFork: false,
    addImage: () => Promise.reject(new Error("it needs real hosts")),
    commands: [
      `export SWARMD_HOST=unix://${join(runDirOf(lab.dir, "m1"), "swarmd.sock")}`,
      "node dist/swarmd.js node ls",
      "node dist/swarmd.js service ps web",
      `kill -9 $(cut -d " " -f 1 ${join(m1, "swarmd.pid")})`,
      `node dist/swarmd.js daemon --config ${join(m1, "swarmd.yaml")}`,
      "npm run demo -- --down",
    ],
  };
}

/** Beside the real lab's, unless the paths of sockets would be too long for the kernel. */
function processLabDir(): string {
  const dir = `${process.env["SWARMD_LAB_DIR"] ?? join(CHECKOUT, ".lab")}-processes`;
  if (socketPathFault(dir) === null) return dir;
  return join(tmpdir(), `swarmd-${process.getuid?.() ?? 0}-${labTag(dir)}`);
}
