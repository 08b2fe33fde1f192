import { isSharedNetwork } from "../access/projects.ts";
import type { Service } from "../state/rows.ts";
import type { StateView } from "../state/view.ts";
import type { TRAEFIK_RULES } from "./options/traefik-labels.ts";
import { readService } from "./read-service.ts";
import { replicasOf } from "./replicas.ts";

/**
 * swarmd can act on the labels of Traefik and swarm-cronjob, so that a cluster can drop these tools. It
 * does so only if a user has turned that on, and the tool itself does not run in the cluster.
 */

/** The images that run each tool. */
const TOOLS = {
  cronjob: /(?:^|\/)swarm-cronjob(?:[:@]|$)/,
  traefik: /(?:^|\/)traefik(?:[:@]|$)/,
} as const;
export type ForeignLabels = keyof typeof TOOLS;

export const FOREIGN_LABELS: readonly string[] = Object.keys(TOOLS);

/** Whether the cluster is set to act on these labels (`swarmd update --foreign-labels`). */
export function understands(
  view: StateView,
  labels: ForeignLabels | typeof TRAEFIK_RULES,
): boolean {
  return [...view.table("cluster").all()].some(row => row.foreignLabels?.includes(labels));
}

/** Matches a socket, or a directory that contains the socket of Docker or swarmd. */
const SOCKET = /\.sock$|^(?:\/var)?\/run(?:\/docker|\/swarmd)?\/?$/;

function runsTool(service: Service, labels: ForeignLabels): boolean {
  const { image } = readService(service.spec);
  return !service.pendingDelete && replicasOf(service) !== 0 && TOOLS[labels].test(image);
}

function mountsSocket({ spec }: Service): boolean {
  return readService(spec).mounts.some(
    ({ Type, Source = "" }) => Type === "bind" && SOCKET.test(Source),
  );
}

/** Whether a change of the service may change the result of `toolIn`. */
export function concernsTool(service: Service, labels: ForeignLabels): boolean {
  return runsTool(service, labels) || mountsSocket(service);
}

/**
 * The service that runs the tool in this cluster. While it exists, swarmd ignores the labels of that
 * tool. The image alone does not count, because every project can run it: the tool needs Docker's API.
 */
export function toolIn(view: StateView, labels: ForeignLabels): Service | null {
  for (const service of view.table("services").all()) {
    if (!runsTool(service, labels)) continue;
    if (mountsSocket(service) || reachesSocketProxy(view, service)) return service;
  }
  return null;
}

/** Whether the service is on a private network with one that mounts the socket. */
function reachesSocketProxy(view: StateView, { spec }: Service): boolean {
  const isPrivate = (id: string): boolean => {
    const { Name = "", Attachable = false } = view.table("networks").get(id)?.spec ?? {};
    return !isSharedNetwork({ name: Name, attachable: Attachable });
  };
  const own = readService(spec)
    .networks.map(({ Target }) => Target)
    .filter(isPrivate);
  const proxies = view.table("services").unordered().filter(mountsSocket);
  return proxies.some(proxy =>
    readService(proxy.spec).networks.some(({ Target }) => own.includes(Target)),
  );
}
