import type { Test } from "tap";
import type { Lab } from "../lab/lab.ts";
import { census, httpGet, must, until } from "./e2e.ts";
import { PAGE } from "./overlay-rig.ts";
import { startUdpClients } from "./udp-clients.ts";

/** Tests a compose project whose programs listen on single addresses. */

const SITE = "bound.example.com";
const HOST_NAME = "$$(hostname -i)";
/** The address of the default route, which is that of the ingress network. */
const INGRESS = "$$(ip route get 192.0.2.1 | sed 's/.*src \\([0-9.]*\\).*/\\1/')";

/** The images have no server for datagrams, so the host's own Perl runs in the container. */
const UDP_SERVER =
  "use IO::Socket::INET; $$s = IO::Socket::INET->new(LocalAddr => $$ARGV[0], Proto => q(udp)) or die; " +
  "while (1) { $$s->recv($$b, 9); $$s->send($$s->peerhost) }";

const UDP_CLIENT =
  "use IO::Socket::INET; $s = IO::Socket::INET->new(PeerAddr => $ARGV[0], Proto => q(udp)); " +
  "$s->send(1); $s->recv($b, 20); print $b";

/** Serves pages on port 80. On the UDP ports 7 and 8, it answers with the client's address. */
function server(address: string, options: object, delayS = 0): object {
  const script = `address=${address}; sleep ${delayS}
    for port in 7 8; do chroot /host perl -e '${UDP_SERVER}' $$address:$$port & done
    PORT=$$address:80 exec web`;
  return {
    image: "swarmd/web:1",
    pull_policy: "never",
    entrypoint: ["sh", "-c", script],
    volumes: ["/:/host:ro"],
    deploy: { placement: { constraints: ["node.hostname==m1"] } },
    ...options,
  };
}

const inMesh = (port: number): string[] => [`0.0.0.0:${port}:80`, `${port}:7/udp`];
const onHost = (published: number): object[] => [
  { mode: "host", published, target: 80 },
  { mode: "host", published, target: 8, protocol: "udp" },
];

const PROJECT = {
  name: "bound",
  services: {
    mesh: server(HOST_NAME, {
      ports: inMesh(8_101),
      labels: { "swarmd.host": `${SITE}:80` },
      networks: ["default", "second"],
    }),
    host: server(HOST_NAME, { ports: onHost(8_102), networks: ["second"] }),
    both: server(HOST_NAME, {
      ports: [...inMesh(8_103), ...onHost(8_104)],
      sysctls: { "net.ipv4.conf.all.rp_filter": 1 },
    }),
    any: server("0.0.0.0", { ports: inMesh(8_105) }),
    // Its clients send before it listens.
    late: server("0.0.0.0", { ports: onHost(8_107) }, 3),
    // This one keeps the Engine's hosts file, in which the ingress network may come first.
    gateway: server(INGRESS, { ports: inMesh(8_106), extra_hosts: ["outside:host-gateway"] }),
  },
  networks: { second: {} },
};
const HOST_PORTS = [8_102, 8_104, 8_107];
const PORTS = [8_101, 8_103, 8_105, 8_106, ...HOST_PORTS];

export async function testBoundPrograms(t: Test, lab: Lab): Promise<void> {
  const m1 = lab.host("m1");
  const targets = PORTS.map(port => `${m1.addr} ${port}`);
  const udp = startUdpClients(t, targets, command => lab.clientCommand(command));
  await must(m1, "edge", "on", "--no-certificates");
  await m1.exec(["swarmd", "compose", "-f", "-", "up"], { input: JSON.stringify(PROJECT) });
  const client = (await lab.asClient(["ip", "route", "get", m1.addr])).stdout.match(
    /src (\S+)/,
  )?.[1];

  const idOf = async (service: string): Promise<string> =>
    (await census([m1])).find(({ name }) => name.startsWith(`bound_${service}.`))?.id ?? "none";
  const inside = async (service: string, script: string): Promise<string> =>
    m1.docker(["exec", await idOf(service), "sh", "-c", `{ ${script}; } 2>&1; true`]);
  const fetch = (from: string, to: string): Promise<string> =>
    inside(from, `timeout 5 wget -qO- http://${to}${PAGE}`);
  const allAnswer = async (): Promise<void> => {
    udp.forget();
    for (const port of PORTS) {
      const page = await until(`port ${port} answers`, async () => {
        const { code, stdout } = await httpGet(lab, `http://${m1.addr}:${port}${PAGE}`);
        return code === 0 ? stdout : null;
      });
      t.equal(page.trim().split(" ")[2], client, `port ${port} sees the client's address`);
      const answers = udp.answers.get(`${m1.addr} ${port}`);
      // At a host port, a client that sends during the start may stay with the Engine's own proxy.
      await until(`UDP port ${port} answers`, () =>
        HOST_PORTS.includes(port) ? (answers?.size ?? 0) > 0 : answers?.has(client ?? ""),
      );
    }
  };

  await allAnswer();
  const visit = ["curl", "-sS", "-m", "5", "-H", `Host: ${SITE}`, `http://${m1.addr}${PAGE}`];
  t.match((await lab.asClient(visit)).stdout, / v1 /, "the proxy reaches the site");
  t.match(await inside("mesh", "hostname -i"), /^[\d.]+\n$/, "the host name has one address");
  for (const to of ["mesh", "both", "gateway"])
    t.match(await fetch("any", to), / v1 /, `the first network reaches ${to}`);
  const peer = `${(await inside("both", "hostname -i")).trim()}:7`;
  const answer = await inside("any", `timeout 5 chroot /host perl -e '${UDP_CLIENT}' ${peer}`);
  t.match(answer, /^[\d.]+$/, "also by a UDP port that the mesh publishes beside host ports");
  t.match(await fetch("host", "mesh"), /Connection refused/, "a second network does not");

  // Each start gives a container a new network namespace.
  await m1.docker(["restart", await idOf("both")]);
  await allAnswer();

  await must(m1, "compose", "-p", "bound", "down");
  await must(m1, "edge", "off");
}
