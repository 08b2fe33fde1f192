import t from "tap";
import { problemsOf } from "../../../../src/features/status/core/problems/problems.ts";
import { unmountedDirectory } from "../../../../src/model/service/database-servers.ts";
import { DataCluster, dataSpec } from "../../../support/data-cluster.ts";
import { exactly } from "../../../support/exactly.ts";
import { ProjectCluster, type ServiceForm } from "../../../support/project-cluster.ts";

t.test("the plan names a volume that is no longer mounted", async t => {
  const shop = new ProjectCluster();
  const db = { image: "redis:7", volume: "shop_db" };
  await shop.up({ db });
  const warnings = async (form: ServiceForm) =>
    (await shop.pass(20).up({ db: form }, { isPlan: true })).warnings?.join("\n");
  t.notMatch(await warnings({ ...db, image: "redis:8" }), /no longer mounted/);
  t.match(await warnings({ image: "redis:7" }), /shop_db keeps its data, but is no longer mounted/);
});

t.test("a data directory beside the volume is found", async t => {
  const Mounts = [{ Type: "volume", Source: "db", Target: "/var/lib/postgresql/data" } as const];
  const found = (...Env: string[]) =>
    unmountedDirectory({ TaskTemplate: { ContainerSpec: { Image: "postgres:16", Env, Mounts } } });
  t.strictSame(
    [found(), found("PGDATA=/var/lib/postgresql/data/16"), found("PGDATA=/var/lib/postgresql/16")],
    [undefined, undefined, "/var/lib/postgresql/16"],
  );
});

t.test("status names a database whose kept volume is beside its directory", async t => {
  const problems = (directory: string) => {
    const [sim, spec] = [new DataCluster(), dataSpec("db", { data: "keep", image: "postgres:16" })];
    const ContainerSpec = { ...spec.TaskTemplate?.ContainerSpec, Env: [`PGDATA=${directory}`] };
    sim.addService("db", { ...spec, TaskTemplate: { ContainerSpec } });
    const facts = {
      managers: [],
      sites: [],
      backups: [],
      certificates: [],
      nowMs: sim.clock.nowMs(),
    };
    return problemsOf(sim.store.view, facts).filter(({ kind }) => kind === "data");
  };
  t.strictSame(problems("/data/16"), []);
  t.match(problems("/other"), exactly([{ level: "urgent", text: "db loses its database" }]));
});
