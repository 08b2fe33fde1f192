import { SERVICE_SPEC_SHAPE } from "../../model/api/api-shapes.ts";
import { BOOL, list, STRING, struct, UINT64 } from "../../model/api/shape.ts";
import { atLeast } from "../../model/api/version.ts";
import { authorOf } from "../../model/state/rows.ts";
import { optional } from "../dto/common.ts";
import { serviceDto } from "../dto/service.ts";
import type { Exchange } from "../exchange.ts";
import { replyList } from "../http/json-list.ts";
import {
  badVersion,
  filtersParam,
  strictBoolParam,
  textParam,
  versionParam,
} from "../http/query.ts";
import { skipsDigestLookUp } from "../images/image-digest.ts";
import { type ApiRoute, operationRoute, ownRoute, required } from "../route.ts";
import { readServiceSpec, writeService } from "../service-write.ts";

async function listServices(exchange: Exchange): Promise<void> {
  // Unlike most lists, this one answers invalid filters with status 400.
  const isStrict = true;
  const filters = filtersParam(exchange.query, isStrict);
  // Before API 1.41, clients count the tasks themselves.
  const status = atLeast(exchange.version, 41) && strictBoolParam(exchange.query, "status");
  const control = exchange.control();
  const services = await control.call("service.list", { filters, status }, exchange.signal);
  // Newer docker CLIs do not look up digests for an update (`skipsDigestLookUp`), so they are shown the
  // digests of cluster images and send them back. `docker stack deploy` updates what it lists here. Only
  // `docker service ls`, which updates nothing, asks for the status.
  const showsPin = !status && skipsDigestLookUp(exchange);
  await replyList(exchange.response, services, service => serviceDto(service, { showsPin }));
}

async function inspect(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  const insertDefaults = strictBoolParam(exchange.query, "insertDefaults");
  const service = await exchange.run("service.get", { ref });
  // As in the list, a client that is about to update the service gets the digest of a cluster image.
  // `docker service inspect` does not, and is recognized by asking for the defaults.
  const showsPin = !insertDefaults && skipsDigestLookUp(exchange);
  exchange.reply(200, serviceDto({ service, status: null }, { insertDefaults, showsPin }));
}

async function create(exchange: Exchange): Promise<void> {
  const sent = await readServiceSpec(exchange);
  const control = exchange.control();
  const id = exchange.deps.ids.newId();
  const warnings = await writeService(exchange, sent, null, args =>
    control.call("service.create", { ...args, id }, exchange.signal),
  );
  exchange.reply(201, { ID: id, ...optional("Warnings", warnings) });
}

async function update(exchange: Exchange): Promise<void> {
  const { query, signal } = exchange;
  const sent = await readServiceSpec(exchange);
  const version = versionParam(query, badVersion("service"));
  const control = exchange.control();
  const ref = exchange.param("ref");
  const registryAuthFrom = query.get("registryAuthFrom") ?? "";
  const rollback = query.get("rollback") ?? "";
  const options = { registryAuthFrom, rollback, mustChange: query.get("mustChange") === "true" };
  const present = await control.call("service.get", { ref }, signal);
  const warnings = await writeService(exchange, sent, present.spec, args =>
    control.call("service.update", { ...args, ref, version, ...options }, signal),
  );
  exchange.reply(200, { Warnings: warnings.length > 0 ? warnings : null });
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
    help: "Returns who set the current spec of the service, and when. `null` if that is not known.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/verdicts",
    page: "read",
    operation: "service.verdicts",
    query: { service: textParam() },
    args: ({ query }) => ({ ref: query.service }),
    help: "Returns whether each service works, with the reason. `?service=ID` selects one.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/reports/services",
    operation: "service.reports",
    query: { services: textParam(), stack: textParam() },
    help: "Returns the condition of each service as a code. `?services=A,B` and `?stack=NAME` select some.",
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
      "published ports of these specs, all at once, so that they can exchange ports. Nothing else " +
      'in the services changes. With `"HostNames": true`, the label `swarmd.host` changes too.',
  }),
] as const satisfies readonly ApiRoute[];
