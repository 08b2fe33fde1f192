import t from "tap";
import { contentDigest } from "../../../src/images/content.ts";
import { nameOnNode } from "../../../src/model/service/options/cluster-image.ts";
import { NO_OFFERS } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { managerRig } from "../../support/manager-rig.ts";
import { peoplePort } from "../../support/people-port.ts";

const PATH = "/swarmd/v1/images/resolve";
const DIGEST = `sha256:${"b".repeat(64)}`;
const FILES = `shop_files/a:swarmd-files@sha384:${"a".repeat(96)}`;
const LINUX = { architecture: "amd64", os: "linux" };

t.test("an image is resolved by its registry, or else by the manager", async t => {
  const { ask, engine, lifecycle } = await managerRig(t);
  const pulls: unknown[] = [];
  const offered = { ...LINUX, image: FILES, digest: "", sizeBytes: 1, volumes: [] };
  lifecycle.offers = {
    ...NO_OFFERS,
    offerContent: async image => (image === FILES ? offered : null),
    volumesOf: async (image, _platforms, auth) => {
      pulls.push([image, auth]);
      return ["/data"];
    },
  };
  const resolve = async (Image: string): Promise<unknown> =>
    (await ask("POST", PATH, { json: { Image }, headers: { "X-Registry-Auth": "e30=" } })).body;
  engine.json("GET /distribution/db/json", { Descriptor: { digest: DIGEST }, Platforms: [LINUX] });
  engine.json("GET /distribution/private:1/json", { message: "denied" }, 403);
  const Platforms = [{ Architecture: "amd64", OS: "linux" }];
  const Image = `db:latest@${DIGEST}`;
  t.strictSame(await resolve("db"), {
    Found: { Image, Platforms, Volumes: ["/data"] },
    Reason: "",
  });
  t.strictSame(await resolve("private:1"), { Found: null, Reason: "denied" });
  t.strictSame(pulls, [[Image, "e30="]], "only what the registry confirms is pulled");
  t.match(await resolve(FILES), { Found: { Image: FILES, Platforms: exactly(Platforms) } });
  t.match(await resolve(FILES.replace("/a:", "/b:")), { Found: null });
  t.match(await resolve("shop_web:swarmd-build"), { Found: null });
  t.notMatch(engine.requests.join(), /swarmd-/, "no registry is asked for a made-up name");
  t.match(await ask("POST", PATH, { json: { Image: "../x" } }), { status: 400 });
});

t.test("an archive may lack the layers of the image in use", async t => {
  const { ask, lifecycle } = await managerRig(t);
  const asked: unknown[] = [];
  lifecycle.offers = {
    ...NO_OFFERS,
    inUse: async () => ({ image: FILES, layers: [DIGEST] }),
    firstLayers: async (image, count) => {
      asked.push([image, count]);
      return [null];
    },
    loadPushed: async () => [{ stream: "Loaded" }],
  };
  t.match((await ask("POST", PATH, { json: { Image: FILES } })).body, {
    InUse: { Image: FILES, Layers: exactly([DIGEST]) },
  });
  const load = async (base: string, skip: string): Promise<number> =>
    (await ask("POST", `/swarmd/v1/images/layers?${new URLSearchParams({ base, skip })}`)).status;
  t.strictSame(
    [await load("blog:1", "1"), await load(FILES, "-1"), await load(FILES, "1")],
    [400, 400, 200],
  );
  t.strictSame(asked, [[FILES, 1]]);
});

t.test("a user who is not an admin builds only on a base that its registry confirms", async t => {
  const port = await peoplePort(t, [{ name: "ann", role: "deploy", project: "shop" }]);
  const [open, closed] = [`open@${DIGEST}`, `closed@${DIGEST}`];
  port.engine.json(`GET /distribution/${open}/json`, { Descriptor: { digest: DIGEST } });
  port.engine.json(`GET /distribution/${closed}/json`, { message: "denied" }, 403);
  const pulled: string[] = [];
  port.freshRig().lifecycle.offers = {
    ...NO_OFFERS,
    volumesOf: async image => {
      pulled.push(image);
      return [];
    },
    bestBase: async (layers, _person, [image]) => (image ? { image, count: layers.length } : null),
    firstLayers: async () => [null],
    loadPushed: async () => [{ stream: "Loaded" }],
  };
  const post = (path: string, json?: object) =>
    port.ask("ann", { method: "POST", path: `/swarmd/v1/images/${path}`, json });
  const find = (Pull: string) => post("base", { Layers: [DIGEST], Pull });
  t.strictSame(JSON.parse((await find(open)).text), { Base: { Image: open, Count: 1 } });
  t.strictSame(JSON.parse((await find(closed)).text), { Base: null });
  t.equal((await find("open:1")).status, 400, "a tag may have moved");
  t.strictSame(pulled, [open]);
  const load = async (base: string) => (await post(`layers?base=${base}&skip=1`)).status;
  t.strictSame([await load(open), await load(closed), await load(DIGEST)], [200, 403, 403]);
});

t.test("only a service of swarmd compose may mount the files of a project", async t => {
  const { ask } = await managerRig(t);
  const create = async (mount: object, Labels = {}): Promise<string> => {
    const ContainerSpec = { Image: "app:1", Mounts: [{ Target: "/a", ...mount }] };
    const json = { Name: "web", Labels, TaskTemplate: { ContainerSpec } };
    return (await ask("POST", "/services/create", { json })).text;
  };
  const VolumeOptions = { Labels: { "swarmd.files": FILES } };
  t.match(await create({ Type: "image", Source: FILES }), /needs the label swarmd.compose=true/);
  t.match(await create({ Type: "volume", Source: "v", VolumeOptions }), /needs the label/);
  t.match(
    await create({ Type: "volume", VolumeOptions }, { "swarmd.compose": "true" }),
    /needs a named volume/,
  );
});

t.test(
  "without the registry, the manager's image counts, with its volumes and its command",
  async t => {
    const { ask, engine, lifecycle } = await managerRig(t);
    const volumes = ["/var/lib/mysql"];
    const images = new Map();
    lifecycle.offers = {
      ...NO_OFFERS,
      inspect: async name => images.get(name) ?? null,
      offerContent: async image => ({ ...LINUX, image, digest: "", sizeBytes: 1, volumes }),
    };
    for (const [program, IsTool] of [
      ["mysqld", false],
      ["/backup.sh", true],
    ] as const) {
      const Config = { Entrypoint: ["/init"], Cmd: [program], Volumes: { "/var/lib/mysql": {} } };
      const found = { Architecture: "amd64", Os: "linux", RootFS: {}, Config };
      const Image = `db:1@${contentDigest(found)}`;
      for (const name of ["db:1", nameOnNode(Image)]) images.set(name, found);
      const { body } = await ask("POST", PATH, { json: { Image: "db:1", SkipsRegistry: true } });
      t.match(body, { Found: { Image, Volumes: exactly(volumes), IsTool } });
    }
    t.notMatch(engine.requests.join(), /distribution/);
  },
);
