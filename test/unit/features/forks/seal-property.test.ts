import assert from "node:assert/strict";
import * as fc from "fast-check";
import t from "tap";
import type { Mount, NamedSpec } from "../../../../src/model/api/service-spec.ts";
import { sealRequest } from "../../../../src/model/forks/seal.ts";
import { withMounts, withNetworks } from "../../../../src/model/service/edit-spec.ts";
import { hostPathOf } from "../../../../src/model/service/host-paths.ts";
import { readService } from "../../../../src/model/service/read-service.ts";
import { isInside } from "../../../../src/model/text/clean-path.ts";
import { projectSpec } from "../../../support/project-cluster.ts";
import { assertProperty, type ValueOf } from "../../../support/properties.ts";
import { SealedCluster } from "../../../support/sealed-cluster.ts";

const FORK = "shop-test";
const COPIED = "/srv/shop/files";

const path = fc.constantFrom(
  ...["/srv", "/srv/shop", COPIED, `${COPIED}/`, `${COPIED}/a`, "/srv/other/../shop/files"],
  ...["/opt/app", "/opt/app/app.conf", "/etc/localtime", "/run/docker.sock"],
);
const driverOptions = fc.oneof(
  fc.constantFrom<Record<string, string>>(
    {},
    { type: "tmpfs", device: "tmpfs" },
    { type: "nfs", device: ":/export" },
    { type: "ext4", device: "/dev/sdb" },
    { type: "tmpfs", o: "move", device: COPIED },
  ),
  path.map(device => ({ type: "none", o: "bind", device })),
);
const storage: fc.Arbitrary<Mount> = fc.oneof(
  path.map((Source): Mount => ({ Type: "bind", Source })),
  fc
    .tuple(
      fc.constantFrom("shop_data", "pgdata", `${FORK}_data`, "{{.Service.Name}}-a"),
      driverOptions,
    )
    .map(
      ([Source, Options]): Mount => ({
        Type: "volume",
        Source,
        VolumeOptions: { DriverConfig: { Options } },
      }),
    ),
);
const service = fc.record({
  mounts: fc.array(fc.tuple(storage, fc.boolean()), { maxLength: 3 }),
  networks: fc.oneof(
    { weight: 5, arbitrary: fc.subarray(["shop_default", "proxy"]) },
    { weight: 1, arbitrary: fc.constantFrom<string[]>(["host"], ["none"], ["bridge"]) },
  ),
  labels: fc.subarray([
    ["swarmd.host", "shop.example.com"],
    ["swarmd.data", "disposable"],
    ["swarmd.backup", "@daily"],
    ["swarmd.fork", "other"],
    ["swarmd.after", "missing"],
    ["swarmd.near", "shop_db"],
  ] as const),
  port: fc.constantFrom(0, 8080),
});
/** A request of which all is left out is refused. */
const PLAIN: ValueOf<typeof service> = { mounts: [], networks: [], labels: [], port: 0 };

t.test(
  "no request shares storage or a network with production, and sealing twice changes nothing",
  async t => {
    let deployments = 0;
    const hosts = fc.constantFrom("", "test.example.com");
    const property = fc.asyncProperty(
      fc.array(service, { maxLength: 3 }),
      hosts,
      async (forms, host) => {
        const cluster = new SealedCluster({
          host,
          volumes: [{ from: `shop:${COPIED}`, bytes: 1, source: { nodeId: "n1" } }],
        });
        await cluster.turnEdgeOn();
        for (const Name of ["shop_default", "proxy"])
          await cluster.call("network.create", {
            id: cluster.newId(),
            spec: { Name, Driver: "overlay" },
          });
        const Services = [PLAIN, ...forms].map((form, i): NamedSpec => {
          const labels = Object.fromEntries(
            form.labels.map(([key, value]) => [
              key,
              key === "swarmd.host" ? `${value}/${i}` : value,
            ]),
          );
          const spec = { ...projectSpec("", { labels, port: form.port }), Name: `shop_s${i}` };
          const mounts = form.mounts.map(([mount, ReadOnly], j) => ({
            ...mount,
            ReadOnly,
            Target: `/m${j}`,
          }));
          return withNetworks(
            withMounts(spec, mounts),
            form.networks.map(Target => ({ Target })),
          );
        });
        await cluster.deploy(FORK, { Services });
        const stored = cluster.specsOf(FORK);
        deployments += stored.length - 1;
        for (const { mounts, networks, ports } of stored.map(spec => readService(spec))) {
          assert.deepEqual(ports, []);
          for (const { Target } of networks) assert.match(Target, /^shop-test_|^none$/);
          for (const mount of mounts) {
            const source = hostPathOf(mount);
            if (source !== null) assert.ok(mount.ReadOnly && !isInside(COPIED, source));
            else assert.match(mount.Source ?? "", /^shop-test_|^\{\{\.Service\.Name/);
            assert.equal(
              mount.VolumeOptions?.DriverConfig?.Options?.["device"] ?? "tmpfs",
              "tmpfs",
            );
          }
        }
        const fork = cluster.store.view.table("forks").get(FORK);
        assert.ok(fork);
        const alone = { deployed: [], production: Services };
        const once = sealRequest({ Services }, fork, alone).request;
        assert.deepEqual(sealRequest(once, fork, alone).request, once);
        assert.deepEqual((await cluster.deploy(FORK, { Services }, true)).changes, []);
      },
    );
    await assertProperty(property, { numRuns: 150 });
    t.ok(deployments > 50, "most services are not left out");
  },
);
