import type { Written } from "../control/views.ts";
import { SERVICE_SPEC_SHAPE } from "../model/api/api-shapes.ts";
import { rawImage } from "../model/api/raw-spec.ts";
import type { ServiceSpec } from "../model/api/service-spec.ts";
import { fieldsOf } from "../model/api/untrusted.ts";
import { isClusterImage } from "../model/service/options/cluster-image.ts";
import { readService } from "../model/service/read-service.ts";
import { unusedFields } from "../model/validation/decode.ts";
import type { Exchange } from "./exchange.ts";
import { registryAuth } from "./images/distribution.ts";
import { pinImage } from "./images/image-digest.ts";
import { checkDigests, checkImages } from "./images/rights.ts";
import { randomName } from "./names.ts";
import { specOfVersion } from "./service-fields.ts";

/** The arguments that the operations `service.create` and `service.update` share. */
interface WriteArgs {
  readonly spec: object;
  readonly fallbackName: string;
  readonly registryAuth: string;
}

/**
 * Adds the digest to the image of a service, checks that the caller may use its images, calls `write`, and
 * returns the warnings for the client.
 *
 * This runs on the manager that was asked, because only that manager has the client's registry credentials,
 * and perhaps the only copy of the image.
 *
 * @param present - the spec before an update; null for a new service.
 */
export async function writeService(
  exchange: Exchange,
  sent: object,
  present: ServiceSpec | null,
  write: (args: WriteArgs) => Promise<Written>,
): Promise<readonly string[]> {
  const presentImage = readService(present ?? {}).image || null;
  const { spec, warnings } = await pinImage(exchange, sent, presentImage);
  await checkImages(exchange, spec, present ?? {}, registryAuth(exchange));
  await checkDigests(exchange, spec);
  const unused = unusedFieldWarnings(sent);
  const fallbackName = randomName(exchange.deps.rng);
  const written = await write({ spec, fallbackName, registryAuth: registryAuth(exchange) });
  const newTasks = present === null ? [] : ingressNote(present, spec);
  const copies = await copiesOf(exchange, spec);
  return [...warnings, ...unused, ...newTasks, ...copies, ...(written.warnings ?? [])];
}

/** Reads a spec from the body, with the fields that exist in the client's version of the API. */
export async function readServiceSpec(exchange: Exchange): Promise<object> {
  const spec = await exchange.jsonObject("swarm.ServiceSpec");
  return specOfVersion(spec, exchange.version, exchange.newestVersion);
}

/** Returns a warning for each field that has no effect. */
function unusedFieldWarnings(spec: object): readonly string[] {
  return unusedFields(SERVICE_SPEC_SHAPE, spec).map(
    path => `${path} is not supported and has no effect`,
  );
}

/**
 * For an image that no registry has, a note on whether another manager has a copy of it now.
 *
 * @param accepted - a spec that the cluster has accepted.
 */
async function copiesOf({ deps, signal }: Exchange, accepted: object): Promise<readonly string[]> {
  const image = rawImage(fieldsOf(accepted));
  if (!isClusterImage(image)) return [];
  const note = await deps.manager()?.images.noteCopies(image, signal);
  return note ? [note] : [];
}

/**
 * Warns that adding the first host name replaces the tasks of a service, because they must join the
 * ingress network. A service that publishes a port is on that network already.
 *
 * @param accepted - a spec that the cluster has accepted.
 */
function ingressNote(present: ServiceSpec, accepted: object): readonly string[] {
  const next = readService(accepted);
  if (next.hostRoutes.length === 0 || readService(present).usesIngress) return [];
  return [`${next.name} gets new tasks, because its current ones are not on the ingress network`];
}
