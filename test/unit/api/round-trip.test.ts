import { isDeepStrictEqual } from "node:util";
import t, { type Test } from "tap";
import {
  CONFIG_SPEC_SHAPE,
  NETWORK_SPEC_SHAPE,
  SECRET_SPEC_SHAPE,
  SERVICE_SPEC_SHAPE,
  SWARM_SPEC_SHAPE,
} from "../../../src/model/api/api-shapes.ts";
import type { Shape } from "../../../src/model/api/shape.ts";
import { fieldsOf } from "../../../src/model/api/untrusted.ts";
import { sameService } from "../../../src/model/service/spec-equality.ts";
import { VNI_OPTION } from "../../../src/model/state/overlay.ts";
import type { Reply } from "../../support/fake-engine.ts";
import { type ManagerRig, managerRig, message } from "../../support/manager-rig.ts";
import { type Json, leavesOf, objectWith, samplesOf, valueAt } from "../../support/shape-fields.ts";

/**
 * Terraform, Ansible and their like compare what they have asked for with the answer of inspect, and
 * replace the object if a field differs. So each field of the API's shapes is sent alone, and must come
 * back or be refused. The exceptions are swarm mode's (moby daemon/cluster/convert).
 */

/** Keys are paths. A path that ends with a dot stands for all fields below it. */
type ByPath<T> = Readonly<Record<string, T>>;

interface Kind {
  readonly shape: Shape;
  /** For fields that do not accept any value of their type. */
  readonly values?: ByPath<readonly unknown[]>;
  /** See `objectWith`. */
  readonly needs: ByPath<Json>;
  readonly refused: ByPath<RegExp>;
  /** The fields that swarm mode does not return either. */
  readonly hidden: ByPath<true>;
  /** Sends the spec. Returns the refusal, or the spec in the answer of inspect. */
  send(spec: Json): Promise<string | Json>;
}

function entryOf<T>(table: ByPath<T> = {}, path: string): T | undefined {
  const isFor = (key: string): boolean => (key.endsWith(".") ? path.startsWith(key) : key === path);
  return Object.entries(table).find(([key]) => isFor(key))?.[1];
}

/** Docker leaves most empty fields out of its answers. */
function zerosOf({ kind, zero }: Shape): readonly unknown[] {
  if (zero === undefined) return [];
  return [kind === "bool" ? false : kind === "string" ? "" : 0];
}

async function checkFields(t: Test, kind: Kind): Promise<void> {
  const faults: string[] = [];
  for (const { path, shape } of leavesOf(kind.shape)) {
    for (const value of entryOf(kind.values, path) ?? [...samplesOf(shape), ...zerosOf(shape)]) {
      const answer = await kind.send(objectWith(path, value, at => kind.needs[at] ?? {}));
      const refusal = entryOf(kind.refused, path);
      const got = typeof answer === "string" ? answer : valueAt(answer, path);
      const isRight =
        refusal === undefined
          ? isDeepStrictEqual(got, entryOf(kind.hidden, path) ? undefined : value)
          : typeof answer === "string" && refusal.test(answer);
      if (!isRight)
        faults.push(`${path}: sent ${JSON.stringify(value)}, got ${JSON.stringify(got)}`);
    }
  }
  t.strictSame(faults, []);
}

async function newestRig(t: Test): Promise<ManagerRig> {
  const rig = await managerRig(t, { hasIngress: false });
  rig.engine.json("GET /version", { ApiVersion: "1.56", MinAPIVersion: "1.24", Components: [] });
  rig.engine.on("GET /_ping", (_request, response) => {
    response.writeHead(200, { "Api-Version": "1.56" }).end("OK");
  });
  return rig;
}

function idOf({ body }: Reply): string {
  return String(fieldsOf(body)["ID"] ?? fieldsOf(body)["Id"]);
}

/** Creates an object, inspects it and removes it. Networks have no spec of their own. */
async function inspected({ ask }: ManagerRig, place: string, json: Json): Promise<string | Json> {
  const made = await ask("POST", `/${place}/create`, { json });
  if (made.status !== 201) return message(made);
  const shown = fieldsOf((await ask("GET", `/${place}/${idOf(made)}`)).body);
  await ask("DELETE", `/${place}/${idOf(made)}`);
  return fieldsOf(shown["Spec"] ?? shown);
}

const DATA = { Name: "own", Data: "eA==" };
const TASK = "TaskTemplate";
const CONTAINER = `${TASK}.ContainerSpec`;
const MOUNT = `${CONTAINER}.Mounts[]`;
const GENERIC = `${TASK}.Resources.Reservations.GenericResources[]`;

t.test("services", async t => {
  const rig = await newestRig(t);
  const { ask, store } = rig;
  const create = async (place: string, json: Json): Promise<string> =>
    idOf(await ask("POST", `/${place}/create`, { json }));
  const Target = await create("networks", { Name: "own", Driver: "overlay" });
  const [SecretID, ConfigID] = [await create("secrets", DATA), await create("configs", DATA)];
  await create("networks", { Name: "ingress", Driver: "overlay", Ingress: true });
  const [File, ContainerSpec] = [{ Name: "own" }, { Image: "own" }];
  await checkFields(t, {
    shape: SERVICE_SPEC_SHAPE,
    values: {
      "Mode.Replicated.Replicas": [7, 0],
      "Mode.ReplicatedJob.": [7, 0],
      "Networks[].Target": [Target],
      [`${TASK}.Networks[].Target`]: [Target],
      [`${TASK}.Runtime`]: ["container"],
      [`${TASK}.Placement.Constraints`]: [["node.role==worker", "node.labels.a != b"]],
      [`${TASK}.Placement.Preferences[].Spread.SpreadDescriptor`]: ["node.labels.zone"],
      [`${CONTAINER}.Isolation`]: ["default", "process", "hyperv"],
      [`${CONTAINER}.Privileges.Seccomp.Mode`]: ["default", "unconfined", "custom"],
      [`${CONTAINER}.Privileges.AppArmor.Mode`]: ["default", "disabled"],
      [`${CONTAINER}.Privileges.CredentialSpec.Config`]: [ConfigID],
      [`${CONTAINER}.Secrets[].SecretID`]: [SecretID],
      [`${CONTAINER}.Secrets[].SecretName`]: ["own"],
      [`${CONTAINER}.Configs[].ConfigID`]: [ConfigID],
      [`${CONTAINER}.Configs[].ConfigName`]: ["own"],
    },
    needs: {
      "": { Name: "own", TaskTemplate: { ContainerSpec } },
      "Networks[]": { Target },
      [TASK]: { ContainerSpec },
      [`${TASK}.Networks[]`]: { Target },
      [`beside ${TASK}.Resources.SwapBytes`]: { Limits: { MemoryBytes: 5_000_000 } },
      [`${GENERIC}.NamedResourceSpec`]: { Kind: "own", Value: "own" },
      [`${GENERIC}.DiscreteResourceSpec`]: { Kind: "own", Value: 1 },
      [CONTAINER]: ContainerSpec,
      [`beside ${CONTAINER}.Privileges`]: {
        Configs: [{ ConfigID, ConfigName: "own", Runtime: {} }],
      },
      [MOUNT]: { Type: "volume", Target: "/own" },
      [`${CONTAINER}.Secrets[]`]: { SecretID, SecretName: "own", File },
      [`${CONTAINER}.Secrets[].File`]: File,
      [`${CONTAINER}.Configs[]`]: { ConfigID, ConfigName: "own", File },
      [`${CONTAINER}.Configs[].File`]: File,
      [`beside ${CONTAINER}.Configs[].Runtime`]: { File: null },
    },
    refused: {},
    hidden: { [`${TASK}.PluginSpec.`]: true, [`${TASK}.NetworkAttachmentSpec.`]: true },
    send: async json => {
      const made = await ask("POST", "/services/create", { json });
      if (made.status !== 201) return message(made);
      const id = idOf(made);
      const { Spec, Version } = fieldsOf((await ask("GET", `/services/${id}`)).body);
      const path = `/services/${id}/update?version=${fieldsOf(Version)["Index"]}`;
      const updated = await ask("POST", path, { json: Spec });
      const { spec = {}, previousSpec } = store.view.table("services").get(id) ?? {};
      store.put({ op: "delete", table: "services", id });
      if (updated.status !== 200) return `its answer is refused: ${message(updated)}`;
      return sameService(previousSpec ?? {}, spec)
        ? fieldsOf(Spec)
        : "its answer is another service";
    },
  });
});

t.test("the largest integers come back as Go can read them", async t => {
  const { ask } = await newestRig(t);
  const Ulimits = [{ Name: "memlock", Soft: 2 ** 63, Hard: -(2 ** 63) }];
  const Args = [`{"a":${2 ** 63}}`];
  const RestartPolicy = { MaxAttempts: 2 ** 64 };
  const TaskTemplate = { ContainerSpec: { Image: "own", Args, Ulimits }, RestartPolicy };
  await ask("POST", "/services/create", { json: { Name: "own", TaskTemplate } });
  for (const path of ["/services", "/services/own"]) {
    const { text } = await ask("GET", path);
    t.match(text, '"Soft":9223372036854775807,"Hard":-9223372036854775808}');
    t.match(text, '"MaxAttempts":18446744073709551615}');
    t.match(text, JSON.stringify(Args), "strings stay as they are");
  }
});

t.test("networks", async t => {
  const rig = await newestRig(t);
  await checkFields(t, {
    shape: NETWORK_SPEC_SHAPE,
    values: {
      Driver: ["overlay"],
      Scope: ["swarm"],
      "IPAM.Driver": ["default"],
      "IPAM.Config[].Subnet": ["10.9.0.0/24"],
      "IPAM.Config[].IPRange": ["10.9.0.128/25"],
      "IPAM.Config[].Gateway": ["10.9.0.254"],
      "IPAM.Config[].AuxiliaryAddresses": [{ router: "10.9.0.9" }],
      Options: [{ encrypted: "", sample: "value", [VNI_OPTION]: "5000" }],
      // Such a network is the Engine's own.
      ConfigOnly: [false],
    },
    needs: { "": { Name: "own", Driver: "overlay" }, "IPAM.Config[]": { Subnet: "10.9.0.0/24" } },
    refused: {},
    hidden: { CheckDuplicate: true },
    send: spec => inspected(rig, "networks", spec),
  });
});

t.test("secrets and configs", async t => {
  const rig = await newestRig(t);
  const common = {
    values: { "Templating.Name": ["golang"] },
    needs: { "": DATA, Driver: { Name: "own" }, Templating: { Name: "golang" } },
    refused: { "Driver.": /plugin "\w+" not found/ },
  };
  await checkFields(t, {
    ...common,
    shape: SECRET_SPEC_SHAPE,
    hidden: { Data: true },
    send: spec => inspected(rig, "secrets", spec),
  });
  await checkFields(t, {
    ...common,
    shape: CONFIG_SPEC_SHAPE,
    hidden: {},
    send: spec => inspected(rig, "configs", spec),
  });
});

t.test("the swarm", async t => {
  const { ask } = await newestRig(t);
  const swarm = async (): Promise<Json> => fieldsOf((await ask("GET", "/swarm")).body);
  await checkFields(t, {
    shape: SWARM_SPEC_SHAPE,
    values: {
      Name: ["default"],
      "Orchestration.TaskHistoryRetentionLimit": [7, 0, -1],
      "Raft.KeepOldSnapshots": [7, 0],
      "CAConfig.NodeCertExpiry": [7.2e12],
      "CAConfig.ExternalCAs[].Protocol": ["cfssl"],
      "CAConfig.ExternalCAs[].URL": ["https://ca.example"],
    },
    needs: { "CAConfig.ExternalCAs[]": { Protocol: "cfssl", URL: "https://ca.example" } },
    refused: { "CAConfig.SigningCAKey": /signing CA cert must also be provided/ },
    hidden: { "CAConfig.SigningCACert": true },
    send: async json => {
      const version = fieldsOf((await swarm())["Version"])["Index"];
      const updated = await ask("POST", `/swarm/update?version=${version}`, { json });
      return updated.status === 200 ? fieldsOf((await swarm())["Spec"]) : message(updated);
    },
  });
});
