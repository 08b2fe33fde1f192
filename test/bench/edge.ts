import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { LabHost } from "../lab/lab.ts";
import { api, serviceOf } from "../support/e2e.ts";
import { quantile } from "./cluster/samples.ts";
import { REQUESTS, WRONG_PASSWORD, wrk } from "./edge/load.ts";
import {
  EDGE_PORT,
  NAME,
  OTHERS,
  type SiteHosts,
  START_TIMEOUT_MS,
  withSites,
} from "./edge/sites.ts";

const LAB = join(tmpdir(), "swarmd-edge-bench");
const HELP = `usage: npm run bench -- edge [--names N] [--lab DIR]

Shows what a request, a wrong password and a new name cost the reverse proxy, with few names and with
many. It needs root and wrk. "compare --only proxy" compares it with other proxies.

  --names N    how many names it has in the end (1000)
  --lab DIR    folder of the lab it makes and removes (${LAB})
`;
const NAMES_PER_SERVICE = 50;
const NEW_NAMES = 9;
const SECONDS = 10;

/** Runs the benchmark; returns the exit code. */
export async function benchEdge(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      names: { type: "string", default: "1000" },
      lab: { type: "string", default: LAB },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  await withSites(values.lab, async hosts => {
    await measure(hosts, "the first names");
    await addNames(hosts.entry, Number(values.names));
    await measure(hosts, `${values.names} names`);
  });
  return 0;
}

/** A flood of wrong passwords must cost no more than a flood of other requests. */
async function measure({ entry, visitors }: SiteHosts, title: string): Promise<void> {
  const requests = { "a request": REQUESTS.GET, "a wrong password": WRONG_PASSWORD };
  for (const [what, request] of Object.entries(requests)) {
    const { cpuUs } = await wrk(visitors, EDGE_PORT, request, SECONDS);
    console.log(`CPU for ${what} with ${title}, µs: ${cpuUs.toFixed(0)}`);
  }
  await measureNewName(entry, title);
}

async function createIdle(entry: LabHost, Name: string, Labels: object): Promise<void> {
  const TaskTemplate = { ContainerSpec: { Image: "haproxy:1" } };
  const Mode = { Replicated: { Replicas: 0 } };
  await api(entry, "POST", "/services/create", { Name, Labels, TaskTemplate, Mode });
}

/** Each has a certificate of its own in HAProxy. */
async function addNames(entry: LabHost, count: number): Promise<void> {
  const names = Array.from({ length: count - 1 }, (_, i) => OTHERS.replace("*", `site${i}`));
  for (let first = 0; first < names.length; first += NAMES_PER_SERVICE) {
    const some = names.slice(first, first + NAMES_PER_SERVICE);
    await createIdle(entry, `sites${first}`, { "swarmd.host": some.join() });
  }
  await untilSecure(entry, names.at(-1) ?? NAME);
}

/** The time from the update of a service until its new name has a certificate on the host. */
async function measureNewName(entry: LabHost, title: string): Promise<void> {
  const setNames = async (names: string): Promise<number> => {
    const { ID, Version, Spec } = await serviceOf(entry, "web");
    const beganMs = performance.now();
    const spec = { ...Spec, Labels: { "swarmd.host": names } };
    await api(entry, "POST", `/services/${ID}/update?version=${Version.Index}`, spec);
    return beganMs;
  };
  const names = [NAME];
  const times: number[] = [];
  for (let i = 0; i < NEW_NAMES; i += 1) {
    const name = OTHERS.replace("*", `new${i}`);
    names.push(name);
    const beganMs = await setNames(names.join());
    await untilSecure(entry, name);
    times.push(performance.now() - beganMs);
  }
  await setNames(NAME);
  console.log(`a new name with ${title}, ms: ${quantile(times, 0.5).toFixed(0)}`);
}

/** Port 80 redirects a name as soon as it has a certificate. */
async function untilSecure(entry: LabHost, name: string): Promise<void> {
  const script = `until exec 3<>/dev/tcp/127.0.0.1/80 && printf 'HEAD / HTTP/1.0\\r\\nHost: ${name}\\r\\n\\r\\n' >&3 &&
    read -r _ status _ <&3 && [ "$status" = 308 ]; do sleep 0.002; done`;
  await entry.exec(["bash", "-c", script], { timeoutMs: START_TIMEOUT_MS });
}
