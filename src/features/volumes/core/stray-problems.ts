import type { Problem } from "../../../model/answers/problem.ts";
import { readService } from "../../../model/service/read-service.ts";
import {
  type OldContainer,
  type Rival,
  retiredName,
} from "../../../model/state/stray-containers.ts";
import type { StateView } from "../../../model/state/view.ts";

/** The problems of containers that belong to no task, as their nodes report them. */

type Finding = Pick<Problem, "level" | "text" | "detail" | "command">;

export function strayProblems(view: StateView): readonly Problem[] {
  const problems = new Map<string, Problem>();
  for (const { id, status, description } of view.table("nodes").all()) {
    if (status.state !== "ready" || description === null) continue;
    const { hostname, rivals = [], oldContainers = [] } = description;
    const add = ({ name, service }: Rival | OldContainer, finding: Finding): void => {
      const key = `stray/${id}/${name}`;
      problems.set(key, { ...finding, key, kind: "data", link: "#/storage", owner: service });
    };
    // A node does not know which projects the cluster has.
    for (const old of oldContainers)
      if (readService(view.serviceByName(old.service)?.spec).isCompose)
        add(old, oldFinding(old, hostname));
    for (const rival of rivals) add(rival, rivalFinding(rival, hostname));
  }
  return [...problems.values()];
}

function stopForGood(name: string): string {
  return `docker update --restart=no ${name} && docker stop ${name}`;
}

function rivalFinding({ name, service, volume, is }: Rival, host: string): Finding {
  const what =
    is === "old container" ? `An old container of ${service}` : "A second database server";
  return {
    level: "urgent",
    text: `${what} runs on volume ${volume}: ${name} on ${host}`,
    detail: `Two writers destroy data, so no task of ${service} starts beside it. Stop it on ${host}`,
    command: stopForGood(name),
  };
}

const HARM_TEXTS: Readonly<Record<OldContainer["harm"], string>> = {
  runs: "still runs",
  "starts by itself": "starts again with the next reboot",
  "has the name": "still has the service's container_name",
};

function oldFinding(old: OldContainer, host: string): Finding {
  const { name, service, harm } = old;
  const retired = retiredName(old);
  const rename = retired === name ? "" : ` && docker rename ${name} ${retired}`;
  return {
    level: harm === "runs" ? "urgent" : "warning",
    text: `Container ${name} of docker compose on ${host} ${HARM_TEXTS[harm]}`,
    detail: `${service} has taken its place. Remove it, or run this on ${host}`,
    command: stopForGood(name) + rename,
  };
}
