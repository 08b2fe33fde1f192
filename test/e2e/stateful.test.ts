import t from "tap";
import { type Container, labUnavailable, must, swarmd, tasksOf, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { overlayRig } from "../support/overlay-rig.ts";

/** Tests that replicas keep their names, addresses and data, on real Engines. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("a stateful service", { skip }, async t => {
  const rig = await overlayRig(t, "stateful", { managers: 1, workers: 2 });
  const { lab, m1, create, serving, containers, inside, page, addressOf } = rig;
  const slotOf = ({ name }: Container): number => Number(name.split(".")[1]);
  const members = async (): Promise<Container[]> =>
    (await containers("db")).sort((a, b) => slotOf(a) - slotOf(b));
  const member = async (slot: number): Promise<Container> =>
    until(`db.${slot} runs`, async () => (await members()).find(one => slotOf(one) === slot));
  /** Returns host, address, host name and data of each replica. */
  const identities = async (): Promise<string[]> => {
    const found: string[] = [];
    for (const one of await members()) {
      const said = await inside(one, "sh", "-c", "hostname; cat /data/note");
      found.push([one.host, await addressOf(one, "back"), ...said.trim().split("\n")].join(" "));
    }
    return found;
  };
  const errors = async (): Promise<string> =>
    (await tasksOf(m1, "db")).map(({ Status }) => Status.Err ?? "").join("\n");

  await m1.swarmDocker(["network", "create", "-d", "overlay", "--attachable", "back"]);
  await create(
    ...(["db", "--replicas", "3", "--network", "back", "--label", "swarmd.stateful=true"] as const),
    ...["--mount", "source=data-{{.Task.Slot}},target=/data", "--restart-delay", "0s"],
    "swarmd/web:1",
  );
  await serving("db", 3);
  for (const one of await members()) {
    await inside(one, "sh", "-c", `echo data of ${slotOf(one)} > /data/note`);
  }
  const before = await identities();

  await t.test("each replica has a name, an address and a volume", async t => {
    t.match(
      before.join("\n"),
      /^\S+ \S+ db-1 data of 1\n\S+ \S+ db-2 data of 2\n\S+ \S+ db-3 data of 3$/,
    );
    t.match(
      await page(await member(1), "db-3"),
      /^db-3 v1 /,
      "other replicas find the replica by its name",
    );
    t.match(await must(m1, "volume", "ls"), /data-1 +\S+ +db +1 +In use/);
  });

  await t.test("an update keeps all of them", async t => {
    await must(m1, "service", "update", "-d", "--image", "swarmd/web:2", "db");
    await until("all replicas are new", async () => {
      const pages = await Promise.all((await members()).map(one => page(one, "127.0.0.1")));
      return pages.length === 3 && pages.every(text => / v2 /.test(text));
    });
    t.strictSame(await identities(), before);
  });

  const away = (await members()).find(({ host }) => host !== "m1");
  if (away === undefined) throw new Error("one of three replicas is on a worker");
  const [host, slot] = [lab.host(away.host), slotOf(away)];
  const replica = `db.${slot}`;

  await t.test("a replica whose host has no power waits for it", async t => {
    await host.poweroff();
    await until("the reason", async () => {
      return (await errors()).includes(`waits for node ${host.name} (down), because it has volume`);
    });
    t.match(
      (await swarmd(m1, ["service", "release", replica])).stderr,
      /make sure that it does not/,
    );
    t.notOk(
      (await members()).some(one => slotOf(one) === slot),
      "the slot has no second task",
    );
    await host.poweron();
    await member(slot);
    await until("everything is as before", async () => {
      return (await identities().catch(() => [])).join() === before.join();
    });
    t.pass();
  });

  await t.test("a replica waits for its drained node until it is released", async t => {
    const drained = await swarmd(m1, ["node", "update", "--availability", "drain", host.name]);
    t.match(drained.stderr, new RegExp(`${replica} will wait for this node`));
    await until("the reason", async () => (await errors()).includes(`${host.name} (drained)`));
    const released = await swarmd(m1, ["service", "release", replica]);
    t.match(released, { code: 0, stderr: new RegExp(`data-${slot} of ${replica} stays on node`) });
    const moved = await member(slot);
    t.not(moved.host, host.name);
    t.equal(
      (await inside(moved, "ls", "/data")).trim(),
      "",
      "the replica has a new, empty volume on its new node",
    );
    t.equal(
      await addressOf(moved, "back"),
      before[slot - 1]?.split(" ")[1],
      "the replica keeps its address on its new node",
    );
    const left = `${host.name}/data-${slot}`;
    t.match(await host.docker(["volume", "ls", "-q"]), `data-${slot}`);
    await must(m1, "volume", "rm", left);
    t.notMatch(await host.docker(["volume", "ls", "-q"]), `data-${slot}`);
  });

  await t.test("a replica continues on a host that left and joined again", async t => {
    const kept = (await members()).find(one => one.host !== "m1" && slotOf(one) !== slot);
    if (kept === undefined) throw new Error("the other worker has a replica, too");
    const worker = lab.host(kept.host);
    const entry = async (status: string): Promise<string> => {
      const format = "{{.Hostname}} {{.Status}} {{.ID}}";
      const lines = (await must(m1, "node", "ls", "--format", format)).split("\n");
      return lines.find(line => line.startsWith(`${worker.name} ${status} `))?.split(" ")[2] ?? "";
    };
    await must(worker, "leave");
    const old = await until("the host has left", () => entry("Down"));
    const token = (await must(m1, "join-token", "-q", "worker")).trim();
    await must(worker, "join", "--token", token, m1.addr);
    await until("the host is back", () => entry("Ready"));
    await until("the advice", async () => (await errors()).includes(`swarmd node rm ${old}`));
    await must(m1, "node", "rm", old);
    const now = await member(slotOf(kept));
    t.equal(now.host, worker.name);
    t.equal((await inside(now, "cat", "/data/note")).trim(), `data of ${slotOf(kept)}`);
  });
});
