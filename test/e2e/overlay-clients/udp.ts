import type { Test } from "tap";
import { census, must, runningOf, until } from "../../support/e2e.ts";
import type { OverlayRig } from "../../support/overlay-rig.ts";
import {
  startUdpClients,
  UDP_PORT,
  UDP_SERVER,
  type UdpClients,
} from "../../support/udp-clients.ts";

/**
 * Tests UDP clients that keep their socket while the tasks of a service change. The kernel takes all
 * packets of such a client for one flow, which stays with the server that it once chose.
 */

/** Answers that show that a flow stays where it is. */
const SEVERAL = 5;
/** The kernel forgets a silent flow by itself after 30 s. */
const BEFORE_EXPIRY_MS = 20_000;

export async function testUdpClients(t: Test, rig: OverlayRig): Promise<void> {
  const { lab, m1, one } = rig;
  const w1 = lab.host("w1");
  await m1.swarmDocker(["network", "create", "-d", "overlay", "--ipv6", "blue"]);
  const clients: UdpClients[] = [];

  const running = async (service = "echo"): Promise<readonly string[]> =>
    (await runningOf(m1, service)).map(({ ID }) => ID);
  /** Waits until the only task of the service answers all these clients. */
  const reached = async (what: string, service = "echo", by = clients): Promise<void> => {
    const [id = "none"] = await until(`${what}: one task runs`, async () => {
      const ids = await running(service);
      return ids.length === 1 ? ids : null;
    });
    for (const { answers } of by) {
      for (const [target, ids] of answers) {
        await until(`${what}: ${target} leads to the present task`, async () => ids.has(id));
      }
    }
  };

  await t.test("reach a task that starts after they began to send", async () => {
    const published = [m1, w1].flatMap(({ addr, addr6 }) => [`${addr} 7007`, `${addr6} 7007`]);
    clients.push(
      startUdpClients(t, published, command => lab.clientCommand(command)),
      startUdpClients(t, ["127.0.0.1 7007", "::1 7007"], command => w1.execCommand([...command])),
    );
    // So that their packets arrive before the ports are published.
    await until("they send", async () => {
      const { stdout } = await w1.tryExec(["conntrack", "-L", "-p", "udp", "--dport", "7007"]);
      return stdout.includes("7007");
    });
    const ports = ["-p", `7007:${UDP_PORT}/udp`];
    const place = ["--network", "blue", "--constraint", "node.hostname==m1"];
    const create = ["service", "create", "-d", "--name", "echo", ...ports, ...place];
    await must(m1, ...create, ...UDP_SERVER);
    await reached("after the start");
  });

  await t.test("reach a port that was published while the host had no link", async t => {
    const late = startUdpClients(t, [`${m1.addr} 7009`], command => lab.clientCommand(command));
    const hasFlow = async (): Promise<boolean> =>
      (await m1.tryExec(["conntrack", "-L", "-p", "udp", "--dport", "7009"])).stdout !== "";
    await until("it sends", hasFlow);
    await m1.cut();
    await must(m1, "service", "update", "-d", "--publish-add", `7009:${UDP_PORT}/udp`, "echo");
    await until("its flow is deleted", async () => !(await hasFlow()), BEFORE_EXPIRY_MS);
    await m1.heal();
    await reached("after the link is back", "echo", [late]);
  });

  await t.test("reach the task of a host port", async t => {
    const own = startUdpClients(t, [`${m1.addr} 7008`], command => lab.clientCommand(command));
    await until("it sends", async () => {
      const { stdout } = await m1.tryExec(["conntrack", "-L", "-p", "udp", "--dport", "7008"]);
      return stdout.includes("7008");
    });
    const port = ["-p", `mode=host,published=7008,target=${UDP_PORT},protocol=udp`];
    const place = ["--network", "blue", "--constraint", "node.hostname==m1"];
    await must(m1, "service", "create", "-d", "--name", "own", ...port, ...place, ...UDP_SERVER);
    await reached("after the start", "own", [own]);
    await must(m1, "service", "update", "-d", "--force", "own");
    await reached("after the update", "own", [own]);
    await must(m1, "service", "rm", "own");
  });

  await t.test("reach the next task after a time without any", async () => {
    const place = ["--constraint", "node.hostname==w1", "--network", "blue"];
    await must(m1, "service", "create", "-d", "--name", "app", ...place, "swarmd/web:1");
    const app = await until("app runs", () => one("app").catch(() => null));
    const pid = (await w1.docker(["inspect", "-f", "{{.State.Pid}}", app.id])).trim();
    const inspected = await must(m1, "service", "inspect", "echo");
    const [{ Endpoint }] = JSON.parse(inspected) as [
      { readonly Endpoint: { readonly VirtualIPs: readonly { readonly Addr: string }[] } },
    ];
    const blue = (await must(m1, "network", "inspect", "-f", "{{.Id}}", "blue")).trim();
    const vips = Endpoint.VirtualIPs.filter(vip => "NetworkID" in vip && vip.NetworkID === blue);
    const targets = vips.map(({ Addr }) => `${Addr.split("/")[0]} ${UDP_PORT}`);
    await must(m1, "service", "scale", "-d", "echo=0");
    await until("no task runs", async () => (await running()).length === 0);
    clients.push(
      startUdpClients(t, targets, command =>
        w1.execCommand(["nsenter", "-t", pid, "-n", ...command]),
      ),
    );
    for (const client of clients) client.forget();
    await must(m1, "service", "scale", "-d", "echo=1");
    await reached("after the return");
  });

  await t.test("reach the next task after an update, also if swarmd was down", async () => {
    await must(m1, "service", "update", "-d", "--force", "echo");
    await reached("after the update");
    await w1.stop();
    await must(m1, "service", "update", "-d", "--force", "echo");
    await until("the update is over", async () => (await running()).length === 1);
    await w1.start();
    await reached("after the restart");
  });

  await t.test("stay with their task while others come", async t => {
    for (const client of clients) client.forget();
    await must(m1, "service", "scale", "-d", "echo=3");
    await until("three tasks run", async () => (await running()).length === 3);
    for (const { answers } of clients) {
      for (const [target, ids] of answers) {
        const count = (): number => [...ids.values()].reduce((sum, one) => sum + one, 0);
        const before = count();
        await until(`${target} still answers`, async () => count() >= before + SEVERAL);
        t.equal(ids.size, 1, `${target}: all answers come from the same task`);
      }
    }
  });

  await must(m1, "service", "rm", "echo", "app");
  await until("no container is left", async () => (await census(lab.hosts())).length === 0);
}
