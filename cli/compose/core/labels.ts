import type { Labels } from "../../../src/model/api/service-spec.ts";
import { COMPOSE_LABEL } from "../../../src/model/service/options/compose.ts";
import { DATA_LABEL } from "../../../src/model/service/options/data.ts";
import { HOST_LABEL } from "../../../src/model/service/options/host-names.ts";
import type { ComposeFile, ComposeService } from "../../compose-file/core/model.ts";
import type { Differ } from "./notes.ts";
import { isGlobal, withServices } from "./services.ts";
import { localVolumes } from "./storage.ts";

const OWN_PREFIX = "swarmd.";
/** The name and the path of an entry that has no port. */
const WITHOUT_PORT = /(?<=^|,)(\s*[^:/,\s]+)(?=\s*(?:\/|,|$))/g;

export function exposedTcpPorts({ expose = [] }: ComposeService): readonly string[] {
  return expose.flatMap(port => /^(\d+(?:-\d+)?)(?:\/tcp)?$/.exec(port)?.[1] ?? []);
}

function tcpTargets(service: ComposeService): readonly string[] {
  const published = (service.ports ?? [])
    .filter(({ protocol = "tcp" }) => protocol === "tcp")
    .map(({ target }) => String(target));
  return [...new Set([...published, ...exposedTcpPorts(service)])];
}

function withHostPort(labels: Labels, service: ComposeService, differ: Differ): Labels {
  const hosts = labels[HOST_LABEL] ?? "";
  const targets = tcpTargets(service);
  if (hosts.search(WITHOUT_PORT) < 0 || targets.length === 0) return labels;
  const only = targets.join();
  if (/^\d+$/.test(only))
    return { ...labels, [HOST_LABEL]: hosts.replace(WITHOUT_PORT, `$1:${only}`) };
  if (!targets.includes("80"))
    differ(`${HOST_LABEL} leads to port 80. Write NAME:PORT for one of ${targets.join(", ")}`);
  return labels;
}

/** Moves swarmd's labels from the containers to the services, and adds those that each project has. */
export function withLabels(file: ComposeFile, differ: Differ): ComposeFile {
  return withServices(file, (service, name) => {
    const { labels = {}, deploy = {} } = service;
    const own = Object.entries(labels).filter(([key]) => key.startsWith(OWN_PREFIX));
    const hasData = localVolumes(file, service).length > 0 && !isGlobal(service);
    const all = {
      ...(hasData ? { [DATA_LABEL]: "keep" } : {}),
      ...Object.fromEntries(own),
      ...deploy.labels,
      [COMPOSE_LABEL]: "true",
    };
    return {
      ...service,
      labels: Object.fromEntries(
        Object.entries(labels).filter(([key]) => !key.startsWith(OWN_PREFIX)),
      ),
      deploy: {
        ...deploy,
        labels: withHostPort(all, service, line => differ(`service ${name}: ${line}`)),
      },
    };
  });
}
