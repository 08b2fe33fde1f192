import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";
import t, { type Test } from "tap";
import { silentLogger } from "../../src/base/logger.ts";
import { compareRules, type RuleBase } from "../../src/overlay/core/listing.ts";
import { namespaceOf } from "../../src/overlay/core/names.ts";
import { diffNetwork, nothingYet } from "../../src/overlay/core/program.ts";
import { NamespaceCommandPool } from "../../src/overlay/kernel/command-pool.ts";
import { NETNS_DIR } from "../../src/overlay/kernel/host-facts.ts";
import { Namespaces } from "../../src/overlay/kernel/namespaces.ts";
import { HostCommands } from "../../src/system/host-commands.ts";
import { realClock } from "../../src/system/real.ts";
import { connectTcp } from "../../src/system/sockets/network-namespace.ts";
import { must } from "../lab/run.ts";
import { labUnavailable } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { addressesAt, type Place, SwitchTables } from "../support/switch-tables.ts";

/** Sends packets through the rules of a switch, between namespaces that stand for tasks. No daemon runs. */

t.setTimeout(NO_TIMEOUT);

const NETWORK_ID = `s${process.pid}`;
const ROUTER = namespaceOf(NETWORK_ID);
const TASKS = ["proxy.1", "api.1", "api.2", "worker.2"] as const;
const pathOf = (task: Place): string => `${NETNS_DIR}/${ROUTER}-${task}`;

/** Answers each line with its argument. */
const SERVER = `$| = 1;
$server = IO::Socket::IP->new(LocalHost => "::", LocalPort => 80, Listen => 5) or die;
print "listening";
while ($client = $server->accept) { next if fork; print $client $ARGV[0] while <$client>; exit }`;

function plug(task: Place): string {
  const [[addr, addr6], [gateway, gateway6]] = [addressesAt(task), addressesAt("gateway")];
  return `ip netns add ${ROUTER}-${task}
printf '%s\\n' "link add name ${task} up type veth peer name eth0 netns ${ROUTER}-${task}" \\
  "addr add ${gateway} dev ${task}" "addr add ${gateway6} dev ${task} nodad" \\
  "route add ${addr} dev ${task}" "route add ${addr6} dev ${task}" | ip -n ${ROUTER} -batch -
printf '%s\\n' "link set eth0 up" "addr add ${addr} dev eth0" "addr add ${addr6} dev eth0 nodad" \\
  "route add default via ${gateway} dev eth0 onlink" "route add ::/0 via ${gateway6} dev eth0 onlink" |
  ip -n ${ROUTER}-${task} -batch -`;
}

async function startTasks(t: Test): Promise<void> {
  const sh = (script: string) => must("namespaces", ["sh", "-ec", script]);
  const all = [ROUTER, ...TASKS.map(task => `${ROUTER}-${task}`)];
  t.teardown(() => sh(all.map(name => `ip netns del ${name}`).join("\n")));
  await sh(`ip netns add ${ROUTER}
ip netns exec ${ROUTER} sh -ec 'cd /proc/sys/net
echo 1 | tee ipv4/ip_forward >ipv6/conf/all/forwarding
echo 0 >ipv6/conf/default/accept_dad'
${TASKS.map(plug).join("\n")}`);
  for (const task of ["api.1", "api.2"] as const) {
    const perl = ["perl", "-MIO::Socket::IP", "-e", SERVER, task];
    const server = spawn("nsenter", [`--net=${pathOf(task)}`, ...perl]);
    t.teardown(() => server.kill());
    await once(server.stdout, "data");
  }
}

/** Returns a function that loads the present plan as the daemon does, and says what an audit finds then. */
function programmer(t: Test, world: SwitchTables): () => Promise<string | null> {
  const deps = { clock: realClock, logger: silentLogger };
  const commands = new HostCommands(deps);
  const commandPool = new NamespaceCommandPool({ ...deps, programs: commands });
  t.teardown(() => commandPool.close());
  const namespaces = new Namespaces({ ...deps, commands, commandPool });
  let programmed = nothingYet(world.plan().tunnel);
  let base: RuleBase | null = null;
  return async () => {
    const plan = { ...world.plan(), networkId: NETWORK_ID };
    const { batch, next } = diffNetwork(programmed, plan, base === null);
    // The namespace has no tunnel for the routes.
    await namespaces.apply(NETWORK_ID, { ...batch, ipAdd: [] });
    programmed = next;
    const audit = compareRules(await namespaces.rules(plan), next.rules, plan.families, base);
    base ??= audit.base;
    return audit.wrong;
  };
}

async function answerOn(socket: Socket): Promise<string> {
  socket.write("\n");
  return String(await once(socket, "data"));
}

t.test(
  "connections follow a switch and its sides, and open ones stay",
  { skip: labUnavailable() ?? false, timeout: NO_TIMEOUT },
  async t => {
    await startTasks(t);
    const world = new SwitchTables();
    const program = programmer(t, world);
    const opened = new Map<Socket, string>();
    t.teardown(() => opened.keys().forEach(socket => void socket.destroy()));
    /** `expected` has the version of `api` that each of `TASKS` reaches. */
    const check = async (when: string, expected: readonly number[]): Promise<void> => {
      t.equal(await program(), null, `${when}: the audit`);
      const still = await Promise.all(opened.keys().map(answerOn));
      t.strictSame(still, [...opened.values()], `${when}: open connections`);
      for (const host of addressesAt("api")) {
        const answers: string[] = [];
        for (const task of TASKS) {
          const socket = await connectTcp(
            pathOf(task),
            { host, port: 80 },
            AbortSignal.timeout(60_000),
          );
          const answer = await answerOn(socket);
          opened.set(socket, answer);
          answers.push(answer);
        }
        t.strictSame(
          answers,
          expected.map(version => `api.${version}`),
          `${when}: ${host}`,
        );
      }
    };

    world.start("worker.2");
    await check("without spare tasks", [1, 1, 1, 1]);
    for (const id of ["api.2", "front.2"] as const) world.start(id, { isSpare: true });
    await check("before the switch", [1, 1, 2, 2]);
    world.serve("new");
    await check("after the switch", [2, 1, 2, 2]);
    world.serve("old");
    await check("after the switch back", [1, 1, 2, 2]);
    world.store.put({ op: "delete", table: "tasks", id: "api.1" });
    await check("as a last resort", [2, 2, 2, 2]);
    world.store.put({ op: "patch", table: "tasks", id: "api.2", fields: { isSpare: false } });
    await check("at the end", [2, 2, 2, 2]);
  },
);
