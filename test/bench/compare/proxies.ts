import type { Recorder } from "../cluster/samples.ts";
import { measureCompression } from "../edge/compression.ts";
import { REQUESTS, wrk } from "../edge/load.ts";
import { PEERS, startPeers } from "../edge/peers.ts";
import { EDGE_PORT, NAME, type SiteHosts, withSites } from "../edge/sites.ts";
import { inTurn, type Part } from "./sides.ts";

const SECONDS = 1;
const TURNS_PER_ROUND = 1.5;
const IDLE_CONNECTIONS = 500;

/** Prints the bytes of this host's HAProxy, before and after clients have made one request each. */
const IDLE_CLIENTS = `
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, createSecureContext } from "node:tls";
const bytesOf = pid => 1024 * /RssAnon:\\s+(\\d+)/.exec(readFileSync("/proc/" + pid + "/status", "utf8"))[1];
const bytes = () => process.argv.slice(1).reduce((sum, pid) => sum + bytesOf(pid), 0);
const before = bytes();
const options = { servername: "${NAME}", rejectUnauthorized: false, secureContext: createSecureContext() };
for (let i = 0; i < ${IDLE_CONNECTIONS}; i += 1) {
  const socket = connect(${EDGE_PORT}, "127.0.0.1", options);
  socket.write("GET / HTTP/1.1\\r\\nHost: ${NAME}\\r\\n\\r\\n");
  await once(socket, "data");
}
process.stdout.write(JSON.stringify([before, bytes()]), () => process.exit());
`;

export const besideProxies: Part = (sides, { rounds, lab }) =>
  withSites(`${lab}-proxy`, async hosts => {
    await measureMemory(hosts, sides.of("swarmd"));
    await measureCompression(hosts, sides, rounds * TURNS_PER_ROUND, SECONDS);
    await startPeers(hosts);
    const proxies = Object.entries({ swarmd: { port: EDGE_PORT }, ...PEERS });
    for (const [row, request] of Object.entries(REQUESTS)) {
      await inTurn(rounds * TURNS_PER_ROUND, proxies, async ([name, { port }]) => {
        const { perSecond, cpuUs, p99Ms } = await wrk(hosts.visitors, port, request, SECONDS);
        sides.of(name).add(row, "/s", perSecond);
        sides.of(name).add(`${row}, CPU time`, "µs", cpuUs);
        sides.of(name).add(`${row}, p99`, "ms", p99Ms);
      });
    }
  });

/** Must run before any load, because HAProxy keeps the memory that it has used. */
async function measureMemory({ entry }: SiteHosts, recorder: Recorder): Promise<void> {
  const pids = (await entry.exec(["pidof", "haproxy"])).trim().split(" ");
  const script = [process.execPath, "--input-type=module", "-e", IDLE_CLIENTS, ...pids];
  const [before, after] = JSON.parse(await entry.exec(script)) as [number, number];
  recorder.add("proxy's memory without clients", "MB", before / 1e6);
  recorder.add("for each idle TLS connection", "kB", (after - before) / 1e3 / IDLE_CONNECTIONS);
}
