import assert from "node:assert/strict";
import * as fc from "fast-check";
import t from "tap";
import { withConstraint } from "../../../../src/model/service/edit-spec.ts";
import { tiedHost } from "../../../../src/model/service/host-tie.ts";
import { isRollbackTarget, releasesOf } from "../../../../src/model/state/releases.ts";
import { ProjectCluster, projectSpec } from "../../../support/project-cluster.ts";
import { assertProperty } from "../../../support/properties.ts";

function project() {
  const cluster = new ProjectCluster();
  const hosts = cluster.store.view
    .table("nodes")
    .unordered()
    .map(({ id }) => id);
  const service = () => cluster.store.view.serviceByName("shop_db") ?? assert.fail("no service");
  const up = async (image: string, host?: string) => {
    const spec = projectSpec("db", { image, bind: "/srv/db" });
    const Services = [host ? withConstraint(spec, `node.hostname==${host}`) : spec];
    const outcome = await cluster.up(
      {},
      { Services, OnOneHost: ["shop_db"], HostPaths: ["/srv/db"] },
    );
    cluster.pass(60);
    return outcome;
  };
  return { cluster, hosts, service, up };
}

t.test("only a deployment that works moves a service with a path of its host", async t => {
  const step = fc.tuple(fc.constantFrom("up", "bad", "rollback", "service rollback"), fc.nat(3));
  const property = fc.property(fc.array(step, { minLength: 3, maxLength: 6 }), async steps => {
    const { cluster, hosts, service, up } = project();
    await up("db:first", hosts[0]);
    let { host } = await up("db:second", hosts[1]);
    for (const [i, [is, at]] of steps.entries()) {
      const { id: ref, version, spec } = service();
      const rest = {
        fallbackName: "",
        registryAuth: "",
        registryAuthFrom: "",
        rollback: "previous",
      };
      // The history forgets old releases. 0 asks for the previous one.
      const kept = releasesOf(cluster.store.view, "shop").filter(isRollbackTarget);
      const targets = [0, ...kept.map(({ number }) => number)];
      if (is === "up") ({ host } = await up(`db:${i}`, hosts[at]));
      else if (is === "bad") await up(`db${i}:bad`, hosts[at]);
      else if (is === "rollback") await cluster.rollBack(targets[at % targets.length]);
      else
        await cluster
          .call("service.update", { ref, version, spec, ...rest })
          .catch((error: Error) => assert.match(error.message, /its last rollback has replaced/));
      cluster.pass();
      assert.equal(tiedHost(service().spec), host);
    }
  });
  await t.resolves(assertProperty(property, { numRuns: 25 }));
});

t.test("a service waits for its removed host until the file names another one", async t => {
  const { cluster, hosts, service, up } = project();
  const [first = "", second] = hosts;
  t.notMatch((await up("db:1", first)).warnings.join(), "/srv/db");
  cluster.store.put({ op: "delete", table: "nodes", id: first });
  t.equal((await up("db:1")).host, first);
  t.match((await up("db:bad", second)).warnings.join(), `/srv/db starts EMPTY on ${second}`);
  t.strictSame([tiedHost(service().spec), cluster.runs()], [second, ["db db:1"]]);
  t.match((await cluster.rollBack(1)).warnings?.join(), `shop_db stays on ${second}`);
});
