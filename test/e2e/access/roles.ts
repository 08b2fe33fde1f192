import type { Test } from "tap";
import type { Lab } from "../../lab/lab.ts";
import { must, swarmd, until, untilRunning } from "../../support/e2e.ts";
import { arrive, type Laptop } from "../../support/laptop.ts";

/** Tests what people with each role can do with the real `docker`, in one of two projects. */

/** Runs a command line of this person, and returns its output. */
async function done(person: Laptop, command: string, input = ""): Promise<string> {
  const { code, stdout, stderr } = await person.run(["sh", "-c", command], input);
  if (code === 0) return stdout.trim();
  throw new Error(`${command}: ${code}: ${stderr}`);
}

/** Returns the error of a command line that must fail. */
async function refusal(person: Laptop, command: string): Promise<string> {
  const { code, stdout, stderr } = await person.run(["sh", "-c", command]);
  if (code !== 0) return stderr;
  throw new Error(`${command} was not refused: ${stdout}`);
}

const stack = (version: number): string => `
version: "3.8"
services:
  web:
    image: shop/web:${version}
    environment: { KEY: secret-value }
    secrets: [key]
    configs: [{ source: conf, target: /conf }]
    volumes: ["data:/data"]
    deploy: { replicas: 2 }
secrets: { key: { file: ./key } }
configs: { conf: { file: ./conf } }
volumes: { data: {} }
`;

export async function testRoles(t: Test, lab: Lab): Promise<void> {
  const m1 = lab.host("m1");
  for (const host of lab.hosts().filter(({ role }) => role === "manager"))
    for (const version of [1, 2]) await host.docker(["tag", "swarmd/web:1", `shop/web:${version}`]);
  // One replica must run on the worker.
  for (const name of ["m2", "m3"])
    await must(m1, "node", "update", "--availability", "pause", name);
  await must(m1, "service", "create", "--name", "blog_web", "swarmd/web:1");
  const [dev, ci, guest] = await Promise.all([
    arrive(lab, m1, "dev", ["deploy", "--project", "shop"]),
    arrive(lab, m1, "ci", ["operate", "--project", "shop"]),
    arrive(lab, m1, "guest", ["view", "--project", "shop"]),
  ]);
  await until("the port", async () => (await dev.run(["docker", "ps"])).code === 0);
  const deploy = `cd ${dev.home} && docker stack deploy -c - shop`;
  await done(dev, `cd ${dev.home} && echo k >key && echo c >conf`);

  await t.test("deploy: a stack, and a shell on any host", async t => {
    await done(dev, deploy, stack(1));
    await untilRunning(m1, "shop_web", 2);
    t.equal(await done(dev, "docker service ls --format '{{.Name}}'"), "shop_web");
    t.match(await done(dev, "docker stack ps shop"), /shop_web\.2 .*Running/);
    const nodes = await done(dev, "docker service ps shop_web --format '{{.Node}}'");
    t.strictSame(nodes.split("\n").sort(), ["m1", "w1"]);
    for (const replica of ["shop_web.1", "shop_web.2"]) {
      t.equal(await done(dev, `docker exec ${replica} cat /run/secrets/key /conf`), "k\nc");
      t.equal(await done(dev, `docker cp ${replica}:/bin/busybox - | tar t`), "busybox");
    }
    t.match(await done(dev, "docker inspect shop_web"), /KEY=secret-value/);
    t.match(await done(dev, "swarmd ps"), /shop_web\.1/);
    t.match(await refusal(dev, "docker exec blog_web.1 true"), /No such container: blog_web\.1/);
    t.match(await refusal(dev, "docker run shop/web:1"), /only allowed for cluster admins/);
    const create = "docker service create --name shop_x --mount type=bind,src=/,dst=/host";
    t.match(await refusal(dev, `${create} shop/web:1`), /host privileges \(mount of \/\)/);
  });

  await t.test("operate: another version, as a command and as a stack", async t => {
    await done(ci, "docker service update --image shop/web:2 shop_web");
    t.match(await done(dev, "docker service ls"), /shop\/web:2/);
    await done(ci, "docker service rollback shop_web");
    await done(ci, "docker service scale shop_web=1");
    await done(ci, deploy, stack(2));
    await untilRunning(m1, "shop_web", 2);
    t.match(await done(dev, "docker exec shop_web.1 env"), /KEY=secret-value/);
    t.match(await refusal(ci, "docker exec shop_web.1 env"), /needs the role deploy/);
    t.match(await refusal(ci, "docker service rm shop_web"), /needs the role deploy/);
    t.match(await refusal(ci, "docker service update --env-add A=1 shop_web"), /the role deploy/);
  });

  await t.test("view: logs, but no values", async t => {
    t.match(await done(guest, "docker service inspect shop_web"), /KEY=\(hidden\)/);
    t.match(await done(guest, "docker inspect shop_web.1"), /KEY=\(hidden\)/);
    // A manager lists only the containers and events of its own Engine.
    const here = "--constraint node.hostname==m1 --container-label login=secret-value";
    const check = "--health-cmd 'true secret-value' --health-interval 1s";
    const program = "shop/web:1 sh -c 'sleep 1d # secret-value'";
    await done(
      dev,
      `docker service create -q --name shop_cache --init ${here} ${check} ${program}`,
    );
    for (const command of [
      "service inspect shop_cache",
      "inspect shop_cache.1",
      "ps --no-trunc --format '{{.Command}} {{.Labels}}'",
      "events --since 10m --until 0s",
    ]) {
      const seenBy = (person: Laptop) =>
        done(person, `${person.dockerAt(m1).join(" ")} ${command}`);
      t.match(await seenBy(dev), /secret-value/, `deploy: ${command}`);
      t.notMatch(await seenBy(guest), /secret-value/, `view: ${command}`);
    }
    await done(dev, "docker service rm shop_cache");
    await done(guest, "docker service logs shop_web");
    t.match(await refusal(guest, "docker service logs blog_web"), /blog_web/);
    t.match(await refusal(guest, "docker service scale shop_web=3"), /needs the role operate/);
  });

  await done(dev, "docker stack rm shop");
  t.equal(await done(dev, "docker service ls -q"), "");

  await must(m1, "service", "rm", "blog_web");
  for (const name of ["m2", "m3"])
    await must(m1, "node", "update", "--availability", "active", name);
  await until("no task is left", async () => (await swarmd(m1, ["ps", "-q"])).stdout === "");
}
