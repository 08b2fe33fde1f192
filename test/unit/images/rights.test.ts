import t from "tap";
import { ownImages, pushRefusal } from "../../../src/images/core/push-rights.ts";
import { copyNameOf } from "../../../src/images/core/registry-copies.ts";
import {
  baseInUse,
  chooseDigest,
  imageInUse,
  mayTake,
  neededImages,
} from "../../../src/images/core/rights.ts";
import { mayUseImage } from "../../../src/model/access/projects.ts";
import type { ContainerSpec, Mount } from "../../../src/model/api/service-spec.ts";
import { engineFeatures } from "../../../src/model/service/engine-features.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import type { Change } from "../../../src/model/state/change.ts";
import { specRowId } from "../../../src/model/state/rows.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode, aService, aTask, createService } from "../../support/rows.ts";

const IMAGE = `app:2@sha384:${"a".repeat(96)}`;
const OTHER = `app:2@sha384:${"b".repeat(96)}`;

function node(id: string): Change {
  return { op: "create", table: "nodes", row: aNode({ id }) };
}

function manager(id: string): readonly Change[] {
  const row = { id: "1", nodeId: id, raftId: 1, addr: `${id}:2377` };
  return [node(id), { op: "create", table: "members", row }];
}

t.test("managers may have every image, workers those of their tasks", async t => {
  const store = new MemoryStore();
  const spec = { Name: "web", TaskTemplate: { ContainerSpec: { Image: IMAGE } } };
  const version = { id: specRowId("s1", 1), serviceId: "s1", specVersion: 1, spec };
  store.put(
    ...[...manager("m1"), node("w1"), node("w2")],
    { op: "create", table: "serviceSpecs", row: version },
    {
      op: "create",
      table: "tasks",
      row: aTask({ id: "t1", serviceId: "s1", specVersion: 1, nodeId: "w1" }),
    },
  );
  const { view } = store;
  t.ok(mayTake(view, IMAGE, "m1"));
  t.ok(mayTake(view, IMAGE, "w1"));
  t.notOk(mayTake(view, OTHER, "w1"));
  t.notOk(mayTake(view, IMAGE, "w2"));
  t.notOk(mayTake(view, IMAGE, "gone"));
});

t.test("the files of a project are images of the services that mount them", async t => {
  const [mounted = "", filled = ""] = ["a", "b"].map(
    name => `shop/${name}:swarmd-files@sha384:${name.repeat(96)}`,
  );
  const Mounts: Mount[] = [
    { Type: "image", Source: mounted, Target: "/a" },
    {
      Type: "volume",
      Source: "v",
      Target: "/b",
      VolumeOptions: { Labels: { "swarmd.files": filled } },
    },
  ];
  const spec = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "app:1", Mounts } } };
  const store = new MemoryStore();
  const row = aTask({ id: "t1", serviceId: "s1", nodeId: "w1" });
  store.put(...createService(aService({ id: "s1", spec })), { op: "create", table: "tasks", row });
  t.strictSame([...neededImages(store.view)], [mounted, filled]);
  t.strictSame(
    [mayTake(store.view, filled, "w1"), mayTake(store.view, filled, "w2")],
    [true, false],
  );
  t.equal(imageInUse(store.view, "shop/a:swarmd-files"), mounted);
  t.strictSame(engineFeatures(readService(spec)), [], "they need no Engine with image mounts");
});

t.test("a job with another image does not hide the base of the next one", async t => {
  const [failed = "", running = ""] = ["1", "2"].map(
    n => `shop:swarmd-build@sha384:${n.repeat(96)}`,
  );
  const service = (id: string, Image: string, Mode: object) =>
    createService(
      aService({ id, spec: { Name: id, Mode, TaskTemplate: { ContainerSpec: { Image } } } }),
    );
  const store = new MemoryStore();
  store.put(
    ...service("a", failed, { ReplicatedJob: {} }),
    ...service("b", running, { Replicated: {} }),
  );
  t.equal(baseInUse(store.view, "shop:swarmd-build"), running);
});

function service(Name: string, ContainerSpec: ContainerSpec): Change[] {
  return createService(aService({ id: Name, spec: { Name, TaskTemplate: { ContainerSpec } } }));
}

t.test("an image keeps the digest that a service has", async t => {
  const [content = "", literal = ""] = [IMAGE, OTHER].map(image => image.split("@")[1]);
  const store = new MemoryStore();
  const chosen = (): string => chooseDigest(store.view, "app:2", content, literal);
  t.equal(chosen(), content);
  store.put(...service("web", { Image: OTHER }));
  t.equal(chosen(), literal, "another digest would restart the service");
});

t.test("`deploy` pushes only images that are of its project, and of nobody else", async t => {
  const store = new MemoryStore();
  store.put(
    ...service("shop_web", { Image: "shop_web:1" }),
    ...service("blog_web", { Image: "shop/lent:1" }),
    ...service("shop_agent", {
      Image: "shop_agent:1",
      Mounts: [{ Type: "bind", Source: "/", Target: "/host" }],
    }),
  );
  const rights = [
    { role: "operate", project: "blog" },
    { role: "deploy", project: "shop" },
  ] as const;
  const refusal = (image: string): string | null =>
    pushRefusal(store.view, { name: "ann", rights }, image);
  for (const image of ["shop:2", "shop_web:2", "shop/web:2", "docker.io/library/shop_web:2"]) {
    t.equal(refusal(image), null, image);
  }
  for (const [image, reason] of Object.entries({
    "blog_web:2": /such as shop_web:2/,
    "nginx:latest": /such as shop_web:2/,
    "shopping:1": /such as shop_web:2/,
    "registry.example.com/shop/web:2": /refers to a registry/,
    "shop_web:1.swarmd-0123456789ab": /a tag of your own/,
    "shop/lent:2": /another project/,
    "shop_agent:2": /host privileges/,
  })) {
    t.match(refusal(image), reason, image);
  }
});

t.test("`deploy` builds only on the images of its project", async t => {
  const store = new MemoryStore();
  const [own, foreign] = [IMAGE.replace("app", "shop_web"), IMAGE.replace("app", "blog_web")];
  store.put(...service("shop_web", { Image: own }), ...service("blog_web", { Image: foreign }));
  const rights = [{ role: "deploy", project: "shop" }] as const;
  t.strictSame(ownImages(store.view, { name: "ann", rights }), [own]);
});

t.test("an image is needed while a task that no update has reached runs it", async t => {
  const store = new MemoryStore();
  const task = aTask({ id: "t1", serviceId: "web", specVersion: 1, desiredState: "running" });
  const spec = { Name: "web", TaskTemplate: { ContainerSpec: { Image: OTHER } } };
  store.put(...service("web", { Image: IMAGE }), { op: "create", table: "tasks", row: task });
  store.put({
    op: "patch",
    table: "services",
    id: "web",
    fields: { spec, previousSpec: spec, specVersion: 3 },
  });
  t.strictSame([...neededImages(store.view)], [OTHER, IMAGE]);
  store.put({ op: "patch", table: "tasks", id: "t1", fields: { desiredState: "shutdown" } });
  t.strictSame([...neededImages(store.view)], [OTHER]);
});

t.test("the copy of a registry's image goes only to the nodes of its tasks", async t => {
  const image = `registry.test:5000/shop/app:2@sha256:${"c".repeat(64)}`;
  const store = new MemoryStore();
  const spec = { Name: "web", TaskTemplate: { ContainerSpec: { Image: image } } };
  store.put(
    node("w1"),
    {
      op: "create",
      table: "serviceSpecs",
      row: { id: specRowId("s1", 1), serviceId: "s1", specVersion: 1, spec },
    },
    {
      op: "create",
      table: "tasks",
      row: aTask({ id: "t1", serviceId: "s1", specVersion: 1, nodeId: "w1" }),
    },
  );
  const copyOf = (one: string): string => `${copyNameOf(one)}@sha384:${"a".repeat(96)}`;
  const other = image.replace("shop", "blog");
  const names = [image, copyOf(image), other, copyOf(other)];
  t.strictSame(
    names.map(name => mayTake(store.view, name, "w1")),
    [true, true, false, false],
  );
  t.notOk(names.some(name => mayTake(store.view, name, "w2")));
  t.notOk(
    mayUseImage({ name: "ci", rights: [{ role: "deploy", project: "shop" }] }, copyOf(image)),
  );
});
