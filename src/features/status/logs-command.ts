import { MS_PER_MINUTE, MS_PER_S } from "../../base/units.ts";
import type { Incident } from "../../model/node/incidents.ts";
import { releasesOf } from "../../model/state/releases.ts";
import { hostnameOf } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";

const PLAIN_NAME = /^\w[\w.-]*$/;

function timeText(seconds: number): string {
  return new Date(seconds * MS_PER_S).toISOString().replace(".000", "");
}

/**
 * The command that shows an incident's logs, for the API's field `command`. Empty if there is none. Users
 * paste it into a shell, and a compromised node could report any name, so names are checked.
 */
export function logsCommand(
  view: StateView,
  { owner, topic, by, atMs, untilMs }: Incident,
): string {
  const [since = 0, until = 0] = [atMs - MS_PER_MINUTE, untilMs + MS_PER_MINUTE].map(ms =>
    Math.round(ms / MS_PER_S),
  );
  const period = `-t --since ${timeText(since)} --until ${timeText(until)}`;
  // The owner is the name of a service, a volume or a stack. It is empty for the incident of a host.
  const service = view.serviceByName(owner) ?? view.servicesMounting(owner)[0];
  if (service !== undefined) return `swarmd logs ${period} ${service.spec.Name}`;
  const [release] = releasesOf(view, owner);
  if (release !== undefined) return `swarmd compose -p ${release.stack} logs ${period}`;
  // The service was removed, but its logs are kept.
  if (PLAIN_NAME.test(owner)) return `swarmd logs ${period} ${owner}`;
  // The host is the one whose id is in the topic, or else the one that has recorded the incident.
  const [node] = [...topic.split("/"), by].flatMap(id => view.table("nodes").get(id) ?? []);
  if (node === undefined || owner !== "") return "";
  const name = PLAIN_NAME.test(hostnameOf(node)) ? hostnameOf(node) : node.id;
  return `swarmd host ssh ${name} journalctl --since @${since} --until @${until}`;
}
