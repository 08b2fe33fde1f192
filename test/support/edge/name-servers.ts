import { type ChildProcess, spawn } from "node:child_process";
import { cp, mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Lab } from "../../lab/lab.ts";
import { ipBatch } from "../../lab/network.ts";
import { BRIDGE, planHost, underlayName } from "../../lab/plan.ts";
import { importProgram } from "../../lab/programs.ts";
import { must, plainEnv } from "../../lab/run.ts";
import { eventually } from "../eventually.ts";

/** The internet's DNS, beside the hosts of a lab: a root zone, two resolvers, and `examples/dns`. */

const CHECKOUT = resolve(import.meta.dirname, "../../..");
const LONG = { timeoutMs: 600_000 };
const ROOT_SERVER = "10.77.0.250";
export const RESOLVERS = { unbound: "10.77.0.251", bind: "10.77.0.252" } as const;
export const DELEGATED = "edge.example.com";

/** A dead host must be silent, as on the internet. On one link, ARP would report it within 3 s. */
export function keepNeighbours(lab: Lab, namespace: string, device: string): Promise<void> {
  const lines = lab
    .hosts()
    .flatMap(({ name, addr, addr6 }) =>
      [addr, addr6].map(
        one => `neigh replace ${one} lladdr ${planHost(name).mac} dev ${device} nud permanent`,
      ),
    );
  return ipBatch(namespace, lines);
}

/** Programs that run outside the hosts, until `stop`. */
export class Outside {
  readonly dir: string;
  readonly #lab: Lab;
  readonly #programs = new Set<ChildProcess>();

  private constructor(lab: Lab) {
    this.#lab = lab;
    this.dir = join(lab.dir, "outside");
  }

  static async open(lab: Lab): Promise<Outside> {
    await must("lab", ["sh", join(CHECKOUT, "scripts/bootstrap.sh"), "visitor"], LONG);
    const outside = new Outside(lab);
    await mkdir(outside.dir, { recursive: true });
    // The kernel forgets all neighbours when the address of a bridge changes with its ports.
    await outside.run("ip", "link", "set", BRIDGE, "address", "02:77:00:00:00:fe");
    await keepNeighbours(lab, underlayName(lab.dir), BRIDGE);
    // A host that has reached the registry would keep sending to the bridge's old address.
    for (const host of lab.hosts()) await host.exec(["ip", "neigh", "flush", "dev", "eth0"]);
    return outside;
  }

  run(...command: readonly string[]): Promise<string> {
    return must("outside", this.#lab.clientCommand(command), LONG);
  }

  async addAddress(addr: string): Promise<void> {
    await this.run("ip", "addr", "add", `${addr}/32`, "dev", BRIDGE);
  }

  async write(name: string, text: string): Promise<string> {
    await writeFile(join(this.dir, name), text);
    return join(this.dir, name);
  }

  start(...command: readonly string[]): ChildProcess {
    const [program = "", ...args] = this.#lab.clientCommand(command);
    const env = plainEnv({ HOME: this.dir });
    const child = spawn(program, args, {
      env,
      stdio: ["ignore", "pipe", "ignore"],
      detached: true,
    });
    this.#programs.add(child);
    return child;
  }

  /** Ends these programs, or all. */
  stop(programs: readonly ChildProcess[] = [...this.#programs]): void {
    for (const program of programs) {
      const { pid, exitCode, signalCode } = program;
      if (this.#programs.delete(program) && pid !== undefined && (exitCode ?? signalCode) === null)
        process.kill(-pid, "SIGKILL");
    }
  }
}

/** Deploys a copy of the example as its user would. Returns the records that its log asks for. */
export async function deployDns(lab: Lab, hosts: string): Promise<string> {
  const m1 = lab.host("m1");
  const project = join(lab.dir, "dns");
  await importProgram("gdnsd", [m1], ["debian:12-slim"]);
  await cp(join(CHECKOUT, "examples/dns"), project, { recursive: true });
  await writeFile(join(project, ".env"), `DNS_NAME=${DELEGATED}\nDNS_HOSTS=${hosts}\n`);
  const compose = ["compose", "-f", join(project, "compose.yaml")];
  await m1.swarmd([...compose, "up"], LONG);
  const log = await m1.swarmd([...compose, "logs", "--tail", "100"], LONG);
  return [...new Set(log.match(/\S+\. (NS|A|AAAA) \S+/g))].join("\n");
}

/** Starts a root server with these records, and Unbound and BIND, which know no other root. */
export async function startResolvers(outside: Outside, records: string): Promise<void> {
  const top = `. 3600 NS root.\nroot. 3600 A ${ROOT_SERVER}\n`;
  const hints = await outside.write("hints", top);
  const soa = ". SOA root. hostmaster.root. 1 7200 1800 259200 60";
  const zone = await outside.write("root", `$TTL 3600\n${soa}\n${top}${records}\n`);
  const named = async (addr: string, options: string, source: string): Promise<void> => {
    const text = `options { directory "${outside.dir}"; pid-file none; session-keyfile none;
      listen-on { ${addr}; }; listen-on-v6 { none; }; dnssec-validation no; ${options} };
      controls { }; zone "." { ${source} };`;
    outside.start("named", "-g", "-n", "1", "-c", await outside.write(`named-${addr}`, text));
  };
  for (const addr of [ROOT_SERVER, ...Object.values(RESOLVERS)]) await outside.addAddress(addr);
  await named(ROOT_SERVER, "recursion no; notify no;", `type primary; file "${zone}";`);
  const answers = (addr: string) =>
    eventually(
      async () => (await outside.run("dig", "+short", `@${addr}`, "root.")).includes(ROOT_SERVER),
      {
        what: `the name server at ${addr} answers`,
      },
    );
  await answers(ROOT_SERVER);
  await named(RESOLVERS.bind, "allow-recursion { any; };", `type hint; file "${hints}";`);
  const unbound = `server:
  interface: ${RESOLVERS.unbound}
  access-control: 0.0.0.0/0 allow
  root-hints: "${hints}"
  module-config: "iterator"
  directory: "${outside.dir}"
  username: ""
  chroot: ""
  pidfile: ""
  use-syslog: no
`;
  outside.start("unbound", "-d", "-c", await outside.write("unbound", unbound));
  for (const addr of Object.values(RESOLVERS)) await answers(addr);
}
