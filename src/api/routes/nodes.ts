import { nodeDto } from "../dto/node.ts";
import type { Exchange } from "../exchange.ts";
import { replyList } from "../http/json-list.ts";
import { badVersion, boolParam, filtersParam, versionParam } from "../http/query.ts";
import { type ApiRoute, operationRoute } from "../route.ts";

async function list(exchange: Exchange): Promise<void> {
  const filters = filtersParam(exchange.query);
  const [nodes, managers] = await Promise.all([
    exchange.run("node.list", { filters }),
    exchange.run("manager.list", {}),
  ]);
  const byNode = new Map(managers.map(manager => [manager.nodeId, manager]));
  await replyList(exchange.response, nodes, view =>
    nodeDto(view, byNode.get(view.node.id) ?? null),
  );
}

async function inspect(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  const view = await exchange.run("node.get", { ref });
  const managers = await exchange.run("manager.list", {});
  const manager = managers.find(({ nodeId }) => nodeId === view.node.id) ?? null;
  exchange.reply(200, nodeDto(view, manager));
}

async function update(exchange: Exchange): Promise<void> {
  const args = {
    ref: exchange.param("ref"),
    spec: await exchange.jsonObject("swarm.NodeSpec"),
    version: versionParam(exchange.query, badVersion("node")),
  };
  await exchange.run("node.update", args);
  exchange.replyEmpty(200);
}

async function remove(exchange: Exchange): Promise<void> {
  const args = { ref: exchange.param("ref"), force: boolParam(exchange.query, "force") };
  await exchange.run("node.remove", args);
  exchange.replyEmpty(200);
}

export const NODE_ROUTES = [
  { method: "GET", pattern: "/nodes", access: "operations", handler: list },
  { method: "GET", pattern: "/nodes/{ref}", access: "operations", page: "read", handler: inspect },
  {
    method: "POST",
    pattern: "/nodes/{ref}/update",
    access: "operations",
    page: "write",
    handler: update,
  },
  { method: "DELETE", pattern: "/nodes/{ref}", access: "operations", handler: remove },
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/managers",
    page: "read",
    operation: "manager.list",
    help: "Returns the managers as the leader knows them.",
  }),
] as const satisfies readonly ApiRoute[];
