import type { Test } from "tap";
import type { ApiTask } from "../../cli/types.ts";
import { PROBE_VNI } from "../../src/overlay/core/probe.ts";
import type { Lab, LabHost, UpOptions } from "../lab/lab.ts";
import { type Container, census, must, startLab, until, untilRunning } from "./e2e.ts";

/** Shared by the end-to-end tests of overlay networks: a lab with services, and their answers. */

/** A page with the container's name, the image's version and the client's address. */
export const PAGE = "/cgi-bin/index.cgi";
/**
 * With this check, a task counts as running when it answers, so an update loses no request. Engines
 * start some processes for each check, so only services that a test updates have it.
 */
export const HEALTHY = [
  ...["--health-cmd", `wget -q -O /dev/null http://127.0.0.1${PAGE}`],
  ...["--health-interval", "2s", "--health-timeout", "10s", "--health-retries", "5"],
];
/** Counts the packets between hosts at the switch. */
export const SEEN_RULES = `table bridge seen {
  counter plain { }
  counter sealed { }
  chain forward {
    type filter hook forward priority 1;
    udp dport 4789 @th,96,24 ${PROBE_VNI} accept comment "the regular probes carry no data"
    udp dport { 4789, 4790 } counter name plain
    udp dport { 51820, 51821 } counter name sealed
  }
}
`;
export const QUICK = ["--update-monitor", "500ms", "--rollback-monitor", "500ms"];

/** A task with the addresses that the API returns. */
export type Attached = ApiTask & {
  readonly NetworksAttachments?: readonly { readonly Addresses?: readonly string[] }[];
};

export interface OverlayRig {
  readonly lab: Lab;
  readonly hosts: readonly LabHost[];
  readonly m1: LabHost;
  /** Creates a service through m1. */
  create(name: string, ...args: readonly string[]): Promise<string>;
  /** Waits until exactly `count` tasks of a service run and each of them answers. */
  serving(service: string, count: number): Promise<void>;
  /** Returns the containers of a service on the hosts that run. */
  containers(service: string): Promise<Container[]>;
  one(service: string, index?: number): Promise<Container>;
  /** Returns the output of a command in the container. */
  inside(where: Container, ...command: readonly string[]): Promise<string>;
  /** Returns the answer that the container receives, or "FAILED". */
  fetch(where: Container, url: string): Promise<string>;
  /** Returns the answer of PAGE on that host. */
  page(where: Container, host: string): Promise<string>;
  /** Returns the answers of several URLs, requested in turn. */
  fetchEach(where: Container, urls: readonly string[]): Promise<string[]>;
  /** Returns the addresses of a name, sorted. It asks the server that programs ask. */
  lookUp(where: Container, name: string, type: "a" | "aaaa"): Promise<string[]>;
  /** Returns the container's address on a network. */
  addressOf(where: Container, network: string, family?: "ipv4" | "ipv6"): Promise<string>;
}

/**
 * One program requests all URLs, because starting a program costs the Engine more than a request.
 */
const FETCH_EACH = `for url; do timeout 5 wget -q -O - "$url" || echo FAILED; done`;

const FIELDS = { ipv4: "IPAddress", ipv6: "GlobalIPv6Address" } as const;

export async function overlayRig(t: Test, name: string, options?: UpOptions): Promise<OverlayRig> {
  const lab = await startLab(t, name, options);
  const m1 = lab.host("m1");
  const containers = async (service: string): Promise<Container[]> => {
    const all = await census(lab.hosts().filter(host => host.isPoweredOn()));
    return all.filter(({ labels }) => labels["com.docker.swarm.service.name"] === service);
  };
  const inside = async (where: Container, ...command: readonly string[]): Promise<string> =>
    lab.host(where.host).docker(["exec", where.id, ...command]);
  const fetchEach = async (where: Container, urls: readonly string[]): Promise<string[]> => {
    const answers = await inside(where, "sh", "-c", FETCH_EACH, "sh", ...urls);
    return answers.trimEnd().split("\n");
  };
  const fetch = async (where: Container, url: string): Promise<string> =>
    (await fetchEach(where, [url]).catch(() => []))[0] ?? "FAILED";
  return {
    lab,
    hosts: lab.hosts(),
    m1,
    create: (service, ...args) =>
      must(m1, "service", "create", "-d", "--name", service, ...QUICK, ...args),
    serving: async (service, count) => {
      await untilRunning(m1, service, count);
      for (const where of await containers(service)) {
        const answer = (): Promise<string> => fetch(where, `http://127.0.0.1${PAGE}`);
        await until(`${where.name} answers`, async () => (await answer()) !== "FAILED");
      }
    },
    containers,
    one: async (service, index = 0) => {
      const found = (await containers(service))[index];
      if (found === undefined) throw new Error(`no container ${index} of ${service}`);
      return found;
    },
    inside,
    fetch,
    fetchEach,
    page: (where, host) => fetch(where, `http://${host}${PAGE}`),
    lookUp: async (where, asked, type) => {
      // With the final dot, nslookup appends no search domain.
      const command = `nslookup -type=${type} ${asked}. || true`;
      const text = await inside(where, "sh", "-c", command);
      const answer = text.slice(text.indexOf("Name:"));
      const form = type === "a" ? /^Address:\s+(\d+\.\d+\.\d+\.\d+)$/gm : /^Address:\s+(\S+)$/gm;
      return [...answer.matchAll(form)].map(match => match[1] ?? "").sort();
    },
    addressOf: async (where, network, family = "ipv4") => {
      const format = `{{(index .NetworkSettings.Networks "${network}").${FIELDS[family]}}}`;
      return (await lab.host(where.host).docker(["inspect", "-f", format, where.id])).trim();
    },
  };
}
