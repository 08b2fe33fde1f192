import { taskDto } from "../dto/task.ts";
import type { Exchange } from "../exchange.ts";
import { replyList } from "../http/json-list.ts";
import { filtersParam } from "../http/query.ts";
import type { ApiRoute } from "../route.ts";

async function list(exchange: Exchange): Promise<void> {
  const filters = filtersParam(exchange.query);
  const tasks = await exchange.run("task.list", { filters });
  await replyList(exchange.response, tasks, taskDto);
}

async function inspect(exchange: Exchange): Promise<void> {
  const ref = exchange.param("ref");
  exchange.reply(200, taskDto(await exchange.run("task.get", { ref })));
}

export const TASK_ROUTES = [
  { method: "GET", pattern: "/tasks", access: "operations", handler: list },
  { method: "GET", pattern: "/tasks/{ref}", access: "operations", page: "read", handler: inspect },
] as const satisfies readonly ApiRoute[];
