import * as fc from "fast-check";
import t from "tap";
import { NS_PER_S } from "../../../src/base/units.ts";
import { CONTAINER_SPEC, TASK_SPEC } from "../../../src/model/api/api-shapes.ts";
import type { RestartPolicy, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { sameSpec, sameTasks } from "../../../src/model/service/spec-equality.ts";
import { assertProperty } from "../../support/properties.ts";

t.test("fields that a client adds on the way are not a change", async t => {
  const created = { ContainerSpec: { Image: "a:1" } };
  const returned = {
    ContainerSpec: { Image: "a:1", Isolation: "default", Mounts: [], Env: null, TTY: false },
    Resources: { Limits: {}, Reservations: {} },
    ForceUpdate: 0,
    Runtime: "container",
  };
  t.ok(sameSpec(TASK_SPEC, created, returned));
  t.ok(sameSpec(TASK_SPEC, returned, created));
});

t.test("a change by the user is one", async t => {
  const base = { ContainerSpec: { Image: "a:1", Env: ["A=1"] } };
  t.notOk(sameSpec(TASK_SPEC, base, { ContainerSpec: { Image: "a:2", Env: ["A=1"] } }));
  t.notOk(sameSpec(TASK_SPEC, base, { ContainerSpec: { Image: "a:1", Env: ["A=2"] } }));
  t.notOk(sameSpec(TASK_SPEC, base, { ContainerSpec: { Image: "a:1" } }));
  t.notOk(sameSpec(TASK_SPEC, base, { ...base, ForceUpdate: 1 }));
  t.notOk(
    sameSpec(CONTAINER_SPEC, { Init: false }, {}),
    "not asking for an init is not the Engine's default",
  );
  t.notOk(
    sameSpec(TASK_SPEC, { RestartPolicy: { Delay: 0 } }, {}),
    "no delay is not the default delay",
  );
  t.notOk(
    sameSpec(CONTAINER_SPEC, { Args: ["a", ""] }, { Args: ["a"] }),
    "an empty argument is an argument",
  );
});

t.test("the comparison is symmetric and reflexive", async t => {
  await assertProperty(
    fc.property(fc.jsonValue(), fc.jsonValue(), (a, b) => {
      t.ok(sameSpec(TASK_SPEC, a, structuredClone(a)));
      return sameSpec(TASK_SPEC, a, b) === sameSpec(TASK_SPEC, b, a);
    }),
    { numRuns: 300 },
  );
});

t.test("new placement rules and image credentials do not replace tasks", async t => {
  const spec = (image: string, auth: string, constraint: string): ServiceSpec => ({
    TaskTemplate: {
      ContainerSpec: { Image: image, PullOptions: { RegistryAuth: auth } },
      Placement: { Constraints: [constraint] },
    },
  });
  const base = spec("a:1", "old", "node.role==worker");
  t.ok(sameTasks(base, spec("a:1", "new", "node.role==manager")));
  t.notOk(sameTasks(base, spec("a:2", "old", "node.role==worker")));
  t.notOk(sameTasks(base, { ...spec("a:1", "old", "x"), EndpointSpec: { Mode: "dnsrr" } }));
});

t.test("another order of the mounts does not replace tasks", async t => {
  const spec = (...targets: string[]): ServiceSpec => {
    const Mounts = targets.map(Target => ({ Type: "tmpfs" as const, Target }));
    return { TaskTemplate: { ContainerSpec: { Image: "a:1", Mounts } } };
  };
  t.ok(sameTasks(spec("/b", "/a", "/c"), spec("/a", "/b", "/c")));
  t.notOk(sameTasks(spec("/b", "/a"), spec("/b", "/c")));
});

t.test("the defaults of the restart policy do not replace tasks", async t => {
  const spec = (RestartPolicy: RestartPolicy): ServiceSpec => ({ TaskTemplate: { RestartPolicy } });
  const shown = { Condition: "any", Delay: 5 * NS_PER_S, MaxAttempts: 0 } as const;
  t.ok(sameTasks({}, spec(shown)));
  t.ok(sameTasks(spec({ Delay: 1 }), spec({ ...shown, Delay: 1 })));
  t.notOk(sameTasks(spec({ Delay: 0 }), spec(shown)));
  t.notOk(sameTasks(spec({}), spec({ ...shown, Condition: "none" })));
});
