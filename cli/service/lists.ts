import { keyValue } from "../../src/base/text.ts";
import type { PortConfig } from "../../src/model/api/service-spec.ts";
import { addressesToRecord } from "../../src/model/service/exposure.ts";
import {
  nameOfPort,
  type PortName,
  withPublishAddresses,
} from "../../src/model/service/options/publish-address.ts";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { readEnvFile, variable } from "../variables.ts";
import { changeOptionList, OPTION_LISTS } from "./container-options.ts";
import {
  containerOf,
  type Draft,
  dnsConfig,
  endpoint,
  placement,
  reservations,
  type Section,
  specOf,
} from "./fields.ts";
import { type Flags, listOf } from "./flags.ts";
import {
  parseGenericResources,
  parsePreference,
  parsePublish,
  parseUlimit,
  usage,
} from "./parse.ts";
import { parseMount } from "./parse-mount.ts";
import { applyFiles, applyNetworks, type ListWords } from "./references.ts";

export function createWords(context: Pick<CliContext, "warn">, flags: Flags): ListWords {
  const fromFiles = listOf(flags, "env-file").flatMap(file => readEnvFile(context, file));
  return {
    add: name => [...(name === "env" ? fromFiles : []), ...listOf(flags, name)],
    remove: () => [],
  };
}

export function updateWords(flags: Flags): ListWords {
  return { add: name => listOf(flags, `${name}-add`), remove: name => listOf(flags, `${name}-rm`) };
}

type Change = (draft: Draft, words: ListWords) => void;

/** The rules by which a repeatable flag changes a list of the spec. */
interface ListRules<T> {
  /** Returns the items of one value of the flag. */
  readonly read: (flag: string, word: string) => readonly T[];
  /** An added item replaces those with its key. */
  readonly key: (item: T) => string;
  /** Whether the last of several values with the same key counts. Otherwise all are sent. */
  readonly lastCounts?: boolean;
  /** Returns the item's name in `--NAME-rm`. Absent: its key. */
  readonly removedAs?: (item: T) => string;
  /** Returns what one value of `--NAME-rm` removes. Absent: the value itself. */
  readonly readRemoved?: (flag: string, word: string) => readonly string[];
}

type ItemOf<L> = NonNullable<L> extends readonly (infer Item)[] ? Item : never;

/** Makes the change of a list that is the field `field` of a section. */
function list<S extends object, K extends keyof S>(
  name: string,
  section: Section<S>,
  field: K,
  rules: ListRules<ItemOf<S[K]>>,
): Change {
  const { read, key, removedAs = key, readRemoved = (_flag, word) => [word] } = rules;
  return (draft, words) => {
    const given = words.add(name).flatMap(word => read(name, word));
    const last = new Map(given.map(item => [key(item), item]));
    const added = rules.lastCounts === true ? [...last.values()] : given;
    const removed = words.remove(name).flatMap(word => readRemoved(`${name}-rm`, word));
    if (added.length + removed.length === 0) return;
    const current = (section(draft)[field] ?? []) as readonly ItemOf<S[K]>[];
    const [replaced, gone] = [new Set(added.map(key)), new Set(removed)];
    const kept = current.filter(item => !replaced.has(key(item)) && !gone.has(removedAs(item)));
    section(draft)[field] = [...kept, ...added] as S[K];
  };
}

const TEXTS: ListRules<string> = { read: (_flag, word) => [word], key: text => text };

const LISTS: readonly Change[] = [
  list("env", containerOf, "Env", {
    read: (_flag, word) => variable(word),
    key: text => keyValue(text)[0],
    lastCounts: true,
  }),
  list("group", containerOf, "Groups", TEXTS),
  list("dns", dnsConfig, "Nameservers", TEXTS),
  list("dns-option", dnsConfig, "Options", TEXTS),
  list("dns-search", dnsConfig, "Search", TEXTS),
  list("mount", containerOf, "Mounts", {
    read: (flag, word) => [parseMount(flag, word)],
    key: ({ Target = "" }) => Target,
  }),
  list("ulimit", containerOf, "Ulimits", {
    read: (flag, word) => [parseUlimit(flag, word)],
    key: ({ Name = "" }) => Name,
    lastCounts: true,
  }),
  list("constraint", placement, "Constraints", TEXTS),
  list("placement-pref", placement, "Preferences", {
    read: (flag, word) => [parsePreference(flag, word)],
    key: ({ Spread }) => Spread?.SpreadDescriptor ?? "",
    readRemoved: (flag, word) => [parsePreference(flag, word).Spread.SpreadDescriptor],
  }),
  list("generic-resource", reservations, "GenericResources", {
    read: parseGenericResources,
    key: item => item.DiscreteResourceSpec?.Kind ?? item.NamedResourceSpec?.Kind ?? "",
  }),
  labels("label", specOf, "Labels"),
  changePublished,
  labels("container-label", containerOf, "Labels"),
  labels("sysctl", containerOf, "Sysctls"),
  changeHosts,
];

/** As in docker, `--publish-rm 80` removes port 80 of the mode `ingress` only. */
function targetOf({ TargetPort, Protocol = "tcp", PublishMode = "ingress" }: PortConfig): string {
  return `${TargetPort}/${Protocol}/${PublishMode}`;
}

/** Warns about host ports that `--publish-rm 80` leaves, because it does not name their mode. */
export function remainingHostPorts({ EndpointSpec }: Draft, flags: Flags): readonly string[] {
  const removed = listOf(flags, "publish-rm").flatMap(word => parsePublish("publish-rm", word));
  const named = new Set(removed.map(({ port }) => targetOf({ ...port, PublishMode: "host" })));
  const left = (EndpointSpec?.Ports ?? []).filter(port => named.has(targetOf(port)));
  return left.map(({ TargetPort, Protocol = "tcp" }) => {
    const port = `target=${TargetPort},protocol=${Protocol},mode=host`;
    return `port ${TargetPort}/${Protocol} stays published on its hosts: --publish-rm ${port} removes it`;
  });
}

const changePorts = list("publish", endpoint, "Ports", {
  read: (flag, word) => parsePublish(flag, word).map(({ port }) => port),
  key: port => `${port.PublishedPort}:${targetOf(port)}`,
  lastCounts: true,
  removedAs: targetOf,
  readRemoved: (flag, word) => parsePublish(flag, word).map(({ port }) => targetOf(port)),
});

/** Changes the published ports, and the label with the addresses at which they answer. */
function changePublished(draft: Draft, words: ListWords): void {
  const published = (): PortName[] => (draft.EndpointSpec?.Ports ?? []).map(nameOfPort);
  const before = published();
  changePorts(draft, words);
  const after = new Set(published());
  const gone = before.filter(number => !after.has(number)).map(number => [number, []] as const);
  const added = addressesToRecord(
    draft.Labels ?? {},
    words.add("publish").flatMap(word => parsePublish("publish", word)),
  );
  const changed = new Map([...gone, ...added]);
  if (changed.size > 0) draft.Labels = withPublishAddresses(draft.Labels ?? {}, changed);
}

/** Makes the change of a map that is the field `field` of a section. */
function labels<S extends object, K extends keyof S>(
  name: string,
  section: Section<S>,
  field: K,
): Change {
  return (draft, words) => {
    const [added, removed] = [words.add(name), words.remove(name)];
    if (added.length + removed.length === 0) return;
    const map = new Map<string, string>(Object.entries(section(draft)[field] ?? {}));
    for (const key of removed) map.delete(key);
    for (const word of added) map.set(...keyValue(word));
    section(draft)[field] = Object.fromEntries(map) as S[K];
  };
}

/** The flag has `NAME:IP`, the spec has `IP NAME [ALIAS…]`. A removal may leave out the address. */
function changeHosts(draft: Draft, words: ListWords): void {
  const added = words.add("host").map(word => {
    const [name, ip] = splitHost(word);
    if (name === "" || ip === "") {
      throw usage("host", word, `bad format for add-host: "${word}"`);
    }
    return `${ip} ${name}`;
  });
  const removed = words.remove("host").map(splitHost);
  if (added.length + removed.length === 0) return;
  const container = containerOf(draft);
  const kept = (container.Hosts ?? []).flatMap(entry => {
    const [ip = "", ...names] = entry.split(/\s+/);
    const isRemoved = (name: string): boolean =>
      removed.some(host => host[0] === name && (host[1] === "" || host[1] === ip));
    const left = names.filter(name => !isRemoved(name));
    return left.length === 0 ? [] : [[ip, ...left].join(" ")];
  });
  container.Hosts = [...new Set([...kept, ...added])];
}

function splitHost(word: string): readonly [name: string, ip: string] {
  const [name = "", ...ip] = word.split(":");
  return [name, ip.join(":")];
}

function changeCapabilities(draft: Draft, flags: Flags): void {
  const added = listOf(flags, "cap-add").map(capability);
  const dropped = listOf(flags, "cap-drop").map(capability);
  if (added.length + dropped.length === 0) return;
  const container = containerOf(draft);
  const moved = (current: readonly string[] = [], into: string[], others: string[]): string[] => {
    const gone = new Set([...into, ...others]);
    return [...current.filter(name => !gone.has(name)), ...into].sort();
  };
  container.CapabilityAdd = moved(container.CapabilityAdd, added, dropped);
  container.CapabilityDrop = moved(container.CapabilityDrop, dropped, added);
}

function capability(word: string): string {
  const upper = word.toUpperCase();
  return upper === "ALL" || upper.startsWith("CAP_") ? upper : `CAP_${upper}`;
}

/** Applies all repeatable flags. Asks the daemon for the ids of secrets, configs and networks. */
export async function applyLists(
  client: ApiClient,
  draft: Draft,
  flags: Flags,
  words: ListWords,
): Promise<void> {
  for (const name of OPTION_LISTS) {
    changeOptionList(draft, name, words.add(name), words.remove(name));
  }
  for (const change of LISTS) change(draft, words);
  changeCapabilities(draft, flags);
  await applyFiles(client, draft, words);
  await applyNetworks(client, draft, words);
}
