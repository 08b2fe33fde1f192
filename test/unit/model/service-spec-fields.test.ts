import t from "tap";
import { errorMessage } from "../../../src/base/errors.ts";
import { SERVICE_SPEC_SHAPE } from "../../../src/model/api/api-shapes.ts";
import { unusedFields } from "../../../src/model/validation/decode.ts";
import {
  normalizeServiceSpec,
  validateServiceSpec,
} from "../../../src/model/validation/service.ts";
import { containerConfig } from "../../../src/worker/core/container-config.ts";
import { taskFiles } from "../../../src/worker/core/task-work.ts";
import { FIELDS, type Json, specWith } from "../../support/spec-fields.ts";
import { aTask } from "../../support/tasks.ts";

/**
 * Each field of a service has an effect on the request to the Engine, is used by the managers, or
 * is refused with its name.
 */
/** Fields that the managers use for the place, the time and the addresses of tasks. */
const OF_MANAGERS = [
  /^(Name|Labels)$/,
  /^(Mode|UpdateConfig|RollbackConfig|Networks|EndpointSpec)\./,
  /^Networks\[\]/,
  /^TaskTemplate\.(RestartPolicy|Placement|Networks\[\]|Resources\.Reservations)\./,
  /^TaskTemplate\.ForceUpdate$/,
  /\.(SecretName|ConfigName)$/,
];

interface Outcome {
  /** The request to the Engine. Empty if the spec is refused. */
  readonly asked: string;
  /** The data that managers store. */
  readonly kept: string;
  readonly told: string;
}

const OWN = ["own", "sample"].map(id => {
  const meta = { id, version: 1, createdAtMs: 1, updatedAtMs: 1 };
  return [id, { ...meta, spec: { Name: id, Data: "" } }] as const;
});
const NODE = { nodeId: "n", clusterId: "k", hostname: "h", os: "linux", architecture: "x86_64" };

function outcomeOf(sent: Json): Outcome {
  const warnings = unusedFields(SERVICE_SPEC_SHAPE, sent).join("\n");
  try {
    const spec = normalizeServiceSpec(sent);
    validateServiceSpec(spec);
    const assigned = { ...aTask(), spec };
    const known = { secrets: new Map(OWN), configs: new Map(OWN) };
    const files = taskFiles({ assigned, node: NODE }, known);
    const work = { assigned, node: NODE, files, registryAuth: "" };
    const asked = JSON.stringify([containerConfig(work, []), files]);
    return { asked, kept: JSON.stringify(spec), told: warnings };
  } catch (error) {
    return { asked: "", kept: "", told: `${warnings}\n${errorMessage(error)}` };
  }
}

t.test("each field of a service has an effect or is named", async t => {
  t.ok(FIELDS.length > 100);
  for (const field of FIELDS) {
    const path = field.names.join(".");
    const [without, said] = [outcomeOf(specWith(field, false)), outcomeOf(specWith(field, true))];
    const isOfManagers = OF_MANAGERS.some(pattern => pattern.test(path));
    const hasEffect = isOfManagers ? said.kept !== without.kept : said.asked !== without.asked;
    const names = field.names.slice(1).map(name => name.replace("[]", "").toLowerCase());
    const isNamedIn = ({ told }: Outcome): boolean =>
      names.some(name => told.toLowerCase().includes(name));
    t.ok(
      without.asked !== "" || isNamedIn(without),
      `the field ${path} changes the request, or a message names it: ${without.told}`,
    );
    t.ok(
      (said.asked !== "" && hasEffect) || isNamedIn(said),
      `the value of ${path} has an effect, or a message names it: ${said.told}`,
    );
  }
});
