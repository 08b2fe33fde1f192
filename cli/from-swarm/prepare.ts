import { specsById } from "../../src/model/state/old-swarm.ts";
import { fingerprint } from "../../src/system/fingerprint.ts";
import type { ApiClient } from "../client.ts";
import { agrees } from "../confirm.ts";
import { CliError } from "../errors.ts";
import { formatTable } from "../format/table.ts";
import { checkNetwork } from "../hosts/check.ts";
import { isMember } from "../hosts/core/facts.ts";
import { confirmPlan } from "../hosts/firewall.ts";
import {
  copyObjects,
  findingsOfReplaced,
  rehearseServices,
  type ServiceCopy,
  serviceCopies,
} from "./copy.ts";
import { surveyFindings } from "./core/findings.ts";
import { type Choices, movedServices, type OldSwarm } from "./core/swarm.ts";
import { summary, volumeRows } from "./core/words.ts";
import {
  type FormOptions,
  findingsOfHosts,
  findingsOfNodes,
  formCluster,
  passFirewalls,
  takeoverTable,
} from "./form.ts";
import { findImages } from "./images.ts";
import { readEngine, readSwarm } from "./read.ts";
import {
  openHosts,
  readProgress,
  report,
  requireAll,
  swarmManager,
  type Takeover,
  tell,
} from "./takeover.ts";

/** Everything before the switch: plan, form, copy and ask. No task stops. */

export interface PrepareOptions extends FormOptions {
  readonly choices: Choices;
  /** By name, in base64. */
  readonly givenSecrets: ReadonlyMap<string, string>;
}

/** What the switch needs. */
export interface Prepared {
  readonly old: OldSwarm;
  readonly manager: ApiClient;
  readonly choices: Choices;
  /** Those that the cluster does not have yet. */
  readonly copies: readonly ServiceCopy[];
}

/** Returns null if the user does not want to switch now. */
export async function prepare(
  takeover: Takeover,
  options: PrepareOptions,
): Promise<Prepared | null> {
  const { context, fleet, hosts, isDryRun, isSure } = takeover;
  const old = await readSwarm(swarmManager(takeover));
  const progress = await readProgress(takeover);
  const { choices, givenSecrets } = options;
  const ofNodes = findingsOfNodes(takeover, old, progress);
  const firewalls = await passFirewalls(takeover, old, options);
  const ofHosts = await findingsOfHosts(takeover, old, progress, options);
  const engines = await Promise.all(hosts.map(host => readEngine(host, "swarm", old.networks)));
  const services = movedServices(old, choices);
  const images = await findImages(takeover, services);
  const replaced = progress === null ? [] : await findingsOfReplaced(progress.manager, old);
  context.out(`${summary(old)}\n${takeoverTable(takeover, progress)}`);
  const volumes = volumeRows(engines);
  if (volumes.length > 0)
    context.out(`\n${formatTable(["VOLUME", "STAYS ON", "SERVICE"], volumes)}`);
  report(takeover, [
    ...ofNodes,
    ...ofHosts,
    ...surveyFindings({ old, engines, choices }),
    ...images.findings,
    ...replaced,
  ]);
  context.out("\n");
  if (isDryRun) return null;
  if (!isSure && (replaced.length > 0 || !hosts.every(({ facts }) => isMember(facts)))) {
    await confirmPlan(
      context,
      "Form the cluster beside the swarm, and copy its objects? Nothing stops.",
      firewalls,
    );
  }

  const manager = await formCluster(takeover, old, progress, options);
  tell(takeover, "copy node labels, networks, secrets and configs");
  const copying = { old, manager, choices, givenSecrets };
  await copyObjects(takeover, copying);
  if (await checkNetwork(context, manager)) {
    throw new CliError("the network between the hosts has problems. No service was stopped");
  }
  report(takeover, await rehearseServices(copying));
  const question =
    "Switch now? All containers of the swarm stop, and start again on the same hosts.";
  if (!isSure && !(await agrees(context, question))) {
    context.out("The swarm still runs everything. To switch, run this command again.\n");
    return null;
  }

  const copies = await serviceCopies(copying, services, images);
  const now = await readSwarm(swarmManager(takeover));
  if (fingerprint(copied(now)) === fingerprint(copied(old)))
    return { old: now, manager, choices, copies };
  context.out("\nThe swarm has changed meanwhile. This is the new plan.\n");
  const again = { ...takeover, hosts: await openHosts(fleet) };
  requireAll(again);
  return prepare(again, options);
}

/** All that the plan and the copies depend on. */
function copied({ nodes, services, secrets, configs, networks }: OldSwarm): unknown {
  return {
    specs: specsById([...nodes, ...services, ...secrets, ...configs]),
    networks: networks.map(({ Id }) => Id).sort(),
    states: specsById([
      ...nodes.map(({ ID, Status }) => ({ ID, Spec: Status.State })),
      ...services.map(({ ID, UpdateStatus, JobStatus }) => ({
        ID,
        Spec: [UpdateStatus?.State, JobStatus?.JobIteration],
      })),
    ]),
  };
}
