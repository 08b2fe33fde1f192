import { SECRET_SPEC_SHAPE } from "../../model/api/api-shapes.ts";
import { configDto, secretDto } from "../dto/secret.ts";
import type { Exchange } from "../exchange.ts";
import { replyList } from "../http/json-list.ts";
import { boolParam, filtersParam, versionParam } from "../http/query.ts";
import { type ApiRoute, operationRoute } from "../route.ts";

async function listSecrets(exchange: Exchange): Promise<void> {
  const filters = filtersParam(exchange.query);
  const control = exchange.control();
  const secrets = await control.call("secret.list", { filters }, exchange.signal);
  await replyList(exchange.response, secrets, secretDto);
}

async function inspectSecret(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  const secret = await exchange.run("secret.get", { ref });
  exchange.reply(200, secretDto(secret));
}

async function createSecret(exchange: Exchange): Promise<void> {
  const spec = await exchange.jsonObject("swarm.SecretSpec");
  const control = exchange.control();
  const args = { id: exchange.deps.ids.newId(), spec };
  const { id } = await control.call("secret.create", args, exchange.signal);
  exchange.reply(201, { ID: id });
}

async function updateSecret(exchange: Exchange): Promise<void> {
  const args = {
    ref: exchange.param("ref"),
    spec: await exchange.jsonObject("swarm.SecretSpec"),
    version: versionParam(exchange.query, () => "invalid secret version"),
  };
  const control = exchange.control();
  await control.call("secret.update", args, exchange.signal);
  exchange.replyEmpty(200);
}

async function removeSecret(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  await exchange.run("secret.remove", { ref });
  exchange.replyEmpty(204);
}

async function listConfigs(exchange: Exchange): Promise<void> {
  const filters = filtersParam(exchange.query);
  const control = exchange.control();
  const configs = await control.call("config.list", { filters }, exchange.signal);
  await replyList(exchange.response, configs, configDto);
}

async function inspectConfig(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  const config = await exchange.run("config.get", { ref });
  exchange.reply(200, configDto(config));
}

async function createConfig(exchange: Exchange): Promise<void> {
  const spec = await exchange.jsonObject("swarm.ConfigSpec");
  const control = exchange.control();
  const args = { id: exchange.deps.ids.newId(), spec };
  const { id } = await control.call("config.create", args, exchange.signal);
  exchange.reply(201, { ID: id });
}

async function updateConfig(exchange: Exchange): Promise<void> {
  const args = {
    ref: exchange.param("ref"),
    spec: await exchange.jsonObject("swarm.ConfigSpec"),
    version: versionParam(exchange.query, () => "invalid config version"),
  };
  const control = exchange.control();
  await control.call("config.update", args, exchange.signal);
  exchange.replyEmpty(200);
}

async function removeConfig(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  await exchange.run("config.remove", { ref });
  exchange.replyEmpty(204);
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
  { method: "POST", pattern: "/secrets/create", access: "operations", handler: createSecret },
  {
    method: "GET",
    pattern: "/secrets/{ref}",
    access: "operations",
    isLogged: true,
    handler: inspectSecret,
  },
  { method: "POST", pattern: "/secrets/{ref}/update", access: "operations", handler: updateSecret },
  { method: "DELETE", pattern: "/secrets/{ref}", access: "operations", handler: removeSecret },
  { method: "GET", pattern: "/configs", access: "operations", handler: listConfigs },
  { method: "POST", pattern: "/configs/create", access: "operations", handler: createConfig },
  { method: "GET", pattern: "/configs/{ref}", access: "operations", handler: inspectConfig },
  { method: "POST", pattern: "/configs/{ref}/update", access: "operations", handler: updateConfig },
  { method: "DELETE", pattern: "/configs/{ref}", access: "operations", handler: removeConfig },
] as const satisfies readonly ApiRoute[];
