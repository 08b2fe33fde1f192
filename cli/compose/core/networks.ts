import { isDnsName } from "../../../src/model/api/validate-names.ts";
import { isEverywhere } from "../../../src/model/service/options/publish-address.ts";
import { scoped } from "../../../src/model/state/stack-names.ts";
import { uniqueName } from "../../../src/model/text/made-up-names.ts";
import { mainServiceOf } from "../../compose-file/core/companions.ts";
import { byText, type Dict, dictOf, mapValues, without } from "../../compose-file/core/dict.ts";
import { composeError, quoted } from "../../compose-file/core/errors.ts";
import { Faults } from "../../compose-file/core/faults.ts";
import { type ComposeFile, type ComposeService, networkOf } from "../../compose-file/core/model.ts";
import { DEFAULT_NETWORK } from "../../compose-file/core/names.ts";
import { parseAddress } from "../../compose-file/core/ports.ts";
import { ownerOfHook } from "../../compose-file/core/project/hooks.ts";
import { containerName, innerName } from "./names.ts";
import type { Differ } from "./notes.ts";
import type { Project } from "./project.ts";
import { serviceOfContainer, servicesOf, withServices } from "./services.ts";

/** Turns the networks of one host into those of a cluster, with all names that containers have there. */

/** The keys of the Engine's own networks. Those of a file cannot have this form. */
const OF_THE_ENGINE: Readonly<Record<string, Dict>> = {
  "/host": { name: "host", external: true },
  "/none": { name: "none", external: true },
};

/** `service:NAME` for the service that owns the network, also through other companions. */
function sharedMode(name: string, file: ComposeFile, project: string): string {
  const trail = new Set([name]);
  for (const member of trail) {
    const service = dictOf(file.services[member]);
    const [, container] = /^container:(.*)$/.exec(String(service["network_mode"])) ?? [];
    const main =
      container === undefined
        ? mainServiceOf(service)
        : serviceOfContainer(project, file, container);
    if (main !== null) trail.add(main);
    else if (container === undefined) return `service:${member}`;
    else
      throw composeError(
        `service ${member}: network_mode: the container ${quoted(container)} is not of this project`,
      );
  }
  throw composeError(`service ${name}: network_mode: the services share each other's network`);
}

function withMode(
  service: ComposeService,
  name: string,
  project: Project,
  differ: Differ,
): ComposeService {
  const { network_mode: mode = "", ...rest } = service;
  const { ports = [], networks = {} } = service;
  if (mode === "") return service;
  if (/^(?:service|container):/.test(mode)) {
    return { ...rest, network_mode: sharedMode(name, project.file, project.name) };
  }
  if (Object.keys(networks).length > 0) {
    throw composeError(`service ${name}: network_mode and networks conflict: use one of them`);
  }
  if (mode === "host" || mode === "none") {
    if (ports.length > 0)
      differ(`service ${name}: ignoring ports, as Docker does with network_mode ${mode}`);
    return { ...service, ports: [], networks: { [`/${mode}`]: null } };
  }
  if (mode === "bridge" || mode === "default") {
    differ(`service ${name}: joins the project's default network instead of the host's bridge`);
    return rest;
  }
  throw composeError(
    `service ${name}: network_mode ${quoted(mode)} is not supported. List it in networks`,
  );
}

/** The other names by which containers reach a service under `docker compose`. */
function aliasesOf(project: Project): (service: ComposeService, name: string) => readonly string[] {
  const text = JSON.stringify(project.file.services, (_key, item) =>
    typeof item === "bigint" ? "" : item,
  );
  const links = servicesOf(project.file).flatMap(([, service]) =>
    (service.links ?? []).map(link => link.split(":")),
  );
  return (service, name) => {
    const { container_name: container = "", hostname = "" } = service;
    const numbered = containerName(project.name, name);
    const all = [
      container || (text.includes(numbered) ? numbered : ""),
      // A hook has the host name of its service, and must not get its requests.
      hostname.includes("{{") || ownerOfHook(service) !== undefined ? "" : hostname,
      ...links.filter(([target]) => target === name).map(([, alias = ""]) => alias),
    ];
    const inner = innerName(project.name, name);
    return [name, ...all].filter(alias => alias !== "" && alias !== inner);
  };
}

function withAliases(service: ComposeService, aliases: readonly string[]): ComposeService {
  if (service.network_mode) return service;
  const { networks = {} } = service;
  const joined = Object.keys(networks).length > 0 ? networks : { [DEFAULT_NETWORK]: null };
  return {
    ...service,
    networks: mapValues(joined, attachment => ({
      ...attachment,
      aliases: [...new Set([...(attachment?.aliases ?? []), ...aliases])],
    })),
  };
}

/** The option of a bridge with the address at which its containers' ports are published by default. */
const BINDING_OPTION = "com.docker.network.bridge.host_binding_ipv4";

/**
 * Gives ports without an address that of `BINDING_OPTION`. The Engine publishes a container's ports on the
 * network of its default route: of those that are not internal, the first by name.
 */
function withBinding(
  service: ComposeService,
  name: string,
  project: Project,
  differ: Differ,
): ComposeService {
  const [gateway] = Object.keys(service.networks ?? {})
    .map(key => ({ key, ...networkOf(dictOf(project.file.networks[key])) }))
    .filter(({ internal }) => internal !== true)
    .map(network => ({ ...network, name: network.name || scoped(project.name, network.key) }))
    .sort((a, b) => byText(a.name, b.name));
  const address = parseAddress(String(gateway?.driver_opts?.[BINDING_OPTION] ?? ""));
  const { ports = [] } = service;
  if (isEverywhere(address) || ports.every(({ host_ip }) => host_ip)) return service;
  differ(
    `service ${name}: ports without an address are published at ${address}, as network ${gateway?.key} says`,
  );
  return { ...service, ports: ports.map(port => ({ ...port, host_ip: port.host_ip || address })) };
}

function overlay(key: string, dict: Dict, project: string, differ: Differ): Dict {
  const { driver = "", driver_opts: options = {}, external, name = "" } = networkOf(dict);
  if (external === true) return dict;
  if (!["", "bridge", "overlay"].includes(driver)) {
    throw composeError(
      `network ${key}: the driver ${driver} is not supported, because a cluster has overlay networks. ` +
        "Remove the driver, or use network_mode: host",
    );
  }
  const dropped =
    driver === "overlay" ? [] : Object.keys(options).filter(option => option !== "encrypted");
  const ignored = dropped.filter(option => option !== BINDING_OPTION);
  if (ignored.length > 0)
    differ(`network ${key}: it is an overlay network. Ignoring ${ignored.join(", ")}`);
  const full = name === "" ? scoped(project, innerName(project, key)) : name;
  const valid = name === "" || isDnsName(name) ? full : uniqueName(name);
  if (valid !== (name || scoped(project, key)))
    differ(`network ${key}: its name in the cluster is ${valid}`);
  const kept = without(options, dropped);
  return {
    ...without(dict, ["driver", "driver_opts"]),
    name: valid,
    ...(Object.keys(kept).length > 0 ? { driver_opts: kept } : {}),
  };
}

export function withNetworks(file: ComposeFile, project: Project, differ: Differ): ComposeFile {
  const faults = new Faults(file.locate);
  const aliases = aliasesOf(project);
  const changed = withServices(file, (service, name) => {
    const place = ["services", name, "network_mode"];
    const placed = faults.attempt(place, () => withMode(service, name, project, differ), service);
    const joined = withAliases(placed, aliases(service, name));
    return faults.attempt(
      ["services", name, "ports"],
      () => withBinding(joined, name, project, differ),
      joined,
    );
  });
  const used = new Set(
    servicesOf(changed).flatMap(([, { networks = {} }]) => Object.keys(networks)),
  );
  const networks = mapValues(file.networks, (dict, key) =>
    used.has(key)
      ? faults.attempt(["networks", key], () => overlay(key, dict, project.name, differ), dict)
      : dict,
  );
  faults.check();
  return { ...changed, networks: { ...networks, ...OF_THE_ENGINE } };
}
