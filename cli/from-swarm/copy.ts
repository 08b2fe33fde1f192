import { deepEqual } from "../../src/base/deep-equal.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { AVAILABILITY_LABEL, FORMER_ID_LABEL } from "../../src/model/state/old-swarm.ts";
import { type ApiClient, ApiError } from "../client.ts";
import { CliError } from "../errors.ts";
import { updateNode } from "../node/update.ts";
import type { ApiInfo, ApiService } from "../types.ts";
import { networkCopy, serviceCopy } from "./core/copies.ts";
import { blocker, type Finding, note, unmovableObjects } from "./core/findings.ts";
import {
  type ApiObject,
  type Choices,
  movedServices,
  type OldSwarm,
  settingsOf,
} from "./core/swarm.ts";
import { type ImageSources, withManagersImage } from "./images.ts";
import { readNetworks } from "./read.ts";
import { readSecrets } from "./secrets.ts";
import type { Takeover } from "./takeover.ts";

/** Copies all but the services, which would take their ports at once. What was copied before is updated. */

export interface Copying {
  readonly old: OldSwarm;
  readonly manager: ApiClient;
  readonly choices: Choices;
  /** By name, in base64. */
  readonly givenSecrets: ReadonlyMap<string, string>;
}

export async function copyObjects(takeover: Takeover, copying: Copying): Promise<void> {
  const { old, manager, choices, givenSecrets } = copying;
  const unmovable = unmovableObjects(old, choices);
  await copyNodes(takeover, copying);
  await copyNetworks(
    manager,
    old.networks.filter(({ Id }) => !unmovable.has(Id)),
  );
  for (const { ID, Spec } of await missingObjects(manager, "config", old.configs)) {
    await put(manager, "config", ID, Spec);
  }
  const movable = old.secrets.filter(({ ID }) => !unmovable.has(ID));
  const putSecret = ({ ID, Spec }: ApiObject, Data: string): Promise<void> =>
    put(manager, "secret", ID, { ...Spec, Driver: undefined, Data });
  const unread: ApiObject[] = [];
  for (const secret of await missingObjects(manager, "secret", movable)) {
    const given = givenSecrets.get(secret.Spec.Name);
    if (given === undefined) unread.push(secret);
    else await putSecret(secret, given);
  }
  await readSecrets(takeover, old, unread, putSecret);
}

type Kind = "network" | "secret" | "config";

async function saying(what: string, request: Promise<unknown>): Promise<void> {
  try {
    await request;
  } catch (error) {
    throw error instanceof ApiError ? new CliError(`cannot ${what}: ${error.message}`) : error;
  }
}

function put(
  manager: ApiClient,
  kind: Kind,
  id: string,
  body: { readonly Name: string; readonly [field: string]: unknown },
): Promise<void> {
  const request = manager.own(`PUT /swarmd/v1/from-swarm/${kind}s/{id}`, { params: { id }, body });
  return saying(`copy ${kind} ${body.Name}`, request);
}

function replace(manager: ApiClient, kind: Kind, id: string, name: string): Promise<void> {
  return saying(`replace swarmd's ${kind} ${name}`, manager.call("DELETE", `/${kind}s/${id}`));
}

async function copyNodes({ hosts }: Takeover, { old, manager }: Copying): Promise<void> {
  for (const { remote, swarm } of hosts) {
    const { NodeID } = (await (await remote.client()).get<ApiInfo>("/info")).Swarm;
    const former = old.nodes.find(({ ID }) => ID === swarm.NodeID);
    if (former === undefined) throw new CliError(`${remote.name} has left the swarm`);
    const { Role, Labels, Availability } = former.Spec;
    await updateNode(manager, NodeID, spec => {
      const own = Object.entries(spec.Labels ?? {}).filter(([name]) => name.startsWith("swarmd."));
      const marks = { [FORMER_ID_LABEL]: former.ID, [AVAILABILITY_LABEL]: Availability };
      return {
        Role,
        Availability: "pause",
        Labels: { ...Labels, ...Object.fromEntries(own), ...marks },
      };
    });
  }
}

/** The cluster's first ingress network makes way, too: it may have the subnet of another one. */
async function copyNetworks(manager: ApiClient, networks: OldSwarm["networks"]): Promise<void> {
  const present = await readNetworks(manager);
  const missing = networks.filter(({ Id }) => !present.some(other => other.Id === Id));
  const subnetsOf = ({ IPAM }: (typeof networks)[number]) =>
    (IPAM?.Config ?? []).map(({ Subnet }) => Subnet);
  for (const other of present.filter(({ Id }) => !networks.some(network => network.Id === Id))) {
    const isInTheWay = missing.some(
      network =>
        network.Name === other.Name ||
        (network.Ingress && other.Ingress) ||
        subnetsOf(network).some(subnet => subnetsOf(other).includes(subnet)),
    );
    if (isInTheWay) await replace(manager, "network", other.Id, other.Name);
  }
  for (const network of missing) await put(manager, "network", network.Id, networkCopy(network));
}

/** After a way back, the cluster may have newer versions than the swarm. */
export async function findingsOfReplaced(
  manager: ApiClient,
  old: OldSwarm,
): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (const kind of ["secret", "config"] as const) {
    const ids = new Map(old[`${kind}s`].map(({ ID, Spec }) => [Spec.Name, ID]));
    for (const { ID, Spec } of await manager.get<ApiObject[]>(`/${kind}s`)) {
      const text = `swarmd has another version of ${kind} ${Spec.Name}, which the swarm's replaces`;
      if ((ids.get(Spec.Name) ?? ID) !== ID) findings.push(note(text));
    }
  }
  return findings;
}

/** Returns those that must be created. An object with the same id has the same data. */
async function missingObjects(
  manager: ApiClient,
  kind: Kind,
  objects: readonly ApiObject[],
): Promise<readonly ApiObject[]> {
  const present = await manager.get<ApiObject[]>(`/${kind}s`);
  const byName = new Map(present.map(object => [object.Spec.Name, object]));
  const missing: ApiObject[] = [];
  for (const object of objects) {
    const { ID, Spec } = object;
    const copy = byName.get(Spec.Name);
    if (copy?.ID !== ID) {
      if (copy !== undefined) await replace(manager, kind, copy.ID, Spec.Name);
      missing.push(object);
    } else if (!deepEqual(copy.Spec.Labels ?? {}, Spec.Labels ?? {})) {
      const spec = { ...copy.Spec, Labels: Spec.Labels };
      await manager.post(`/${kind}s/${ID}/update`, spec, { version: copy.Version.Index });
    }
  }
  return missing;
}

/** Lets the cluster check each service as if it were created. */
export async function rehearseServices({
  old,
  manager,
  choices,
}: Copying): Promise<readonly Finding[]> {
  const taken = new Set((await manager.get<ApiObject[]>("/services")).map(({ Spec }) => Spec.Name));
  const findings: Finding[] = [];
  for (const service of movedServices(old, choices)) {
    const name = service.Spec.Name;
    if (taken.has(name)) {
      findings.push(
        blocker(`swarmd has a service ${name} too`, `Remove it, or add --without ${name}`),
      );
      continue;
    }
    try {
      await manager.own("POST /swarmd/v1/plan", { body: serviceCopy(service, old, choices) });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const remedy = `Change it in the swarm, or add --without ${name}`;
      findings.push(blocker(`swarmd refuses service ${name}: ${error.message}`, remedy));
    }
  }
  return findings;
}

/** A service as the switch creates it. */
export interface ServiceCopy {
  readonly service: ApiService;
  readonly spec: ServiceSpec;
  readonly auth: string | null;
}

export async function serviceCopies(
  { old, manager, choices }: Omit<Copying, "givenSecrets">,
  services: readonly ApiService[],
  { auths, ofManager }: ImageSources,
): Promise<readonly ServiceCopy[]> {
  const copies: ServiceCopy[] = [];
  for (const service of services) {
    const { image } = settingsOf(service);
    const plain = serviceCopy(service, old, choices);
    const spec = ofManager.includes(image) ? await withManagersImage(manager, plain) : plain;
    copies.push({ service, spec, auth: auths.get(image) ?? null });
  }
  return copies;
}
