import { join } from "node:path";
import { Readable } from "node:stream";
import t, { type Test } from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { PushedTags } from "../../../src/images/pushed-tags.ts";
import { ImageStore } from "../../../src/images/store.ts";
import { realClock } from "../../../src/system/real.ts";
import { FakeEngine } from "../../support/fake-engine.ts";

const [TAG, OWN, ID] = ["app:2", "app:2.swarmd-aaaaaaaaaaaa", "sha256:1"];
const FOUND = { Id: ID, Architecture: "amd64", Os: "linux", Size: 1, RootFS: {}, Config: {} };
const { signal } = new AbortController();

/** A manager whose Engine has the tags of `tags`. Each step starts the daemon again. */
async function manager(t: Test) {
  const [engine, tags, inUse] = [new FakeEngine(), new Map<string, string>(), new Set<string>()];
  const imageOf = (Id: string) => {
    return { ...FOUND, Id, RepoTags: [...tags.keys()].filter(tag => tags.get(tag) === Id) };
  };
  engine.json("GET /info", { DockerRootDir: "/elsewhere" });
  engine.on("GET /images/json", (_request, response) => {
    response.end(JSON.stringify([...new Set(tags.values())].map(imageOf)));
  });
  engine.on("POST /images/load", (_request, response) => {
    tags.set(TAG, ID);
    response.end(JSON.stringify({ stream: `Loaded image: ${TAG}\n` }));
  });
  engine.all = ({ method, url = "" }, response) => {
    const name = /images\/([^/?]+)/.exec(url)?.[1] ?? "";
    const id = tags.get(name);
    if (id === undefined) return void response.writeHead(404).end("{}");
    if (method === "GET") return void response.end(JSON.stringify(imageOf(id)));
    if (inUse.has(id) && imageOf(id).RepoTags.length === 1)
      return void response.writeHead(409).end("{}");
    tags.delete(name);
    response.end("[]");
  };
  await engine.start();
  t.teardown(() => engine.close());
  const file = join(t.testdir(), "pushed.json");
  const deps = { clock: realClock, logger: silentLogger };
  const client = new DockerEngine({ socketPath: engine.socketPath }, deps);
  const store = (): ImageStore => new ImageStore(client, deps, new PushedTags(file, silentLogger));
  return {
    engine,
    tags,
    inUse,
    push: () => store().loadPushed(Readable.from([]), signal),
    use: () => store().markUsed(`docker.io/library/${TAG}@sha384:${"a".repeat(96)}`, FOUND),
    /** Returns the tags that stay. */
    sweep: async (): Promise<string[]> => {
      tags.set(OWN, ID);
      await store().release(OWN, signal);
      return [...tags.keys()];
    },
  };
}

t.test("a pushed tag goes when services are done with its image", async t => {
  const { push, use, sweep, inUse } = await manager(t);
  await push();
  t.strictSame(
    await sweep(),
    [TAG],
    "a plan may have offered it, and its release is still to come",
  );
  await use();
  await push();
  t.strictSame(await sweep(), [TAG], "also after a second push");
  await use();
  inUse.add(ID);
  t.strictSame(await sweep(), [OWN], "the next sweep finds an image that a container has kept");
  inUse.clear();
  t.strictSame(await sweep(), []);
});

t.test("a tag that the manager had before the push stays", async t => {
  const { push, use, sweep, tags } = await manager(t);
  tags.set(TAG, ID);
  await push();
  await use();
  t.strictSame(await sweep(), [TAG]);
});

t.test("a tag that has moved to another image stays", async t => {
  const { push, use, sweep, tags } = await manager(t);
  await push();
  await use();
  tags.set(TAG, "sha256:2");
  t.strictSame(await sweep(), [TAG]);
  tags.set(TAG, ID);
  t.strictSame(await sweep(), [TAG], "also if a build brings the same image again");
});

t.test("a pushed image goes when the next push takes its only name", async t => {
  const { push, engine, tags } = await manager(t);
  await push();
  engine.on("POST /images/load", (_request, response) => {
    tags.set(TAG, "sha256:2");
    engine.json(`GET /images/${ID}/json`, FOUND);
    response.end(JSON.stringify({ stream: `Loaded image: ${TAG}\n` }));
  });
  await push();
  t.equal(engine.requests.at(-1), `DELETE /images/${ID}`);
});
