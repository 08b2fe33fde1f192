import { servicesOfStack, visibleServices } from "../../../control/core/lookup.ts";
import { isEngineSocket } from "../../../model/service/host-power.ts";
import { readService } from "../../../model/service/read-service.ts";
import { stackOf } from "../../../model/state/stack-names.ts";
import type { StateView } from "../../../model/state/view.ts";

/**
 * Warns if the stack shares a network with a *watcher* of another project: a proxy such as Traefik that
 * finds its sites through Docker's socket, and so misses the containers on other hosts. The note names
 * only the shared network, because the user may not be allowed to see the other project.
 */
export function watcherNotes(view: StateView, stack: string): readonly string[] {
  const own = new Set(
    servicesOfStack(view, stack).flatMap(({ spec }) =>
      readService(spec).networks.map(({ Target }) => Target),
    ),
  );
  const watched = [...visibleServices(view)].flatMap(({ spec }) => {
    const { labels, isGlobal, mounts, networks } = readService(spec);
    const hasSocket = mounts.some(
      ({ Type, Source = "" }) => Type === "bind" && isEngineSocket(Source),
    );
    const isWatcher = hasSocket && !isGlobal && stackOf(labels) !== stack;
    return isWatcher ? networks.map(({ Target }) => Target).filter(id => own.has(id)) : [];
  });
  return [...new Set(watched)].map(
    id =>
      `a service in network ${view.table("networks").get(id)?.spec.Name} reads Docker's socket, and sees ` +
      "only the containers of its own host. Constrain the services that it must find to that host " +
      "(node.hostname==HOST), or use the label swarmd.host instead of a proxy",
  );
}
