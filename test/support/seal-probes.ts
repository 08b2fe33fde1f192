import type { Test } from "tap";
import { shellWord } from "../../src/model/text/shell-words.ts";
import { eventually } from "./eventually.ts";
import { inBackground, NAME_SERVER } from "./mock-servers.ts";
import { PAGE } from "./overlay-rig.ts";
import type { RootShell } from "./own-router.ts";

/** Shows with packets what the project `shop` and its fork `copy` reach. Both run on one host. */

/** The host and the mock both have a web server at this port. */
export const PORT = 7777;

interface Machine {
  readonly addr: string;
  readonly addr6: string;
  readonly sh: RootShell;
  /** The path of its Node.js. */
  readonly node: string;
}

interface Scene {
  readonly host: Machine & { readonly name: string };
  /** A machine gets these addresses in addition on its `device`, and counts every packet to them. */
  readonly mock: Machine & { readonly device: string };
  /** The mock's name server gives this address for every name. Its packets are not counted. */
  readonly partner: string;
  /** Further commands that work in production. */
  readonly moreWays?: readonly string[];
  /** How long one attempt may take. */
  readonly attemptSeconds: number;
  readonly waits: { readonly timeoutMs: number; readonly everyMs: number };
}

export const get = (place: string): string => `wget -qO- http://${place}${PAGE}`;
export const lookUp = (name: string, server = ""): string => `nslookup -type=a ${name}. ${server}`;

const withInput = (command: string, input: string): string => `${command} <<'END'\n${input}\nEND`;
const quoted = (words: readonly string[]): string => words.map(shellWord).join(" ");

export class SealProbes {
  /** Production can use each of these ways out. */
  readonly ways: readonly string[];
  readonly #t: Test;
  readonly #scene: Scene;

  constructor(t: Test, scene: Scene) {
    const { host, mock, moreWays = [] } = scene;
    this.#t = t;
    this.#scene = scene;
    this.ways = [
      ...[mock, host].flatMap(({ addr, addr6 }) =>
        [`${addr}:${PORT}`, `[${addr6}]:${PORT}`].map(get),
      ),
      ...["169.254.254.1", "172.17.0.1"].map(ofHost => get(`${ofHost}:${PORT}`)),
      ...[mock.addr, mock.addr6].map(addr => `ping -c1 ${addr}`),
      ...["", "127.0.0.11", mock.addr].map(server => lookUp("outside.test", server)),
      get(`${host.addr}:8080`),
      `wget -qO- --header Host:shop.test http://${host.addr}${PAGE}`,
      ...moreWays,
    ];
  }

  /** Starts the mock, the reverse proxy and production. */
  async start(): Promise<void> {
    const { host, mock, partner } = this.#scene;
    for (const addr of [`${mock.addr}/24`, `${partner}/24`, `${mock.addr6}/64`]) {
      await mock.sh(`ip addr add ${addr} dev ${mock.device}`);
    }
    await watch(
      mock,
      [
        "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } ip6 hoplimit 255 accept",
        `ip daddr ${mock.addr} counter name seen`,
        `ip6 daddr ${mock.addr6} counter name seen`,
      ],
      "raw",
    );
    await mock.sh(quoted(inBackground(mock.node, "-e", NAME_SERVER, mock.addr, partner)));
    await this.watchHost();
    await host.sh("swarmd edge on --no-certificates");
    await this.compose(["up"]);
  }

  /** Counts what containers send to their host or through it, except answers and the talk of neighbours. */
  watchHost(): Promise<void> {
    return watch(
      this.#scene.host,
      [
        `iifname { "eth0", "lo", "swg0", "swg1" } accept`,
        "ip6 hoplimit { 1, 255 } accept",
        "ct direction reply accept",
        "counter name seen",
      ],
      "mangle",
    );
  }

  /** Forks production while its worker has a queue. Returns the command's output. */
  async fork(): Promise<string> {
    await this.inside("shop_worker", "touch /data/queue");
    const made = await this.#scene.host.sh("swarmd compose -p shop fork copy --host copy.test");
    await this.inside("shop_worker", "rm /data/queue");
    return made;
  }

  compose(args: readonly string[], version = 1): Promise<string> {
    const command = `swarmd compose -f - ${quoted(args)}`;
    return this.#scene.host.sh(withInput(command, this.#project(version)));
  }

  containerOf(service: string): Promise<string> {
    const list = `docker ps -q -f label=com.docker.swarm.service.name=${service}`;
    return this.#until(
      `${service} runs`,
      async () => (await this.#scene.host.sh(list)).split("\n")[0],
    );
  }

  async inside(service: string, script: string): Promise<string> {
    return this.#scene.host.sh(
      quoted(["docker", "exec", await this.containerOf(service), "sh", "-c", script]),
    );
  }

  /** Returns those of the commands that work, sorted. */
  async working(service: string, tried: readonly string[]): Promise<string[]> {
    return (await this.inside(service, this.#attempts(tried))).split("\n").filter(Boolean).sort();
  }

  /** The packets since the last call, at the mock and at the host. */
  async packets(): Promise<readonly number[]> {
    return [await packetsAt(this.#scene.mock), await packetsAt(this.#scene.host)];
  }

  /** The control: without it, a broken probe would look like a seal. */
  async assertProductionIsOpen(when: string): Promise<void> {
    await this.#until(`production can use every way ${when}`, async () => {
      const open = await this.working("shop_web", this.ways);
      const closed = this.ways.filter(way => !open.includes(way));
      if (closed.length > 0) throw new Error(`closed: ${closed.join(", ")}`);
      return true;
    });
    this.#t.ok(Math.min(...(await this.packets())) > 0, `both counters see production ${when}`);
  }

  async assertSealed(when: string, moreWays: readonly string[] = []): Promise<void> {
    const own = [get("web")];
    for (const service of ["copy_web", "copy_worker"]) {
      await this.#until(
        `${service} reaches web`,
        async () => (await this.working(service, own))[0],
      );
      const open = await this.working(service, [...this.ways, ...moreWays, ...own]);
      this.#t.strictSame(open, own, `${service} ${when}`);
    }
    this.#t.strictSame(await this.packets(), [0, 0], `no packet ${when}`);
  }

  async assertRunAndUpAreSealed(): Promise<void> {
    const job = [
      "run",
      "--rm",
      "-T",
      "worker",
      "sh",
      "-c",
      this.#attempts([...this.ways, get("web")]),
    ];
    this.#t.equal((await this.compose(["-p", "copy", ...job])).trim(), get("web"), "run");
    await this.compose(["-p", "copy", "up"], 2);
    await this.assertSealed("after run and up");
  }

  /** A script that tries all ways at once, and prints those that work. */
  #attempts(ways: readonly string[]): string {
    const limit = `timeout ${this.#scene.attemptSeconds}`;
    return `${ways.map(way => `(${limit} ${way} >/dev/null 2>&1 && echo '${way}') &`).join(" ")} wait`;
  }

  /** The worker is like one with a queue: if it finds work in its data, it sends from its first moment on. */
  #project(version: number): string {
    const { host, mock, attemptSeconds } = this.#scene;
    const common = {
      image: `swarmd/web:${version}`,
      pull_policy: "never",
      restart: "always",
      dns: mock.addr,
      stop_grace_period: "1s",
      deploy: { placement: { constraints: [`node.hostname==${host.name}`] } },
    };
    const send = `while :; do ${this.#attempts(this.ways)}; sleep ${attemptSeconds}; done`;
    return JSON.stringify({
      name: "shop",
      services: {
        web: { ...common, ports: ["0.0.0.0:8080:80"], labels: { "swarmd.host": "shop.test" } },
        worker: {
          ...common,
          command: ["sh", "-c", `[ -e /data/queue ] || exec web; ${send}`],
          volumes: ["data:/data", "named:/named"],
          // An emulated host needs more than the default.
          labels: { "swarmd.backup.pause": "2m" },
        },
      },
      networks: { default: { enable_ipv6: true } },
      volumes: { data: {}, named: { name: "shared" } },
    });
  }

  #until<T>(what: string, probe: () => Promise<T>): Promise<NonNullable<T>> {
    return eventually(probe, { what, ...this.#scene.waits });
  }
}

/** Starts a machine's web server, and its counter with these rules. */
async function watch(
  { sh, node }: Machine,
  rules: readonly string[],
  priority: string,
): Promise<void> {
  const chain = [`type filter hook prerouting priority ${priority};`, ...rules].join("\n");
  await sh(
    withInput("nft -f -", `table inet mock {\ncounter seen { }\nchain pre {\n${chain}\n}\n}`),
  );
  const server = `require("node:http").createServer((_, answer) => answer.end()).listen(${PORT})`;
  await sh(quoted(inBackground(node, "-e", server)));
}

async function packetsAt({ sh }: Machine): Promise<number> {
  return Number(/packets (\d+)/.exec(await sh("nft reset counter inet mock seen"))?.[1]);
}
