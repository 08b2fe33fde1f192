import { existsSync, writeFileSync } from "node:fs";
import t, { type Test } from "tap";
import type { NamedSpec } from "../../../src/model/api/service-spec.ts";
import { changeLine } from "../../../src/model/service/change-words.ts";
import { withMounts } from "../../../src/model/service/edit-spec.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { sameService } from "../../../src/model/service/spec-equality.ts";
import { normalizeServiceSpec } from "../../../src/model/validation/service.ts";
import { withSharedFiles } from "../../../src/model/volumes/shared-files.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";
import { writeProject } from "../../support/project-files.ts";
import { ProjectHost } from "../../support/project-host.ts";

/** `web` is deployed alone, and then a command names only `worker`. */

const FILES = { "src/a": "1", "src/lib/b": "1" };

function checkout(t: Test, services: Record<string, object>): string {
  const all = Object.entries(services).map(([name, more]) => [name, { image: "i", ...more }]);
  const file = JSON.stringify({ name: "shop", services: Object.fromEntries(all) });
  return writeProject(t, { "compose.yaml": file, ...FILES });
}

async function withWeb(t: Test, web: object, engine = "20.10.24") {
  const host = new ProjectHost(writeProject(t, { "volumes/": "" }), engine);
  await host.start();
  t.teardown(() => host.close());
  const [before = { Name: "" }] = (await host.specsOf(checkout(t, { web }))).map(
    normalizeServiceSpec,
  );
  host.deployed = [before];
  await host.startTask(before);
  const upWorker = async (directory: string, present: NamedSpec = before) => {
    const changed = (await host.specsOf(directory, { services: ["worker"] })).map(
      normalizeServiceSpec,
    );
    const [after = present] = withSharedFiles([present], changed, host.remounts);
    host.deployed = [after, ...changed];
    return { after, worker: changed[0] ?? {} };
  };
  return { host, before, upWorker };
}

const CASES = [
  ["28.0.0", "./src:/src:ro", "./src:/w", "/src/new"],
  ["28.0.0", "./src:/src:ro", "./src/lib:/w", "/src/lib/new"],
  ["28.0.0", "./src:/src:ro", "./src/missing:/w", "/src/missing/new"],
  ["28.0.0", "./src:/src", "./src/lib:/w", "/src/lib/new"],
  ["20.10.24", "./src:/src", "./src/lib:/w", "/src/lib/new"],
  ["20.10.24", "./src:/src", "./src/missing:/w", "/src/missing/new"],
] as const;

for (const [engine, own, written, file] of CASES) {
  t.test(`with Engine ${engine}, ${own} shows the writes to ${written}`, async t => {
    const web = { volumes: [own], user: "1000" };
    const { host, upWorker } = await withWeb(t, web, engine);
    const directory = checkout(t, { web, worker: { volumes: [written], user: "2000" } });
    const { after, worker } = await upWorker(directory);
    const [reader, writer] = [await host.startTask(after), await host.startTask(worker)];
    writeFileSync(host.placeOf(writer, "/w/new"), "written");
    const seen = Object.fromEntries(host.seenBy(reader));
    t.strictSame(seen, { "/src/a": "1", "/src/lib/b": "1", [file]: "written" });
    const [next = {}] = await host.specsOf(directory, { services: ["web"] });
    t.ok(sameService(after, normalizeServiceSpec(next)), "its own deployment changes nothing");
    t.strictSame(host.remounts, []);
  });
}

const READER = { volumes: ["./src:/src:ro"] };
const WRITER = { volumes: ["./src:/w"] };

t.test("a service that is left out gets none of its other changes", async t => {
  const { before, upWorker } = await withWeb(t, READER);
  const web = { image: "j", environment: { A: "1" }, volumes: ["./src:/elsewhere"] };
  const { after } = await upWorker(checkout(t, { web, worker: WRITER }));
  t.match(changeLine("shop", before, after), /^web: (?!.*(image|variable)).*volumes/);
  const mounts = readService(after).mounts.map(({ Type, Target, ReadOnly }) => [
    Type,
    Target,
    ReadOnly,
  ]);
  t.strictSame(mounts, [["volume", "/src", true]]);
});

t.test("a service of a profile that is not active gets the volume and its mount point", async t => {
  const { host, upWorker } = await withWeb(t, READER);
  const worker = { volumes: ["./src/missing:/w"] };
  const directory = checkout(t, { web: { ...READER, profiles: ["debug"] }, worker });
  const { after } = await upWorker(directory);
  const container = await host.startTask(after);
  t.strictSame(
    container.mounts.map(({ Target }) => Target),
    ["/src", "/src/missing"],
  );
  t.ok(existsSync(`${host.pathOnHost(container, "/src")}/missing`));
  const [next = {}] = await host.specsOf(directory, { services: ["web"] });
  t.ok(sameService(after, normalizeServiceSpec(next)));
});

t.test("a mount that another release has replaced meanwhile stays", async t => {
  const { before, upWorker } = await withWeb(t, READER);
  const present = withMounts(before, [{ Type: "tmpfs", Target: "/src" }]);
  t.equal((await upWorker(checkout(t, { web: READER, worker: WRITER }), present)).after, present);
});

t.test("a writer that is neither deployed nor named restarts no service", async t => {
  const { before, upWorker } = await withWeb(t, READER);
  const directory = checkout(t, { web: READER, worker: READER, tool: WRITER });
  t.equal((await upWorker(directory)).after, before);
});

t.test("the leader makes a release of remounts alone, as before a run", async t => {
  const { host, before, upWorker } = await withWeb(t, READER);
  await upWorker(checkout(t, { web: READER, worker: WRITER }));
  const cluster = new ProjectCluster();
  await cluster.up(
    {},
    { Services: [before], Networks: [{ Name: "shop_default", Driver: "overlay" }] },
  );
  const outcome = await cluster.pass(40).up({}, { Services: [], Remounts: host.remounts });
  t.equal(outcome.release, 2);
  t.match(outcome.changes.join(), /^web: .*volumes/);
});
