import { spawn } from "node:child_process";
import type { Test } from "tap";
import type { Lab } from "../../lab/lab.ts";
import { followersOf, must, until, untilRunning } from "../../support/e2e.ts";
import { arrive } from "../../support/laptop.ts";

/** Tests people on other machines, with the real `docker` and the files of `swarmd access add`. */

export async function testManagers(t: Test, lab: Lab): Promise<void> {
  const m1 = lab.host("m1");
  const replicas = ["--replicas", "3", "--constraint", "node.role==manager"];
  await must(m1, "service", "create", "--name", "web", ...replicas, "swarmd/web:1");
  await untilRunning(m1, "web", 3);
  const ada = await arrive(lab, m1, "ada", ["admin"]);
  const bob = await arrive(lab, m1, "bob", ["admin"]);

  await t.test("docker and swarmd work as on a manager", async t => {
    t.equal((await ada.must("docker", "node", "ls", "-q")).split("\n").length, 4);
    t.equal((await ada.must("swarmd", "ps", "-q")).split("\n").length, 3);
    const lines = "a line\n".repeat(50_000);
    for (const replica of ["web.1", "web.2", "web.3"]) {
      const count = ["exec", "-i", replica, "wc", "-l"];
      for (const program of ["docker", "swarmd"]) {
        const { code, stdout, stderr } = await ada.run([program, ...count], lines);
        t.strictSame([code, stdout.trim(), stderr], [0, "50000", ""], `${program} in ${replica}`);
      }
    }
    const copied = "docker cp web.1:/bin/busybox - | tar xO | cmp - $(which busybox)";
    t.equal(await ada.must("sh", "-c", copied), "");
  });

  const [away] = await followersOf(lab);
  const left = lab.hosts().find(host => host.name !== away?.name);
  if (away === undefined || left === undefined) throw new Error("there are no other managers");

  await t.test("a manager that is cut off obeys nobody, and ends old connections", async t => {
    const there = (...args: string[]) => away.execCommand(ada.dockerAt(away, ...args));
    const [program = "", ...args] = there("events");
    const events = spawn(program, args, { stdio: "ignore" });
    const ended = new Promise<void>(resolve => events.once("close", () => resolve()));
    const ask = () => away.tryExec(ada.dockerAt(away, "ps"));
    t.match(await ask(), { code: 0 });
    await away.cut();
    await must(left, "access", "rm", "ada");
    t.match(await ask(), { code: 1, stderr: /does not have a leader/ });
    await away.heal();
    await ended;
    await until("the refusal", async () => /is unknown or was revoked/.test((await ask()).stderr));
  });

  await t.test("a worker has no such port, and swarmd asks another manager", async t => {
    await must(left, "node", "demote", away.name);
    const atAway = () => bob.run(bob.dockerAt(away, "ps"));
    await until("the port is closed", async () => /refused|running/.test((await atAway()).stderr));
    t.match(await bob.must("swarmd", "node", "ls"), away.name);
  });

  await t.test("access survives a new root of the nodes, and a new cluster", async t => {
    await must(left, "ca", "--rotate");
    t.match(await bob.must(...bob.dockerAt(left, "node", "ls")), left.name);
    for (const host of lab.hosts()) if (host.name !== left.name) await host.kill();
    await must(left, "init", "--force-new-cluster");
    await until("the port", async () => (await bob.run(bob.dockerAt(left, "ps"))).code === 0);
    t.match(await must(left, "access", "ls"), /^bob +admin/m);
  });
}
