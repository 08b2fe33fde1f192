import { SECRET_SPEC_SHAPE } from "../../model/api/api-shapes.ts";
import { configDto, secretDto } from "../dto/secret.ts";
import type { Exchange, Handler } from "../exchange.ts";
import { replyList } from "../http/json-list.ts";
import { boolParam, filtersParam, versionParam } from "../http/query.ts";
import { type ApiRoute, operationRoute } from "../route.ts";

async function listSecrets(exchange: Exchange): Promise<void> {
  const filters = filtersParam(exchange.query);
  const secrets = await exchange.run("secret.list", { filters });
  await replyList(exchange.response, secrets, secretDto);
}

async function inspectSecret(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  const secret = await exchange.run("secret.get", { ref });
  exchange.reply(200, secretDto(secret));
}

async function listConfigs(exchange: Exchange): Promise<void> {
  const filters = filtersParam(exchange.query);
  const configs = await exchange.run("config.list", { filters });
  await replyList(exchange.response, configs, configDto);
}

async function inspectConfig(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  const config = await exchange.run("config.get", { ref });
  exchange.reply(200, configDto(config));
}

/** The routes that create, update and remove. `goType` is Docker's name for the body in error messages. */
function writeRoutes(noun: "secret" | "config", goType: string) {
  const create: Handler = async exchange => {
    const spec = await exchange.jsonObject(goType);
    const { id } = await exchange.run(`${noun}.create`, { id: exchange.deps.ids.newId(), spec });
    exchange.reply(201, { ID: id });
  };
  const update: Handler = async exchange => {
    const spec = await exchange.jsonObject(goType);
    const version = versionParam(exchange.query, () => `invalid ${noun} version`);
    await exchange.run(`${noun}.update`, { ref: exchange.param("ref"), spec, version });
    exchange.replyEmpty(200);
  };
  const remove: Handler = async exchange => {
    await exchange.run(`${noun}.remove`, { ref: exchange.param("ref") });
    exchange.replyEmpty(204);
  };
  return [
    { method: "POST", pattern: `/${noun}s/create`, access: "operations", handler: create },
    { method: "POST", pattern: `/${noun}s/{ref}/update`, access: "operations", handler: update },
    { method: "DELETE", pattern: `/${noun}s/{ref}`, access: "operations", handler: remove },
  ] as const;
}

/** `secrets` and `configs` have the same route for new versions. */
function versionRoute<const Table extends "secrets" | "configs">(table: Table) {
  return operationRoute({
    method: "POST",
    pattern: `/swarmd/v1/${table}/versions`,
    operation: "object.revise",
    query: { roll: boolParam },
    body: SECRET_SPEC_SHAPE,
    args: ({ body, query }, { deps }) => ({
      id: deps.ids.newId(),
      table,
      spec: body,
      rolls: query.roll,
    }),
    help:
      "Takes a spec with its content, and makes it the newest version of that name. " +
      "`?roll=true`: also updates the services that have another version.",
  });
}

export const SECRET_ROUTES = [
  versionRoute("secrets"),
  versionRoute("configs"),
  {
    method: "GET",
    pattern: "/secrets",
    access: "operations",
    isLogged: true,
    handler: listSecrets,
  },
  {
    method: "GET",
    pattern: "/secrets/{ref}",
    access: "operations",
    isLogged: true,
    handler: inspectSecret,
  },
  { method: "GET", pattern: "/configs", access: "operations", handler: listConfigs },
  { method: "GET", pattern: "/configs/{ref}", access: "operations", handler: inspectConfig },
  ...writeRoutes("secret", "swarm.SecretSpec"),
  ...writeRoutes("config", "swarm.ConfigSpec"),
] as const satisfies readonly ApiRoute[];
