import { withDeadline } from "../../base/deadline.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import { askEngine } from "../../engine/engine-client.ts";
import { boundedText, fieldsOf, itemsOf } from "../../model/api/untrusted.ts";
import { formatApiVersion } from "../../model/api/version.ts";
import { CONTAINER_LIST_PATH } from "../../model/node/container-requests.ts";
import type { Node } from "../../model/state/rows.ts";
import type { Exchange } from "../exchange.ts";
import { managerOf } from "../node-state.ts";
import { hideOwnMarks } from "./own-marks.ts";

const TIMEOUT_MS = 5_000;
const CONTAINERS_MAX = 100_000;

/** The containers of the tasks on one host, as its Engine lists them. */
export interface HostContainers {
  readonly node: Node;
  readonly containers: readonly Readonly<Record<string, unknown>>[];
  /** Why the host has not answered; null if it has. */
  readonly problem: string | null;
}

/** Asks all hosts at once. Throws invalid_argument if an Engine refuses the query. */
export function containersOfHosts(
  exchange: Exchange,
  nodes: readonly Node[],
  query: Readonly<Record<string, string>>,
): Promise<readonly HostContainers[]> {
  const { deps, version, signal } = exchange;
  const { tunnels } = managerOf(deps);
  const url = `/v${formatApiVersion(version)}${CONTAINER_LIST_PATH}?${new URLSearchParams(query)}`;
  const ask = async ({ id, status }: Node, deadline: AbortSignal) => {
    if (status.state === "down") throw new SwarmError("unavailable", "it is down");
    const stream = await tunnels.open(id, { kind: "engine" }, deadline);
    const answer = await askEngine({ createConnection: () => stream }, "GET", url, {
      signal: deadline,
    });
    // Clients do not see the label and the image tags that swarmd adds for its own use.
    const text = hideOwnMarks(answer.body.toString("utf8"));
    if (answer.status === 200) return containersIn(text);
    throw refusalOf(answer.status, text);
  };
  return Promise.all(
    nodes.map(async node => {
      try {
        const containers = await withDeadline(
          deps.clock,
          "the list",
          TIMEOUT_MS,
          signal,
          deadline => ask(node, deadline),
        );
        return { node, containers, problem: null };
      } catch (error) {
        signal.throwIfAborted();
        // A bad query fails the whole request. Any other failure concerns only this host.
        if (isSwarmError(error, "invalid_argument")) throw error;
        return { node, containers: [], problem: errorMessage(error) };
      }
    }),
  );
}

function containersIn(json: string): HostContainers["containers"] {
  return itemsOf(JSON.parse(json), CONTAINERS_MAX, fieldsOf);
}

function refusalOf(status: number, json: string): SwarmError {
  const message = boundedText(fieldsOf(JSON.parse(json))["message"]);
  return new SwarmError(status === 400 ? "invalid_argument" : "unavailable", message);
}
