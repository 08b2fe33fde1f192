import { writeFileSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { packFiles } from "../../../cli/compose/files-image.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { nodeImages } from "../../../src/images/node-images.ts";
import { ImageRemover } from "../../../src/images/remover.ts";
import { RESERVED_MS } from "../../../src/images/reservations.ts";
import type { QuestionFields } from "../../../src/model/node/questions.ts";
import { nameOnNode } from "../../../src/model/service/options/cluster-image.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const { signal } = new AbortController();
const DIGEST = `sha256:${"a".repeat(64)}`;
const sent = (digit: number): string => `app:1.swarmd-${String(digit).repeat(12)}`;

/** Each removal of an image frees one percent. */
async function rig(t: Test, usedPercent: number) {
  const [fake, dir] = [new FakeEngine(), t.testdir()];
  await fake.start();
  t.teardown(() => fake.close());
  fake.json("GET /containers/json", []);
  fake.json("GET /images/json", []);
  fake.json("GET /info", { DockerRootDir: dir });
  const clock = new VirtualClock();
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock });
  const removed = new Set<string>();
  const deps = { engine, clock, logger: silentLogger };
  const images = nodeImages(dir, {
    ...deps,
    managers: () => [],
    dial: () => Promise.reject(new Error("there are no managers")),
    report: () => undefined,
    readDisk: async () => {
      const freeBytes = 100 - usedPercent + removed.size;
      return { totalBytes: 100, freeBytes, totalInodes: 0, freeInodes: 0 };
    },
  });
  const { answers } = new ImageRemover({
    ...deps,
    ...images,
    removalOf: ({ Id }) => (Id === "of-task" ? async () => void removed.add(Id) : null),
    onRemoved: async () => undefined,
  });
  const add = (Id: string, RepoTags: string[], RepoDigests: string[] = [], Size = 1): void => {
    for (const name of [Id, ...RepoTags, ...RepoDigests]) {
      fake.json(`GET /images/${name}/json`, { Id, RepoTags, RepoDigests, Size });
      fake.on(`DELETE /images/${name}`, (_request, response) => {
        removed.add(Id);
        response.end("[]");
      });
    }
  };
  const order = async (fields: Partial<QuestionFields<"remove-images">>): Promise<string[]> => {
    await answers["remove-images"](
      { kind: "remove-images", unneeded: [], old: [], ...fields },
      signal,
    );
    return [...removed];
  };
  return { ...images, dir, fake, clock, add, order };
}

t.test("images go in the order of their ranks, and no more than the disk needs", async t => {
  const { add, order } = await rig(t, 82);
  for (const n of [1, 2, 3, 4]) add(`id${n}`, [sent(n)]);
  add("tiny", [sent(5)], [], 0);
  t.strictSame(await order({ spare: [sent(1)], old: [5, 3, 2].map(sent), unneeded: [sent(4)] }), [
    "id4",
    "id3",
  ]);
});

t.test(
  "an image stays if a user has named or pulled it, or a service has it by another name",
  async t => {
    const { add, order, pulled } = await rig(t, 99);
    add("tagged", [sent(1), "mine:1"]);
    add("needed", [sent(2), sent(3)]);
    add("unknown", ["own:1"]);
    add("a", ["a:1"], [`a@${DIGEST}`]);
    add("b", [], [`b@${DIGEST}`, `mine@${DIGEST}`]);
    add("c", [], [`c@${DIGEST}`]);
    for (const id of ["a", "b", "c"]) await pulled.record(`${id}:1@${DIGEST}`, id, true);
    t.strictSame(
      await order({ unneeded: [sent(1), sent(2), "own:1", ...(await pulled.names())] }),
      ["c"],
    );
  },
);

t.test("only the container of an ended task goes with an old image", async t => {
  const { add, order, fake } = await rig(t, 99);
  for (const n of [1, 2]) add(`id${n}`, [sent(n)]);
  fake.json("GET /containers/json", [
    { Id: "of-user", ImageID: "id1", Labels: {} },
    { Id: "of-task", ImageID: "id2", Labels: {} },
  ]);
  t.strictSame(await order({ spare: [1, 2].map(sent) }), []);
  t.strictSame(await order({ old: [1, 2].map(sent) }), ["of-task", "id2"]);
});

t.test(
  "what a deployment has pulled stays for some minutes, and can then be given back",
  async t => {
    const { add, order, fake, puller, clock } = await rig(t, 90);
    const image = `app@${DIGEST}`;
    fake.on("POST /images/create", (_request, response) => {
      add("new", [], [image]);
      response.end();
    });
    await puller.volumesOf(image, [], "", signal);
    t.strictSame(await order({ unneeded: [image] }), []);
    clock.advance(RESERVED_MS + 1);
    t.strictSame(await order({ unneeded: [image] }), ["new"]);
  },
);

t.test("the files of an old release go, although the Engine does not have them", async t => {
  const { dir, store, order } = await rig(t, 99);
  const path = join(dir, "conf");
  writeFileSync(path, "text");
  const source = { name: "shop_files:swarmd-files", path, shown: "./conf", covered: [] };
  const { image, archive } = await packFiles(source, dir, "amd64");
  await store.load(image, await archive(), signal);
  await order({ old: [sent(1)] });
  t.equal(await store.has(image, signal), true);
  await order({ old: [nameOnNode(image)] });
  t.equal(await store.has(image, signal), false);
});
