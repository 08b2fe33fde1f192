import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import t from "tap";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { containerConfig } from "../../../src/worker/core/container-config.ts";
import { exactly } from "../../support/exactly.ts";
import { assertProperty } from "../../support/properties.ts";
import { SPECS } from "../../support/random-specs.ts";
import { readingOf } from "../../support/service-reading.ts";
import { aTask } from "../../support/tasks.ts";

const NODE = { nodeId: "n", clusterId: "k", hostname: "h", os: "linux", architecture: "x86_64" };

type Reading = ReturnType<typeof readingOf>;

const GOLDEN = new URL("../../golden/api/service-readings.txt", import.meta.url);
const LINES: readonly (readonly [ServiceSpec, Reading])[] = readFileSync(GOLDEN, "utf8")
  .split("\n")
  .filter(line => line.startsWith("["))
  .map(line => JSON.parse(line));

/** JSON has no infinite numbers. */
function asJson(value: unknown): unknown {
  const text = JSON.stringify(value, (_key, one: unknown) =>
    one === Number.POSITIVE_INFINITY ? "Infinity" : one,
  );
  return JSON.parse(text);
}

t.test("specs mean what they meant to earlier releases", async t => {
  t.ok(LINES.length > 60);
  const usual = LINES[0]?.[1];
  for (const [spec, told] of LINES) {
    const { container: _asSent, ...reading } = readingOf(spec);
    t.strictSame(asJson(reading), { ...usual, ...told }, JSON.stringify(spec));
  }
});

t.test("no setting is missing, whatever the client left out", async t => {
  const names = Object.keys(readService({}));
  await assertProperty(
    fc.property(SPECS, spec => {
      const entries = Object.entries(readService(spec));
      t.strictSame(
        entries.map(([name]) => name),
        names,
      );
      t.strictSame(
        entries.filter(([, value]) => value === undefined),
        [],
      );
    }),
  );
});

t.test("an empty list of networks leaves those of the older field", async t => {
  const spec: ServiceSpec = { TaskTemplate: { Networks: [] }, Networks: [{ Target: "host" }] };
  t.match(readService(spec).networks, exactly([{ Target: "host" }]));
  const work = { assigned: aTask({ spec }), node: NODE, files: [], registryAuth: "" };
  t.match(
    containerConfig(work, []).HostConfig,
    { NetworkMode: "host" },
    "the node uses the same network",
  );
});
