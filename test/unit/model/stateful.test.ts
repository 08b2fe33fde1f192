import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import type { Labels, Mount, NamedSpec, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { readNodeDescription } from "../../../src/model/node/node-report.ts";
import { withHostname } from "../../../src/model/service/edit-spec.ts";
import { sameTasks } from "../../../src/model/service/spec-equality.ts";
import { validateServiceSpec } from "../../../src/model/validation/service.ts";
import { volumesOn } from "../../../src/model/volumes/slot-volumes.ts";
import { VolumeDrivers } from "../../../src/worker/docker/volume-drivers.ts";
import { aNode } from "../../support/rows.ts";

const STATEFUL = { "swarmd.stateful": "true" };

function aVolume(Source: string, type = ""): Mount {
  const VolumeOptions = type === "" ? {} : { DriverConfig: { Options: { type } } };
  return { Type: "volume", Source, Target: "/data", VolumeOptions };
}

function db(fields: ServiceSpec = {}, Mounts: readonly Mount[] = []): NamedSpec {
  return {
    Name: "db",
    Labels: STATEFUL,
    TaskTemplate: { ContainerSpec: { Image: "i", Mounts } },
    Mode: { Replicated: { Replicas: 3 } },
    ...fields,
  };
}

function refused(spec: ServiceSpec): string {
  try {
    validateServiceSpec(spec);
    return "";
  } catch (error) {
    return error instanceof Error ? error.message : "";
  }
}

t.test("invalid stateful services are refused with a reason", t => {
  t.equal(refused(db({}, [aVolume("data-{{.Task.Slot}}")])), "");
  t.equal(refused(db({ UpdateConfig: { Parallelism: 1, Order: "stop-first" } })), "");
  const cases: readonly (readonly [ServiceSpec, RegExp])[] = [
    [{ Mode: { Global: {} } }, /must be replicated, and its mode is global/],
    [{ Mode: { ReplicatedJob: {} } }, /its mode is replicated-job/],
    [{ UpdateConfig: { Order: "start-first" } }, /start-first/],
    [{ RollbackConfig: { Order: "start-first" } }, /start-first/],
    [{ UpdateConfig: { Parallelism: 0 } }, /set parallelism to 1/],
    [{ Name: "d".repeat(62) }, /more than 63 characters: set --hostname/],
    [{ Labels: { "swarmd.start": "ordered" } }, /no effect without label swarmd.stateful=true/],
    [{ Labels: { "swarmd.stateful": "yes" } }, /must be one of true, false/],
  ];
  for (const [fields, why] of cases) t.match(refused(db(fields)), why);
  t.match(refused(db({}, [aVolume("data")])), /share volume data: name it data-{{.Task.Slot}}/);
  t.match(refused(db({}, [aVolume("data-{{.Task.ID}}")])), /would be another one for each task/);
  t.equal(
    refused(db({}, [aVolume("data", "nfs")])),
    "",
    "replicas may share a volume that all nodes reach",
  );
  t.equal(refused(db({ Mode: { Replicated: { Replicas: 1 } } }, [aVolume("data")])), "");
  t.end();
});

t.test("tasks of a stateful service are named after their slots", t => {
  const hostname = (fields: ServiceSpec): string | undefined =>
    withHostname(db(fields)).TaskTemplate?.ContainerSpec?.Hostname;
  t.equal(hostname({}), "db-{{.Task.Slot}}");
  const Labels: Labels = { ...STATEFUL, "com.docker.stack.namespace": "shop" };
  t.equal(hostname({ Name: "shop_db", Labels }), "db-{{.Task.Slot}}");
  t.equal(hostname({ TaskTemplate: { ContainerSpec: { Hostname: "own" } } }), "own");
  t.equal(hostname({ Labels: {} }), undefined);
  t.notOk(
    sameTasks(db(), db({ Labels: {} })),
    "tasks without the label are replaced, because their names change",
  );
  t.end();
});

t.test("volumes with global scope do not bind a slot to a node", async t => {
  const drivers = new VolumeDrivers();
  const volumes = [
    { Driver: "local", Scope: "local" },
    { Driver: "far:latest", Scope: "global" },
    { Driver: "far:latest", Scope: "global" },
  ];
  const answer = async () => ({ Volumes: volumes });
  const silence = async (): Promise<never> => {
    throw new SwarmError("deadline_exceeded", "a plugin hangs");
  };
  t.strictSame(
    await drivers.read({ Plugins: { Volume: ["local"] } }, silence),
    [],
    "without volume plugins the Engine is not asked",
  );
  const info = { Plugins: { Volume: ["local", "far:latest"] } };
  const globalVolumeDrivers = await drivers.read(info, answer);
  t.strictSame(globalVolumeDrivers, ["far:latest"]);
  t.strictSame(
    await drivers.read(info, silence),
    ["far:latest"],
    "if the Engine does not answer, its last answer counts",
  );
  const DriverConfig = { Name: "far", Options: {} };
  const mount = {
    Type: "volume",
    Source: "d{{.Task.Slot}}",
    VolumeOptions: { DriverConfig },
  } as const;
  const node = { ...aNode({ id: "n1" }), version: 1, createdAtMs: 0, updatedAtMs: 0 };
  const said = readNodeDescription({ ...node.description, globalVolumeDrivers });
  const service = { id: "db", spec: db({}, [mount, aVolume("data-{{.Task.Slot}}")]) };
  t.strictSame(
    volumesOn(service, 2, node),
    ["d2", "data-2"],
    "while the driver's scope is unknown, the volume counts as one of this node",
  );
  t.strictSame(volumesOn(service, 2, { ...node, description: said }), ["data-2"]);
});
