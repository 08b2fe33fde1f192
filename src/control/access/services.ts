import type { Role } from "../../model/access/person.ts";
import { isAtLeast, roleOn } from "../../model/access/projects.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { withOperationalFieldsOf } from "../../model/service/edit-spec.ts";
import { withStoredValues } from "../../model/service/hidden-values.ts";
import { imagesOf } from "../../model/service/images.ts";
import { isClusterImage } from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import { withFullNames, withFullNamesOf } from "../../model/service/short-names.ts";
import { sameService } from "../../model/service/spec-equality.ts";
import { apiSpecOf, intentOf } from "../../model/service/stopped-spec.ts";
import { previousIntent } from "../../model/service/stopping.ts";
import type { Service } from "../../model/state/rows.ts";
import { parseImageReference } from "../../model/text/reference.ts";
import { normalizeServiceSpec } from "../../model/validation/service.ts";
import { outOfSequence } from "../core/errors.ts";
import { findService } from "../core/lookup.ts";
import { withClosedPorts } from "../core/services/closed-ports.ts";
import { previousSpecAfter } from "../core/services/previous-spec.ts";
import { readSpec, type SentSpec } from "../read-spec.ts";
import type { Ref } from "../views.ts";
import { checkClaims } from "./claims.ts";
import { checkNetworkAccess } from "./networks.ts";
import { type Asked, powersIn, roleWith } from "./powers.ts";
import { needsAdmin, needsRole, outside } from "./refusals.ts";

/** Checks which services a user may create or change. "Powers" are host privileges, such as a bind mount. */

/** Checks a new service. Returns the arguments with the spec to store. */
export function checkNewService<Args extends SentSpec>(asked: Asked, args: Args): Args {
  checkNetworkAccess(asked, args.spec);
  const spec = readSpec(asked.view, args);
  const { name } = readService(spec);
  const role = roleOn(asked.person, name);
  if (role === null) throw outside(asked.person, `service ${name}`);
  if (!isAtLeast(role, "deploy")) throw needsRole(asked.person, "deploy", name);
  checkClaims(asked, spec, {}, "deploy");
  return withOwnNames(asked, args, spec, {});
}

/**
 * Adds the stack's prefix to new names of secrets and services in labels, such as `db` to `shop_db`.
 * Otherwise a later lookup could find another project's object. Stored names stay unchanged.
 */
function withOwnNames<Args extends SentSpec>(
  { person }: Asked,
  args: Args,
  spec: ServiceSpec,
  present: ServiceSpec,
): Args {
  const { Labels } = withFullNames(
    spec,
    present,
    (name, had) => !had.includes(name) && !isAtLeast(roleOn(person, name), "deploy"),
  );
  return { ...args, spec: { ...fieldsOf(args.spec), Labels } };
}

type Update = SentSpec & Ref & { readonly registryAuth?: string };

/** Docker's X-Registry-Auth without credentials: `{}` in base64. */
const ANONYMOUS = "e30=";

/**
 * Makes an update anonymous if it has no credentials and adds a registry. Otherwise the stored
 * credentials, which may be another user's, would be sent to that registry.
 */
function withOwnCredentials<Args extends Update>(args: Args, present: ServiceSpec): Args {
  if (args.registryAuth !== "") return args;
  const known = registriesOf(present);
  const addsRegistry = registriesOf(normalizeServiceSpec(args.spec)).some(
    label => !known.includes(label),
  );
  return addsRegistry ? { ...args, registryAuth: ANONYMOUS } : args;
}

function registriesOf(spec: ServiceSpec): readonly string[] {
  return imagesOf(readService(spec)).map(image => parseImageReference(image).domain);
}

/** Checks an update. Returns the arguments with the spec to store, and with hidden values filled in. */
export function checkServiceUpdate<Args extends Update>(asked: Asked, args: Args): Args {
  const { view } = asked;
  const service = findService(view, args.ref);
  const role = roleOfService(asked, service);
  // Restore the values that were hidden from the client. Do this for every role, because the client may have
  // read the service with a lower role.
  const known = withStoredValues(args.spec, service.spec);
  const withCredentials = withOwnCredentials({ ...args, spec: known }, service.spec);
  checkNetworkAccess(asked, known, service.spec);
  const spec = withFullNamesOf(readSpec(view, withCredentials, args.ref), service.spec);
  const allowed = withOwnNames(asked, withCredentials, spec, service.spec);
  if (needsOnlyOperator(apiSpecOf(service), withClosedPorts(view, spec))) return allowed;
  if (!isAtLeast(role, "deploy")) throw updateRefusal(asked, service);
  checkClaims(asked, spec, service.spec, "deploy");
  // Check the previous spec too, because a failed update rolls back to it.
  const { previousSpec } = previousSpecAfter(service, intentOf(spec), asked);
  if (previousSpec !== null) checkClaims(asked, previousSpec, service.spec, "deploy");
  return allowed;
}

/** Refuses a rollback to a spec that has privileges or resources which the person may not use. */
export function checkRollback(asked: Asked, { ref }: Pick<Update, "ref">): void {
  const service = findService(asked.view, ref);
  const previous = previousIntent(service);
  if (previous !== null) checkReturn(asked, apiSpecOf(service), apiSpecOf(previous));
}

/** Checks a rollback to an earlier spec. `earlier` is undefined if the service did not exist then. */
export function checkReturn(asked: Asked, present: ServiceSpec = {}, earlier?: ServiceSpec): void {
  const { Name: name = "" } = earlier ?? present;
  const role = roleOn(asked.person, name);
  if (!isAtLeast(role, "operate")) throw needsRole(asked.person, "operate", name);
  const existsThenAndNow = earlier !== undefined && present.Name !== undefined;
  if (existsThenAndNow && needsOnlyOperator(present, earlier)) return;
  const powers = powersIn(asked.view, present);
  if (powers.length > 0) throw needsAdmin(`service ${name} has`, powers);
  if (earlier !== undefined) checkClaims(asked, earlier, present, "operate");
}

/** Refuses a request for another version of the service than the one that the access check has read. */
export function checkServiceVersion({ view }: Asked, args: { ref: string; version: number }): void {
  if (findService(view, args.ref).version !== args.version) throw outOfSequence();
}

function roleOfService({ view, person }: Asked, { spec }: Service): Role | null {
  return roleWith(powersIn(view, spec), roleOn(person, spec.Name));
}

function updateRefusal({ view, person }: Asked, { spec }: Service): Error {
  const powers = powersIn(view, spec);
  const { name } = readService(spec);
  return powers.length > 0
    ? needsAdmin(`service ${name} has`, powers)
    : needsRole(person, "deploy", name);
}

/** Whether the role `operate` is enough: only the image's version and the number of tasks change. */
function needsOnlyOperator(present: ServiceSpec, next: ServiceSpec): boolean {
  const [old, now] = [present, next].map(spec => repositoryOf(readService(spec).image));
  return old === now && sameService(withOperationalFieldsOf(present, next), next);
}

/** Identifies an image without its version. Cluster images and registry images never match. */
function repositoryOf(image: string): string {
  const { domain, path } = parseImageReference(image);
  return `${domain}/${path} ${isClusterImage(image)}`;
}
