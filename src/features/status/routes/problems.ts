import { type ApiRoute, ownRoute } from "../../../api/route.ts";
import { isSwarmError } from "../../../base/errors.ts";
import type { StatusOperations } from "../operations.ts";

const WITHOUT_LEADER = ["unavailable", "deadline_exceeded"] as const;

export const PROBLEM_ROUTES = [
  ownRoute({
    method: "GET",
    pattern: "/swarmd/v1/problems",
    access: "operations",
    page: "read",
    help: "Returns what needs attention, each with its reason and the next command. Needs no quorum.",
    answer: (_input, exchange) =>
      exchange
        .of<StatusOperations>()
        .run("problems.list", {})
        .catch((error: unknown) => {
          if (!WITHOUT_LEADER.some(code => isSwarmError(error, code))) throw error;
          return exchange.of<StatusOperations>().run("problems.local", {});
        }),
  }),
] as const satisfies readonly ApiRoute[];
