import { join } from "node:path";
import type { BareHost, BareHosts } from "../lab/bare/hosts.ts";
import { preparedUsr } from "../lab/engines.ts";
import { must } from "../lab/run.ts";
import { eventually } from "./eventually.ts";

/** Docker's own swarm mode, on servers of the lab. */

const WAIT = { timeoutMs: 300_000, everyMs: 500 };
/** Those of a newer Debian release run with this one's libraries. */
const ENGINE_PROGRAMS = [
  "sbin/dockerd",
  "sbin/docker-proxy",
  "bin/docker",
  "bin/containerd",
  "bin/containerd-shim-runc-v2",
];
const REGISTRY_PORT = 5000;

export class DockerSwarm {
  readonly managers: readonly [BareHost, ...BareHost[]];
  readonly hosts: readonly BareHost[];
  /** HOST:PORT, at which the Engines accept a registry without TLS. */
  readonly registry: string;

  private constructor(lab: BareHosts, managers: number) {
    const [first, ...others] = lab.hosts;
    if (first === undefined) throw new Error("the lab has no hosts");
    this.hosts = lab.hosts;
    this.managers = [first, ...others.slice(0, managers - 1)];
    this.registry = `${first.privateAddr}:${REGISTRY_PORT}`;
  }

  /** `engine` is a Debian release, as for other labs. Empty: Debian 12's Engine 20.10. */
  static async form(lab: BareHosts, managers: number, engine = ""): Promise<DockerSwarm> {
    const swarm = new DockerSwarm(lab, managers);
    await Promise.all(swarm.hosts.map(host => installEngine(host, engine, swarm.registry)));
    const [first] = swarm.managers;
    await swarm.docker("swarm", "init", "--advertise-addr", first.privateAddr);
    for (const host of swarm.hosts.slice(1)) {
      const role = swarm.managers.includes(host) ? "manager" : "worker";
      const token = (await swarm.docker("swarm", "join-token", "-q", role)).trim();
      const own = ["--advertise-addr", host.privateAddr, "--token", token];
      await host.exec(["docker", "swarm", "join", ...own, first.privateAddr], WAIT);
    }
    return swarm;
  }

  /** Runs the docker command on the first manager. */
  docker(...args: string[]): Promise<string> {
    return this.managers[0].exec(["docker", ...args], WAIT);
  }

  /** Waits until `docker service ls` shows these replicas, such as `{ web: "2/2" }`. */
  async untilReplicas(wanted: Readonly<Record<string, string>>): Promise<void> {
    let lines: string[] = [];
    const isSo = async (): Promise<boolean> => {
      lines = (await this.docker("service", "ls", "--format", "{{.Name}} {{.Replicas}}")).split(
        "\n",
      );
      return Object.entries(wanted).every(entry => lines.includes(entry.join(" ")));
    };
    await eventually(isSo, { what: `the swarm runs ${JSON.stringify(wanted)}`, ...WAIT }).catch(
      async error => {
        const tasks = await this.docker("service", "ps", "--no-trunc", ...Object.keys(wanted));
        throw new Error(`${error}\n${lines.join("\n")}${tasks}`);
      },
    );
  }
}

/** Gives a host a file of this machine, at the same name in /srv. */
export async function upload(host: BareHost, file: string, name: string): Promise<string> {
  const path = `/srv/${name}`;
  const command = host.command(["sh", "-c", `cat >${path}`]);
  await must(host.name, ["sh", "-c", 'exec "$@" <"$0"', file, ...command], WAIT);
  return path;
}

async function installEngine(host: BareHost, engine: string, registry: string): Promise<void> {
  const settings = JSON.stringify({ "insecure-registries": [registry] });
  await host.sh(`mkdir -p /etc/docker; echo '${settings}' >/etc/docker/daemon.json`);
  const install =
    "apt-get -q update; apt-get -qy install --no-install-recommends docker.io apparmor";
  await host.exec(["sh", "-ec", `export DEBIAN_FRONTEND=noninteractive; ${install}`], WAIT);
  // For swarmd's encrypted networks, because the kernel may lack WireGuard.
  await installProgram(host, "/usr", "bin/wireguard-go");
  if (engine === "") return;
  await host.sh(
    "systemctl stop docker.socket docker containerd; rm -rf /var/lib/docker/* /var/lib/containerd/*",
  );
  for (const program of ENGINE_PROGRAMS) await installProgram(host, preparedUsr(engine), program);
  await host.sh("rm -f /etc/containerd/config.toml; systemctl start containerd docker");
}

async function installProgram(host: BareHost, usr: string, program: string): Promise<void> {
  const path = await upload(host, join(usr, program), "program");
  await host.sh(`chmod +x ${path}; mv ${path} /usr/${program}`);
}
