import t from "tap";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { withImage, withMounts } from "../../../src/model/service/edit-spec.ts";
import { withKeptImageVolumes } from "../../../src/model/service/image-volumes.ts";

/** What a rollback keeps of the volumes that 0.6 had left to the Engine. */

const DATA = { Type: "volume", Source: "shop_db-data", Target: "/data" } as const;
const CACHE = { Type: "volume", Source: "shop_cache", Target: "/cache" } as const;
const EARLIER: ServiceSpec = {
  Labels: { "swarmd.compose": "true" },
  TaskTemplate: { ContainerSpec: { Image: "db:1" } },
  UpdateConfig: { Order: "start-first" },
  RollbackConfig: { Order: "start-first" },
};
const PRESENT: ServiceSpec = {
  Labels: { "swarmd.compose": "true", "swarmd.compose.volumes": "/data", "swarmd.data": "keep" },
  TaskTemplate: { ContainerSpec: { Image: "db:2", Mounts: [DATA, CACHE] } },
  UpdateConfig: { Order: "stop-first" },
  RollbackConfig: { Order: "stop-first" },
};

t.test("the earlier image gets its data, and no other new mount", async t => {
  const restored = withKeptImageVolumes(EARLIER, PRESENT);
  t.strictSame(restored, withMounts(withImage(PRESENT, "db:1"), [DATA]));
  t.strictSame(withKeptImageVolumes(EARLIER, restored), restored, "also in the next rollback");
});

t.test("other specs return as they were", async t => {
  const withOwnVolume = withMounts(EARLIER, [{ ...DATA, Source: "shop_old" }]);
  const withReadImage = withImage(EARLIER, `db:1@sha256:${"a".repeat(64)}`);
  for (const spec of [withOwnVolume, withReadImage, { ...EARLIER, Labels: {} }])
    t.equal(withKeptImageVolumes(spec, PRESENT), spec);
});
