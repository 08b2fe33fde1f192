import { SERVICE_SPEC_SHAPE } from "../../model/api/api-shapes.ts";
import { rawImage } from "../../model/api/raw-spec.ts";
import type { ServiceSpec } from "../../model/api/service-spec.ts";
import { BOOL, list, STRING, struct, UINT64 } from "../../model/api/shape.ts";
import { fieldsOf } from "../../model/api/untrusted.ts";
import { atLeast } from "../../model/api/version.ts";
import { isClusterImage } from "../../model/service/options/cluster-image.ts";
import { readService } from "../../model/service/read-service.ts";
import { authorOf } from "../../model/state/rows.ts";
import { unusedFields } from "../../model/validation/decode.ts";
import { optional } from "../dto/common.ts";
import { serviceDto } from "../dto/service.ts";
import type { Exchange } from "../exchange.ts";
import { replyList } from "../http/json-list.ts";
import { badVersion, filtersParam, strictBoolParam, versionParam } from "../http/query.ts";
import { pinImage } from "../images/image-digest.ts";
import { checkImages } from "../images/rights.ts";
import { randomName } from "../names.ts";
import { type ApiRoute, operationRoute, ownRoute, required } from "../route.ts";
import { specOfVersion } from "../service-fields.ts";

async function listServices(exchange: Exchange): Promise<void> {
  const filters = filtersParam(exchange.query, true);
  // Before API 1.41, clients count the tasks themselves.
  const status = atLeast(exchange.version, 41) && strictBoolParam(exchange.query, "status");
  const control = exchange.control();
  const services = await control.call("service.list", { filters, status }, exchange.signal);
  await replyList(exchange.response, services, service => serviceDto(service));
}

async function inspect(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  const insertDefaults = strictBoolParam(exchange.query, "insertDefaults");
  const service = await exchange.run("service.get", { ref });
  exchange.reply(200, serviceDto({ service, status: null }, { insertDefaults }));
}

/** Docker's X-Registry-Auth: credentials for the image in base64. They are stored unchanged. */
function registryAuth(exchange: Exchange): string {
  const header = exchange.request.headers["x-registry-auth"];
  return typeof header === "string" ? header : "";
}

/** Reads a spec from the body, with the fields that exist in the client's version of the API. */
async function readServiceSpec(exchange: Exchange): Promise<object> {
  const spec = await exchange.jsonObject("swarm.ServiceSpec");
  return specOfVersion(spec, exchange.version, exchange.newestVersion);
}

/** Returns a warning for each field that has no effect. */
function warningsOf(spec: object): readonly string[] {
  return unusedFields(SERVICE_SPEC_SHAPE, spec).map(
    path => `${path} is not supported and has no effect`,
  );
}

/**
 * For an image that only this manager had: whether another manager has it now.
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
 * Says that a service gets new tasks with its first host name, unless it publishes a port.
 *
 * @param accepted - a spec that the cluster has accepted.
 */
function ingressNote(present: ServiceSpec, accepted: object): readonly string[] {
  const next = readService(accepted);
  if (next.hostRoutes.length === 0 || readService(present).usesIngress) return [];
  return [`${next.name} gets new tasks, because its present ones are not on the network ingress`];
}

async function create(exchange: Exchange): Promise<void> {
  const { ids, rng } = exchange.deps;
  const sent = await readServiceSpec(exchange);
  const control = exchange.control();
  const { spec, warnings } = await pinImage(exchange, sent);
  await checkImages(exchange, spec);
  const told = [...warnings, ...warningsOf(sent)];
  const args = {
    id: ids.newId(),
    spec,
    fallbackName: randomName(rng),
    registryAuth: registryAuth(exchange),
  };
  const { id } = await control.call("service.create", args, exchange.signal);
  const all = [...told, ...(await copiesOf(exchange, spec))];
  exchange.reply(201, { ID: id, ...optional("Warnings", all) });
}

async function update(exchange: Exchange): Promise<void> {
  const { query } = exchange;
  const sent = await readServiceSpec(exchange);
  const version = versionParam(query, badVersion("service"));
  const control = exchange.control();
  const ref = exchange.param("ref");
  const present = await control.call("service.get", { ref }, exchange.signal);
  const { spec, warnings } = await pinImage(exchange, sent, readService(present.spec).image);
  await checkImages(exchange, spec, ref);
  const told = [...warnings, ...warningsOf(sent)];
  const args = {
    ref,
    spec,
    version,
    fallbackName: randomName(exchange.deps.rng),
    registryAuth: registryAuth(exchange),
    registryAuthFrom: query.get("registryAuthFrom") ?? "",
    rollback: query.get("rollback") ?? "",
  };
  await control.call("service.update", args, exchange.signal);
  const all = [...told, ...ingressNote(present.spec, spec), ...(await copiesOf(exchange, spec))];
  exchange.reply(200, { Warnings: all.length > 0 ? all : null });
}

async function remove(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  await exchange.run("service.remove", { ref });
  exchange.replyEmpty(200);
}

export const SERVICE_ROUTES = [
  { method: "GET", pattern: "/services", access: "operations", handler: listServices },
  { method: "POST", pattern: "/services/create", access: "operations", handler: create },
  {
    method: "GET",
    pattern: "/services/{ref}",
    access: "operations",
    page: "read",
    handler: inspect,
  },
  {
    method: "POST",
    pattern: "/services/{ref}/update",
    access: "operations",
    page: "write",
    handler: update,
  },
  { method: "DELETE", pattern: "/services/{ref}", access: "operations", handler: remove },
  ownRoute({
    method: "GET",
    pattern: "/swarmd/v1/services/{ref}/author",
    access: "operations",
    answer: async ({ params }, exchange) => authorOf(await exchange.run("service.get", params)),
    help: "Returns who set the present spec of the service, and when. `null` if that is not known.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/services/ports",
    operation: "service.ports",
    body: struct("services", {
      Services: list(struct("service", { ID: STRING, Version: UINT64, Spec: SERVICE_SPEC_SHAPE })),
      HostNames: BOOL,
    }),
    args: ({ body: { Services = [], HostNames = false } }) => ({
      services: Services.map(({ ID, Version, Spec }) => ({
        ref: required(ID, "ID"),
        version: required(Version, "Version"),
        spec: Spec,
      })),
      withHostNames: HostNames,
    }),
    help:
      'Takes `{"Services": [{"ID": …, "Version": …, "Spec": …}]}` and gives the services the ' +
      "published ports of these specs, all at once, so that they can exchange ports. Everything " +
      'else of the services stays. With `"HostNames": true`, the label `swarmd.host` changes too.',
  }),
] as const satisfies readonly ApiRoute[];
