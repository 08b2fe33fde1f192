import { stackOf } from "../../../src/model/state/stack-names.ts";
import { plural } from "../../../src/model/text/amounts.ts";
import type { ApiNode } from "../../types.ts";
import type { Finding, SeenEngine } from "./findings.ts";
import { type OldSwarm, swarmServiceOf } from "./swarm.ts";

export function isAnonymous(volume: string): boolean {
  return /^[0-9a-f]{64}$/.test(volume);
}

export function summary({ nodes, services, networks, secrets, configs }: OldSwarm): string {
  const stacks = new Set(services.map(({ Spec }) => stackOf(Spec.Labels)).filter(Boolean));
  const counts = [
    plural(nodes.length, "node"),
    plural(stacks.size, "stack"),
    plural(services.length, "service"),
    plural(networks.length, "network"),
    plural(secrets.length, "secret"),
  ];
  return `The swarm has ${counts.join(", ")} and ${plural(configs.length, "config")}.\n`;
}

/** The named volumes of the running tasks: name, host and service. */
export function volumeRows(engines: readonly SeenEngine[]): readonly (readonly string[])[] {
  const rows = engines.flatMap(({ hostname, containers }) =>
    containers
      .filter(container => container.State === "running" && swarmServiceOf(container) !== "")
      .flatMap(container =>
        (container.Mounts ?? [])
          .filter(({ Type, Name = "" }) => Type === "volume" && !isAnonymous(Name))
          .map(({ Name }) => `${Name} ${hostname} ${swarmServiceOf(container)}`),
      ),
  );
  return [...new Set(rows)].sort().map(row => row.split(" "));
}

export function findingsText(findings: readonly Finding[]): string {
  const section = (title: string, blocks: boolean): string => {
    const items = findings
      .filter(finding => finding.blocks === blocks)
      .map(({ text, remedy }) => `- ${text}\n${remedy && `  ${remedy}\n`}`);
    return items.length === 0 ? "" : `\n${title}\n${[...new Set(items)].join("")}`;
  };
  return section("Notes:", false) + section("To resolve first:", true);
}

export function removalAdvice({ ID, Spec }: ApiNode): string {
  const demote = Spec.Role === "manager" ? `docker node demote ${ID} && ` : "";
  return `If it is permanently gone, run on a manager: ${demote}docker node rm --force ${ID}`;
}
