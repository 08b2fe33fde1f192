import { randomUUID } from "node:crypto";
import { CliError } from "../errors.ts";
import { candidates, joiningAddress, type Probe, untriedAddress } from "./core/addresses.ts";
import { isMember, type SeenCluster, type SeenHost } from "./core/facts.ts";
import type { Fleet } from "./fleet.ts";
import { CLUSTER_PORT } from "./membership.ts";

/** Hosts connect to each other's cluster port before they advertise an address, which is hard to change. */

/** A firewall that drops packets gives no answer at all. */
const ANSWER_S = 10;
const TARGET = /^[\d.]+:\d+$/;
const OPEN_PORTS = "Open the ports between the hosts (docs/start/installing.md)";

/**
 * Returns the address that each new host advertises; empty: its daemon chooses it. A host that does not
 * reach the cluster is left out.
 */
export async function chooseAddresses(
  fleet: Fleet,
  usable: readonly SeenHost[],
  cluster: SeenCluster | null,
  network: string | null,
): Promise<ReadonlyMap<string, string>> {
  const fresh = usable.filter(({ facts }) => !isMember(facts));
  if (cluster === null) return forNewCluster(fleet, fresh, network);
  const targets = cluster.nodes.map(node => node.managerAddr).filter(addr => TARGET.test(addr));
  const probes = await tryTargets(fleet, targets.length === 0 ? [] : fresh, targets, "");
  const addresses = new Map<string, string>();
  for (const { host, facts } of fresh) {
    const address = joiningAddress(facts, probes.get(host), targets, network);
    if (address !== null) addresses.set(host, address);
    else {
      const cause = `it cannot connect to a manager at ${targets.join(", ")}`;
      fleet.leaveOut({ host, cause, cure: `${OPEN_PORTS}, or attach it to the managers' network` });
    }
  }
  return addresses;
}

/** The first host gets the best of its addresses that all others reach. */
async function forNewCluster(
  fleet: Fleet,
  [first, ...others]: readonly SeenHost[],
  network: string | null,
): Promise<ReadonlyMap<string, string>> {
  if (first === undefined) return new Map();
  const own = candidates(first.facts, network);
  const canTry = first.facts.canTry && own.length > 0 && others.some(({ facts }) => facts.canTry);
  const probes = canTry
    ? await tryHost(fleet, first.host, others, own.map(targetAt), CLUSTER_PORT)
    : new Map();
  const missing = (address: string): string[] =>
    [...probes].filter(([, probe]) => !probe.has(targetAt(address))).map(([host]) => host);
  const address =
    probes.size === 0
      ? untriedAddress(first.facts, network)
      : own.find(candidate => missing(candidate).length === 0);
  if (address === undefined) {
    const lines = own.map(
      candidate => `  ${targetAt(candidate)}: not from ${missing(candidate).join(", ")}\n`,
    );
    throw new CliError(
      `${first.host} has no address that all other hosts reach:\n${lines.join("")}${OPEN_PORTS}, ` +
        "or remove those hosts from the list.",
    );
  }
  const joining = others.map(({ host, facts }): [string, string] => [
    host,
    joiningAddress(facts, probes.get(host), [targetAt(address)], network) ?? "",
  ]);
  return new Map([[first.host, address], ...joining]);
}

function targetAt(address: string): string {
  return `${address}:${CLUSTER_PORT}`;
}

/** Returns the other hosts that cannot connect to this port of a host, which must still be free. */
export async function cutOffFrom(
  fleet: Fleet,
  all: readonly SeenHost[],
  {
    host,
    address,
    port,
  }: { readonly host: string; readonly address: string; readonly port: number },
): Promise<readonly string[]> {
  const target = `${address}:${port}`;
  if (!TARGET.test(target) || !all.some(other => other.host === host && other.facts.canTry))
    return [];
  const probes = await tryHost(
    fleet,
    host,
    all.filter(other => other.host !== host),
    [target],
    port,
  );
  return [...probes].filter(([, probe]) => !probe.has(target)).map(([name]) => name);
}

/** The host answers with a random word, because a stranger may have its private address elsewhere. */
async function tryHost(
  fleet: Fleet,
  host: string,
  others: readonly SeenHost[],
  targets: readonly string[],
  port: number,
): Promise<ReadonlyMap<string, Probe>> {
  const word = randomUUID();
  const listener = await fleet.host(host).connection.hold(answerWith(word, port));
  try {
    if (listener.line === "listening") return await tryTargets(fleet, others, targets, word);
    throw new CliError(`${host}: another program uses port ${port}/tcp. Stop it first`);
  } finally {
    await listener.release();
  }
}

async function tryTargets(
  fleet: Fleet,
  hosts: readonly SeenHost[],
  targets: readonly string[],
  word: string,
): Promise<ReadonlyMap<string, Probe>> {
  const names = hosts.filter(({ facts }) => facts.canTry).map(({ host }) => host);
  const probes = await fleet.each(names, async (host): Promise<[string, Probe]> => {
    const lines = (await host.run(connectTo(targets, word))).matchAll(/^(\S+) ([\d.]+)$/gm);
    return [host.name, new Map([...lines].map(([, target = "", source = ""]) => [target, source]))];
  });
  return new Map(probes);
}

/** Defines `answers ADDRESS:PORT WORD`. Without a word, an accepted connection is enough. */
const ANSWERS = `answers() {
  timeout ${ANSWER_S} bash -c 'exec <"/dev/tcp/\${0/://}" && { [ -z "$1" ] || grep -qx "$1"; }' "$1" "$2" \\
    >/dev/null 2>&1
}`;

/** Answers each connection to the port with the word, until the standard input ends. */
function answerWith(word: string, port: number): string {
  return `${ANSWERS}
timeout 600 systemd-socket-activate --listen 0.0.0.0:${port} --accept --inetd echo ${word} \\
  </dev/null >/dev/null 2>&1 &
listener=$!
until answers 127.0.0.1:${port} ${word}; do
  if ! kill -0 "$listener" 2>/dev/null; then echo taken; exit; fi
  sleep 0.1
done
echo listening
cat >/dev/null
kill "$listener"
wait`;
}

/** Prints each target that answers, with the address from which this host connects to it. */
function connectTo(targets: readonly string[], word: string): string {
  return `${ANSWERS}
for target in ${targets.join(" ")}; do
  source=$(ip -4 route get "\${target%:*}" 2>/dev/null | sed -n 's/.* src \\([0-9.]*\\).*/\\1/p')
  { answers "$target" '${word}' && echo "$target $source"; } &
done
wait`;
}
