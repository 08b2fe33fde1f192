import t from "tap";
import type { MeshStatus } from "../../src/model/answers/data-path-status.ts";
import type { LabHost } from "../lab/lab.ts";
import {
  api,
  type Container,
  census,
  containersOf,
  labUnavailable,
  must,
  startLab,
  swarmd,
  tasksOf,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { exactly } from "../support/exactly.ts";
import { sendUdp, startUdpEcho, startUdpFlow, type UdpFlow } from "../support/load.ts";
import { PAGE, SEEN_RULES } from "../support/overlay-rig.ts";

/** Tests that encrypted networks hide all packets, and change their keys during traffic. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

const ROTATIONS = 3;
/** Enough for a flow of packets during each change. The real number depends on the machine. */
const MIN_PACKETS = 20 * ROTATIONS;

t.test("an encrypted network", { skip }, async t => {
  const lab = await startLab(t, "encrypted", { managers: 1, workers: 1, isUnencrypted: true });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const rules = await lab.asClient(["nft", "-f", "-"], { input: SEEN_RULES });
  t.equal(rules.code, 0, rules.stderr);
  const seen = async (name: string): Promise<number> => {
    const { stdout } = await lab.asClient(["nft", "list", "counter", "bridge", "seen", name]);
    return Number(/packets (\d+)/.exec(stdout)?.[1]);
  };
  const keysOf = async (host: LabHost): Promise<string> =>
    host.exec(["wg", "show", "all", "public-key"]);
  const mesh = (): Promise<MeshStatus> => api<MeshStatus>(m1, "GET", "/swarmd/v1/mesh");
  await m1.swarmDocker(["network", "create", "-d", "overlay", "--opt", "encrypted", "secret"]);
  await must(
    m1,
    ...["service", "create", "-d", "--name", "web", "--mode", "global"],
    ...["--network", "secret", "swarmd/web:1"],
  );
  await untilRunning(m1, "web", 2);
  const containerOn = async (host: LabHost): Promise<Container> => {
    const container = (await containersOf(host)).find(({ running }) => running);
    if (container === undefined) throw new Error(`web runs on ${host.name}`);
    return container;
  };
  const addressOf = async ({ host, id }: Container): Promise<string> => {
    const format = '{{(index .NetworkSettings.Networks "secret").IPAddress}}';
    return (await lab.host(host).docker(["inspect", "-f", format, id])).trim();
  };
  const [a, b] = [await containerOn(m1), await containerOn(w1)];
  const ask = async (from: Container, to: Container): Promise<string> => {
    const get = ["timeout", "5", "wget", "-q", "-O", "-", `http://${to.name}${PAGE}`];
    return lab
      .host(from.host)
      .docker(["exec", from.id, ...get])
      .catch(() => "FAILED");
  };

  await t.test("transports packets, all of them encrypted", async t => {
    await until("the hosts have met", async () => / v1 /.test(await ask(a, b)));
    const before = await seen("sealed");
    for (let i = 0; i < 5; i += 1) t.match(await ask(a, b), / v1 /);
    t.ok((await seen("sealed")) - before >= 20, "the packets went through the encrypted tunnel");
    t.equal(await seen("plain"), 0);
  });

  await t.test("accepts no frame from outside the tunnels, and sends none beside them", async t => {
    const dropped = async (chain: string): Promise<number> => {
      const rules = await w1.exec(["nft", "list", "chain", "ip", "swarmd", chain]);
      return Number(/counter packets (\d+)/.exec(rules)?.[1]);
    };
    await sendUdp(lab, w1.addr, 4790, "08000000001001000253000000010253000000020800");
    await until("it is dropped at the door", async () => (await dropped("guard_in")) > 0);
    await w1.exec(["ip", "link", "set", "swg0", "down"]);
    await w1.exec(["ip", "route", "replace", "default", "dev", "eth0"]);
    await ask(b, a);
    t.equal(await seen("plain"), 0);
    await w1.exec(["ip", "route", "del", "default", "dev", "eth0"]);
    await w1.exec(["ip", "link", "set", "swg0", "up"]);
    await until("the hosts meet again", async () => / v1 /.test(await ask(b, a)));
  });

  for (const end of [a, b]) {
    const echo = await startUdpEcho(lab, end);
    t.teardown(() => echo.stop());
  }
  const there = async (): Promise<UdpFlow> => startUdpFlow(lab, a, await addressOf(b));
  const back = async (): Promise<UdpFlow> => startUdpFlow(lab, b, await addressOf(a));
  await until("the hosts have met", async () => (await (await there()).end()).received > 0);

  await t.test("transports each packet of a flow encrypted", async t => {
    const before = await keysOf(m1);
    const flows = [await there(), await back()];
    const sealed = await seen("sealed");
    const { generation } = await mesh();
    for (let i = 0; i < ROTATIONS; i += 1) {
      t.match(await must(m1, "network", "rotate-keys"), /every host uses generation/);
    }
    for (const flow of flows) {
      const { sent, received } = await flow.end();
      t.ok(sent > MIN_PACKETS, `${sent} packets are enough for the test`);
      t.equal(sent - received, 0, "no packet is lost during the change of keys");
    }
    t.ok(
      (await seen("sealed")) - sealed > 2 * MIN_PACKETS,
      "the packets went through the encrypted tunnel",
    );
    t.equal(await seen("plain"), 0);
    t.match(await mesh(), {
      generation: generation + ROTATIONS,
      settled: true,
      waitingFor: exactly([]),
    });
    const after = await keysOf(m1);
    t.not(after, before, "the hosts have new private keys");
    t.equal(after.trim().split("\n").length, 1, "the hosts have removed the older keys");
    t.match(await m1.exec(["wg", "show", "all", "preshared-keys"]), /\S{44}$/m);
  });

  await t.test("keeps its keys secret", async t => {
    const { JoinTokens, ...cluster } = await api<Record<string, unknown>>(m1, "GET", "/swarm");
    t.ok(JoinTokens);
    // Names of fields only: a certificate in Base64 may contain any three letters.
    t.notMatch(JSON.stringify(cluster), /"\w*psk\w*":/i);
  });

  await t.test("keeps the present keys if hosts cannot connect with the new ones", async t => {
    const { generation } = await mesh();
    const port = (generation + 1) % 2 === 1 ? 51_820 : 51_821;
    await w1.exec(["nft", "-f", "-"], {
      input: `table ip firewall {\n chain in {\n type filter hook input priority -10; udp dport ${port} drop\n }\n chain out {\n type filter hook output priority -10; udp dport ${port} drop\n }\n}\n`,
    });
    const flow = await there();
    await must(m1, "network", "rotate-keys", "--detach");
    await until(
      "both have the new end",
      async () => (await keysOf(w1)).trim().split("\n").length === 2,
    );
    const refused = await swarmd(m1, ["network", "rotate-keys", "--detach"]);
    t.equal(refused.code, 1);
    t.match(refused.stderr, /not in use everywhere yet: waiting for .*m1/);
    t.match(await mesh(), { generation: generation + 1, settled: false });
    await w1.exec(["nft", "delete", "table", "ip", "firewall"]);
    await until("it comes to its end", async () => (await mesh()).settled);
    const { sent, received } = await flow.end();
    t.equal(sent - received, 0, `none of ${sent} packets is lost`);
  });

  await t.test("continues after a restart of the daemon", async t => {
    const flow = await there();
    await w1.kill();
    await w1.start();
    await until("its session is open", async () => {
      const { stdout } = await swarmd(m1, ["network", "inspect", "secret"]);
      return /"inStep": true/.test(stdout);
    });
    t.match(await must(m1, "network", "rotate-keys"), /every host uses generation/);
    const { sent, received } = await flow.end();
    t.equal(sent - received, 0, `none of ${sent} packets is lost`);
  });

  await t.test("gives new keys to a host that lost its power", async t => {
    const before = await keysOf(w1);
    await w1.poweroff();
    await w1.poweron();
    await until("its new task answers", async () => {
      const back = (await containersOf(w1)).find(({ running }) => running);
      return back !== undefined && / v1 /.test(await ask(a, back));
    });
    t.not(await keysOf(w1), before);
    t.equal(await seen("plain"), 0);
  });

  await t.test("is refused where there is no WireGuard", async t => {
    await w1.stop();
    const key = (await w1.exec(["sh", "-c", "command -v wg"])).trim();
    await w1.exec(["mount", "--bind", "/dev/null", key]);
    await w1.start();
    await must(m1, "service", "update", "-d", "--force", "--restart-condition", "none", "web");
    await until("it says why", async () =>
      (await tasksOf(m1, "web")).some(({ Status }) =>
        /is encrypted, and this node cannot encrypt: missing program: wg/.test(Status.Err ?? ""),
      ),
    );
    t.pass();
  });

  await t.test("refuses tasks on hosts without networks", async t => {
    await w1.stop();
    await w1.exec(["mkdir", "-p", "/etc/swarmd"]);
    const line = "echo 'network-plugin: none' >/etc/swarmd/swarmd.yaml";
    await w1.exec(["sh", "-c", line]);
    await w1.start();
    await m1.swarmDocker(["network", "create", "-d", "overlay", "blue"]);
    await must(
      m1,
      ...["service", "create", "-d", "--name", "off", "--network", "blue"],
      ...["--restart-condition", "none", "--constraint", "node.hostname==w1", "swarmd/web:1"],
    );
    const [task] = await until("it is refused", async () => {
      const tasks = await tasksOf(m1, "off");
      return tasks.some(({ Status }) => Status.State === "rejected") ? tasks : null;
    });
    t.match(task?.Status.Err, /overlay networks are not available on this node/);
    const ran = (await census(lab.hosts())).filter(({ name }) => name.startsWith("off."));
    t.strictSame(ran, [], "no other node runs the task instead");
  });
});
