import { chownSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { asOneOff } from "../../../src/model/service/one-off.ts";
import { writeProject } from "../../support/project-files.ts";
import { type Container, ProjectHost } from "../../support/project-host.ts";

const skip = process.getuid?.() !== 0 && "only root can give files away";
const CHECKOUT_UID = 1000;
/** Code, a single file, and data. */
const MOUNTED = ["site", "conf", "data"];
const PLACES = [...MOUNTED, "site/var", "site/var/log"];

function writer(uid: number, mounted = MOUNTED, mode = "rw") {
  return {
    image: "a",
    user: `${uid}:${uid}`,
    volumes: mounted.map(one => `./${one}:/${one}:${mode}`),
  };
}

function byImage(uid: number) {
  return { image: `as-${uid}`, volumes: writer(uid).volumes };
}

async function aProject(t: Test, engine = "28.0.0") {
  const host = new ProjectHost(writeProject(t, { "volumes/": "" }), engine);
  await host.start();
  t.teardown(() => host.close());
  const directory = writeProject(t, { "site/var/log": "1", conf: "1" });
  chownSync(directory, CHECKOUT_UID, CHECKOUT_UID);
  let app: Container = { taskId: "", mounts: [] };
  const at = (path: string): string => host.placeOf(app, `/${path}`);
  const owners = () => [...new Set(PLACES.map(path => statSync(at(path)).uid))];
  const start = async (specs: readonly ServiceSpec[], order: readonly string[]) => {
    host.deployed = specs;
    for (const name of order) {
      const container = await host.startTask(specs.find(one => one.Name === `shop_${name}`) ?? {});
      if (name === "app") app = container;
    }
    return owners();
  };
  const plan = (services: object) => {
    writeFileSync(join(directory, "compose.yaml"), JSON.stringify({ services }));
    return host.specsOf(directory);
  };
  /** Starts the services in their order, and returns the owners that `app` sees. */
  const up = async (services: object) => {
    const found = await start(await plan(services), Object.keys(services));
    t.strictSame(await plan(services), host.deployed, "a second deployment changes nothing");
    return found;
  };
  return { host, directory, at, owners, start, plan, up };
}

t.test("the order in which containers start does not choose the owner", { skip }, async t => {
  const cases = [
    [writer(0, MOUNTED, "ro"), writer(1000), 1000],
    [writer(101, MOUNTED, "ro"), writer(0), 0],
    [byImage(0), byImage(7), 7],
    [writer(7), writer(CHECKOUT_UID), CHECKOUT_UID],
  ] as const;
  for (const [another, app, uid] of cases)
    for (const services of [
      { another, app },
      { app, another },
    ])
      t.strictSame(await (await aProject(t)).up(services), [uid]);
});

t.test("a later writer takes nothing away, and restarts nothing", { skip }, async t => {
  const { host, up } = await aProject(t);
  const app = byImage(7);
  await up({ app });
  const [before] = host.deployed;
  const services = { another: writer(1000), app };
  t.strictSame(await up(services), [7]);
  t.strictSame(
    host.deployed.find(({ Name }) => Name === "shop_app"),
    before,
  );
  host.deployed = [];
  t.strictSame(await up(services), [7], "after down");
  t.strictSame(
    await up({ ...services, app: writer(7, MOUNTED, "ro") }),
    [1000],
    "until it is the only one",
  );
});

t.test("a later mount of a subfolder takes nothing away", { skip }, async t => {
  for (const engine of ["20.10.24", "28.0.0"]) {
    const { up } = await aProject(t, engine);
    await up({ app: writer(7) });
    t.strictSame(await up({ another: writer(1000, ["site/var"]), app: writer(7) }), [7], engine);
  }
});

t.test("the files follow a changed user, and its rollback", { skip }, async t => {
  for (const as of [writer, byImage]) {
    const { host, at, start, plan, up } = await aProject(t);
    const both = (uid: number) => ({ app: as(uid), worker: as(uid) });
    await up(both(0));
    writeFileSync(at("data/upload"), "");
    t.strictSame(await up(both(7)), [7]);
    const earlier = host.deployed;
    t.strictSame(await start(await plan(both(8)), ["worker"]), [8]);
    t.strictSame(await start(earlier, ["app", "worker"]), [7]);
    t.strictSame(await up({ app: as(9), worker: as(7) }), [7], "unless another service needs them");
    t.equal(statSync(at("data/upload")).uid, 0);
  }
});

t.test("a changed user gets a volume whose owner is not on record", { skip }, async t => {
  const { host, up } = await aProject(t);
  await up({ app: writer(7) });
  for (const name of host.volumes.keys()) rmSync(`${host.directoryOf(name)}.swarmd-files.owners`);
  t.strictSame(await up({ app: writer(8) }), [8]);
});

t.test("owners that the project or a start script has set stay", { skip }, async t => {
  const { directory, at, up } = await aProject(t);
  chownSync(join(directory, "site/var"), 33, 33);
  await up({ app: writer(0) });
  chownSync(at("data"), 999, 999);
  t.strictSame(await up({ app: writer(0), tool: writer(7) }), [7, 999, 33]);
});

t.test("root keeps the files if it has dropped its capabilities", { skip }, async t => {
  const { up } = await aProject(t);
  const app = { ...writer(0), cap_drop: ["ALL"] };
  await up({ app });
  t.strictSame(await up({ app, tool: writer(7) }), [0]);
});

t.test("a one-off task takes files from root, but not from a service", { skip }, async t => {
  const { host, owners, plan, up } = await aProject(t);
  for (const [uid, owner] of [
    [0, 8],
    [7, 7],
  ] as const) {
    t.strictSame(await up({ app: writer(uid) }), [uid]);
    const [spec = {}] = await plan({ app: writer(8) });
    await host.endTask(await host.startTask(asOneOff(spec, false)));
    t.strictSame(owners(), [owner]);
  }
});
