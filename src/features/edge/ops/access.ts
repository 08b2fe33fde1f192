import {
  otherProjects,
  suits,
  suitsPerson,
  usedRoutes,
} from "../../../control/access/host-names.ts";
import type { Asked } from "../../../control/access/powers.ts";
import { hostInUse, hostOutside } from "../../../control/access/refusals.ts";
import { sees, shownText } from "../../../control/access/sight.ts";
import type { EdgeView } from "../../../model/answers/edge-view.ts";
import { routesAt } from "../../../model/service/host-routes.ts";
import { type HostRoute, hostName, siteName } from "../../../model/service/options/host-names.ts";
import { wildcardOf } from "../../../model/state/edge.ts";

/** The access rules of the edge's operations, for users who have rights only in some projects. */

/** Refuses to import a certificate that would also serve other projects. The name may begin with `*.`. */
export function checkImport<Args extends { readonly name: string }>(
  asked: Asked,
  args: Args,
): Args {
  const { person } = asked;
  const name = args.name.toLowerCase().replace(/\.$/, "");
  if (!suitsPerson(person, name, "deploy")) throw hostOutside(person, args.name);
  const isCovered = ({ host }: HostRoute): boolean => name === host || name === wildcardOf(host);
  const covered = usedRoutes(asked, "deploy").filter(isCovered);
  // No route uses the name yet, but another project would be allowed to.
  const isContested =
    covered.length === 0 && otherProjects(person).some(other => suits(other, name));
  if (isContested || covered.some(({ isOwn }) => !isOwn)) throw hostInUse(args.name);
  return args;
}

/** Lets users with a service at the name order its certificate, unless that replaces a shared import. */
export function checkRetry<Args extends { readonly name: string }>(asked: Asked, args: Args): Args {
  const host = hostName(args.name) ?? args.name;
  const atHost = usedRoutes(asked, "deploy").filter(route => route.host === host);
  // Without a service at the name, the user needs the same right as for an import.
  if (!atHost.some(({ isOwn }) => isOwn)) return checkImport(asked, args);
  const isImported = asked.view.table("certificates").get(host)?.imported === true;
  if (isImported && atHost.some(({ isOwn }) => !isOwn)) throw hostInUse(args.name);
  return args;
}

/** Refuses maintenance for a name that others use too, because it closes all services of the name. */
export function checkMaintenance<Args extends { readonly name: string }>(
  asked: Asked,
  args: Args,
): Args {
  const host = siteName(args.name) ?? args.name;
  const atHost = routesAt(usedRoutes(asked, "deploy"), host);
  // Without a service at the name, the user needs the same right as for an import. The check throws if not.
  if (!atHost.some(({ isOwn }) => isOwn)) checkImport(asked, args);
  if (atHost.some(({ isOwn }) => !isOwn)) throw hostInUse(args.name);
  return args;
}

export function shownEdge(asked: Asked, edge: EdgeView): EdgeView {
  return {
    ...edge,
    sites: edge.sites
      .filter(({ service }) => sees(asked, service))
      .map(site => ({ ...site, problem: shownText(asked, site.problem) })),
    traefikNote: shownText(asked, edge.traefikNote),
  };
}
