import * as fc from "fast-check";
import t from "tap";
import { isSwarmError } from "../../../src/base/errors.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { sameService } from "../../../src/model/service/spec-equality.ts";
import { serviceSpecDto } from "../../../src/model/service/spec-json.ts";
import { normalizeServiceSpec } from "../../../src/model/validation/service.ts";
import { SPECS } from "../../support/random-specs.ts";

const ContainerSpec = { Image: "app:1" };

/** A spec for each field, because one invalid field would hide all others. */
function partsOf({ TaskTemplate = {}, ...outside }: ServiceSpec): readonly object[] {
  const fields = (value: object): readonly object[] =>
    Object.entries(value).map(([key, field]) => ({ [key]: field }));
  return [
    ...fields(outside).map(field => ({ TaskTemplate: { ContainerSpec }, ...field })),
    ...fields(TaskTemplate).map(field => ({ TaskTemplate: { ...field, ContainerSpec } })),
    ...fields(TaskTemplate.ContainerSpec ?? {}).map(field => ({
      TaskTemplate: { ContainerSpec: { ...field, ...ContainerSpec } },
    })),
  ];
}

/** Null if the API refuses the spec. */
function stored(json: object): ServiceSpec | null {
  try {
    return normalizeServiceSpec(JSON.parse(JSON.stringify(json)));
  } catch (error) {
    if (isSwarmError(error)) return null;
    throw error;
  }
}

t.test("a spec that a client reads and sends back is not a change", async t => {
  const specs = (await fc.sample(SPECS, { seed: 1, numRuns: 200 }))
    .flatMap(partsOf)
    .flatMap(part => stored(part) ?? []);
  t.ok(specs.length > 1_000, "most fields are valid");
  const changed = specs.filter(spec => !sameService(spec, stored(serviceSpecDto(spec)) ?? {}));
  t.strictSame(
    changed.slice(0, 5).map(spec => JSON.stringify(spec)),
    [],
  );
});
