import { DATA_LABEL } from "../../../../src/model/service/options/data.ts";
import { LEAVE_LABEL } from "../../../../src/model/service/options/left-data.ts";
import { PRE_START_LABEL } from "../../../../src/model/service/options/pre-start.ts";
import { changed, type Dict, dictOf, eachOf, isDict, listOf, without } from "../dict.ts";
import type { Faults } from "../faults.ts";
import { DEFAULT_NETWORK } from "../names.ts";
import { mergeProjects } from "./merge.ts";

/** The hooks of services. `pre_start` becomes jobs, so that it runs once however many replicas start. */

const EXEC_KEYS = ["command", "environment", "privileged", "user", "working_dir"];
/** The keys of a service that do not describe its container. A `pre_start` hook may have all others. */
const OF_SERVICES = [
  ...["attach", "build", "container_name", "depends_on", "deploy", "develop", "expose", "extends"],
  ...["external_links", "healthcheck", "links", "ports", "post_start", "pre_start", "pre_stop"],
  ...["profiles", "provider", "restart", "scale", "stdin_open", "tty"],
];
const IS_KEY_OF: Readonly<Record<string, (key: string) => boolean>> = {
  pre_start: key => !OF_SERVICES.includes(key),
  post_start: key => EXEC_KEYS.includes(key),
  pre_stop: key => EXEC_KEYS.includes(key),
};
/** What identifies a service on a network. */
const ADDRESSES = ["aliases", "ipv4_address", "ipv6_address", "link_local_ips", "mac_address"];
/** Labels that would give a job the sites, checks or schedule of its service. */
const SERVICE_LABEL = /^(?:swarmd|swarm\.cronjob|traefik)\./;

/** A hook has the volumes of its service, so it shares what the service says of their data. */
function dataLabelsOf(labels: Dict): Dict {
  const isDisposable = labels[DATA_LABEL] === "disposable";
  return picked(labels, [LEAVE_LABEL, ...(isDisposable ? [DATA_LABEL] : [])]);
}

function faultOf(kind: string, hook: unknown): string | null {
  if (!isDict(hook)) return "each hook must be a mapping with a command";
  const { command, entrypoint, image, environment = {}, per_replica: perReplica = false } = hook;
  const unknown = Object.keys(hook).find(key => !IS_KEY_OF[kind]?.(key) && !key.startsWith("x-"));
  if (unknown !== undefined) return `a hook has no key ${unknown}`;
  if (String(perReplica) !== "false") return "per_replica is not supported, as in docker compose";
  if (!isDict(environment)) return "environment must be a mapping or a list of NAME=VALUE";
  const hasCommand = (typeof command === "string" || Array.isArray(command)) && command.length > 0;
  return hasCommand || (entrypoint ?? image) !== undefined ? null : "each hook needs a command";
}

function checkHooks(name: string, service: Dict, faults: Faults): void {
  for (const kind of Object.keys(IS_KEY_OF)) {
    const hooks = service[kind] ?? [];
    const found = Array.isArray(hooks)
      ? hooks.map(hook => faultOf(kind, hook))
      : ["it must be a list"];
    for (const fault of found)
      if (fault !== null)
        faults.add(["services", name, kind], `services.${name}.${kind}: ${fault}`);
  }
}

function picked(dict: Dict, keys: readonly string[]): Dict {
  return Object.fromEntries(Object.entries(dict).filter(([key]) => keys.includes(key)));
}

/** The hook merged over the container of its service, like a second compose file. */
function jobOf(name: string, service: Dict, hook: Dict): Dict {
  // A reservation would have to fit beside that of the service, which may still run. A limit of swap is
  // invalid without one of memory, and those in `deploy` are not inherited.
  const unfit = ["mem_reservation", ...(service["mem_limit"] ? [] : ["memswap_limit"])];
  const inherited = {
    ...(hook["networks"] !== undefined && { networks: { [DEFAULT_NETWORK]: null } }),
    ...without(service, [...OF_SERVICES, ...unfit]),
    ...picked(service, hook["image"] === undefined ? ["build", "profiles"] : ["profiles"]),
    ...changed(service, "networks", networks =>
      eachOf(networks, network => (isDict(network) ? without(network, ADDRESSES) : network)),
    ),
    deploy: {
      ...picked(dictOf(service["deploy"]), ["placement"]),
      labels: {
        ...dataLabelsOf(dictOf(dictOf(service["deploy"])["labels"])),
        [PRE_START_LABEL]: name,
      },
    },
  };
  const asFile = (job: Dict): Dict => ({ services: { job } });
  const { services } = mergeProjects(asFile(inherited), asFile(without(hook, ["per_replica"])));
  return dictOf(dictOf(services)["job"]);
}

/** For the job of a hook, the name of its service in the file. */
export function ownerOfHook(service: Dict): string | undefined {
  const owner = dictOf(dictOf(service["deploy"])["labels"])[PRE_START_LABEL];
  return typeof owner === "string" ? owner : undefined;
}

/** Takes from the job of a hook the labels that only its service may have. `label_file` is read already. */
export function withoutServiceLabels(service: Dict): Dict {
  const { labels } = service;
  if (ownerOfHook(service) === undefined || !isDict(labels)) return service;
  const ofService = Object.keys(labels).filter(key => SERVICE_LABEL.test(key));
  return { ...service, labels: { ...without(labels, ofService), ...dataLabelsOf(labels) } };
}

/** The names of the jobs that run before a service, in their order. */
function jobNames(name: string, { pre_start: hooks }: Dict): readonly string[] {
  return listOf(hooks).map((_, index) => `${name}-pre-start${index === 0 ? "" : `-${index + 1}`}`);
}

/** Whether a name is that of the service, or of one of its jobs. */
export function belongsTo(name: string, service: string): boolean {
  return name === service || name.replace(/-pre-start(?:-\d+)?$/, "") === service;
}

/** Checks all hooks, and puts a chain of jobs between each service and its dependencies. */
export function withPreStartJobs(services: Dict, faults: Faults): Dict {
  const entries = Object.entries(services).flatMap(([name, service]): [string, unknown][] => {
    if (!isDict(service)) return [[name, service]];
    checkHooks(name, service, faults);
    const names = jobNames(name, service);
    for (const taken of names.filter(job => Object.hasOwn(services, job)))
      faults.add(
        ["services", taken],
        `the pre_start hook of ${name} needs the name ${taken}: rename that service`,
      );
    const after = (job: string | undefined): Dict =>
      job === undefined
        ? picked(service, ["depends_on"])
        : {
            depends_on: {
              ...dictOf(service["depends_on"]),
              [job]: { condition: "service_completed_successfully" },
            },
          };
    const jobs = listOf(service["pre_start"]).map((hook, index): [string, unknown] => [
      names[index] ?? name,
      { ...jobOf(name, service, dictOf(hook)), ...after(names[index - 1]) },
    ]);
    return [...jobs, [name, { ...without(service, ["pre_start"]), ...after(names.at(-1)) }]];
  });
  faults.check();
  return Object.fromEntries(entries);
}
