import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { GIB } from "../../../src/base/units.ts";
import { DiskSurvey } from "../../../src/daemon/node/disk-survey.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { newBackup } from "../../../src/features/backups/core/bucket-view.ts";
import { shadowCopyName } from "../../../src/features/backups/host/shadow-copies.ts";
import { spaceProblem } from "../../../src/features/status/core/problems/disk-space.ts";
import { replacedName } from "../../../src/features/volumes/replaced-name.ts";
import { readNodeDescription } from "../../../src/model/node/node-report.ts";
import { exactly } from "../../support/exactly.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

t.test("the problem of a full disk names what holds the space, and how to free it", async t => {
  const fake = new FakeEngine();
  await fake.start();
  t.teardown(() => fake.close());
  const volume = (Name: string, size: number, Labels = {}) => ({
    Name,
    Labels,
    UsageData: { Size: size * GIB },
  });
  fake.json("GET /system/df", {
    LayersSize: 6 * GIB,
    Images: [{ Size: 5 * GIB, SharedSize: GIB, Containers: 0 }],
    BuildCache: [{ Size: 5 * GIB, Shared: false }],
    Volumes: [
      volume("db", 21),
      volume(shadowCopyName("db"), 20, { "swarmd.still": "db" }),
      volume(replacedName("db", 0), 19),
      volume("dist.replaced", 10),
      volume("small", 0.5),
    ],
  });
  const [clock, done, store] = [
    new VirtualClock(),
    Promise.withResolvers<void>(),
    new MemoryStore(),
  ];
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock });
  const files = { totalBytes: async () => GIB };
  const survey = new DiskSurvey({
    engine,
    files,
    clock,
    logger: silentLogger,
    onChange: done.resolve,
  });
  const disk = { totalBytes: 100 * GIB, freeBytes: 10 * GIB, totalInodes: 0, freeInodes: 0 };
  survey.holdersOf(disk);
  await done.promise;
  const description = readNodeDescription({
    hostname: "w1",
    disk,
    diskHolders: survey.holdersOf(disk),
  });
  store.put({ op: "create", table: "nodes", row: aNode({ id: "w1", description }) });
  const detail = () =>
    store.view
      .table("nodes")
      .unordered()
      .flatMap(node => spaceProblem(store.view, node))[0]?.detail;
  t.match(
    detail()?.split("; "),
    exactly([
      /^90% used/,
      /^21 GiB in volume db$/,
      /^20 GiB in a local copy for backups .* ssh w1 docker volume rm swarmd-still-/,
      /^19 GiB in data that was set aside .* swarmd volume rm w1\/db.before-19700101-000000/,
      /^10 GiB .* ssh w1 docker volume rm dist.replaced/,
      /^7.5 GiB in logs and other files/,
      /^5.* docker builder prune/,
      /^4.* docker image prune/,
      /^3.* images in use/,
    ]),
  );
  const row = { ...newBackup("db", 0), unsent: { nodeId: "w1", atMs: 1 } };
  store.put({ op: "create", table: "backups", row });
  t.match(detail(), /20 GiB in a local copy for backups \(keep it/);
  t.notMatch(detail(), /volume rm swarmd-still-/);
  t.strictSame(survey.holdersOf({ ...disk, freeBytes: 20 * GIB }), []);
});
