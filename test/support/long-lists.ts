import { SERVICE_SPEC_SHAPE } from "../../src/model/api/api-shapes.ts";
import type { Labels, Mount, ServiceSpec } from "../../src/model/api/service-spec.ts";
import type { Shape } from "../../src/model/api/shape.ts";
import { ALL_OPTIONS } from "../../src/model/service/options/all-options.ts";

/**
 * Requests for a service with one long list. The lists come from the shape of a spec and from the
 * options' labels. A new list of strings or a new map needs nothing here. For other new lists,
 * `longLists` throws until this file says what their entries are.
 */

type Json = Readonly<Record<string, unknown>>;

/** `text` is unique in its list, and may contain a template. */
type Entry = (text: string, i: number) => unknown;

export interface LongList {
  readonly name: string;
  /** The fields of a spec whose list has these entries. */
  readonly fields: (texts: readonly string[]) => Json;
}

const CONTAINER = "TaskTemplate.ContainerSpec";
const MOUNTS = `${CONTAINER}.Mounts`;

/** The id of a secret, a config or a network, which is also its name. */
export function objectId(i: number): string {
  return String(i).padStart(25, "o");
}

function addressOf(i: number): string {
  return `10.200.${Math.floor(i / 250)}.${1 + (i % 250)}`;
}

function volume(Source: string, i: number): Mount {
  return { Type: "volume", Source, Target: `/m${i}` };
}

const network: Entry = (_text, i) => ({ Target: objectId(i) });
const port: Entry = (_text, i) => ({ TargetPort: 1 + i, PublishedPort: 10_000 + i });

/** By path. Lists of strings that are not here have the text itself. */
const ENTRIES: Readonly<Record<string, Entry>> = {
  [`${CONTAINER}.Env`]: (text, i) => `V${i}=${text}`,
  [`${CONTAINER}.Hosts`]: (text, i) => `${addressOf(i)} ${text}`,
  [`${CONTAINER}.DNSConfig.Nameservers`]: (_text, i) => addressOf(i),
  [`${CONTAINER}.Ulimits`]: Name => ({ Name, Soft: 1, Hard: 1 }),
  [`${CONTAINER}.Secrets`]: (Name, i) => {
    return { SecretID: objectId(i), SecretName: objectId(i), File: { Name, UID: "0", GID: "0" } };
  },
  [`${CONTAINER}.Configs`]: (Name, i) => {
    return { ConfigID: objectId(i), ConfigName: objectId(i), File: { Name, UID: "0", GID: "0" } };
  },
  [MOUNTS]: volume,
  [`${MOUNTS}.TmpfsOptions.Options`]: text => [text],
  "TaskTemplate.Resources.Reservations.GenericResources": Kind => {
    return { DiscreteResourceSpec: { Kind, Value: 1 } };
  },
  "TaskTemplate.Placement.Constraints": (_text, i) => `node.labels.l${i}!=v`,
  "TaskTemplate.Placement.Preferences": text => {
    return { Spread: { SpreadDescriptor: `node.labels.${text}` } };
  },
  "TaskTemplate.Placement.Platforms": (OS, i) => ({ OS: i === 0 ? "linux" : OS }),
  "TaskTemplate.Networks": network,
  Networks: network,
  "EndpointSpec.Ports": port,
};

/** What an object needs beside a long list inside it, by the path of the object's field. */
const BESIDE: Readonly<Record<string, Json>> = {
  [`${MOUNTS}.TmpfsOptions`]: { Type: "tmpfs", Source: "" },
  "TaskTemplate.LogDriver.Options": { Name: "local" },
};

function entryOf(path: string, item: Shape): Entry {
  const entry = ENTRIES[path] ?? (item.kind === "string" ? (text: string) => text : undefined);
  if (entry === undefined) throw new Error(`add an entry of ${path} to ENTRIES`);
  return entry;
}

/** `place` returns the fields of a spec that has the value at the path. */
function* listsIn(
  shape: Shape,
  path: string,
  place: (value: unknown) => Json,
): Generator<LongList> {
  if (shape.unused === true) return;
  if (shape.kind === "map") {
    const fields = (texts: readonly string[]): Json =>
      place(Object.fromEntries(texts.map((text, i) => [`k${i}`, text])));
    yield { name: path, fields };
  } else if (shape.kind === "list") {
    const entry = entryOf(path, shape.item);
    yield { name: path, fields: texts => place(texts.map(entry)) };
    const first = entry("first", 0) as Json;
    if (shape.item.kind !== "struct") return;
    yield* listsIn(shape.item, path, value => place([{ ...first, ...(value as Json) }]));
  } else if (shape.kind === "struct") {
    for (const { name, shape: inner } of shape.fields.values()) {
      const at = path === "" ? name : `${path}.${name}`;
      yield* listsIn(inner, at, value => place({ ...BESIDE[at], [name]: value }));
    }
  }
}

function mounting(Labels: Labels, Mounts: readonly Mount[]): Json {
  return { Labels, TaskTemplate: { ContainerSpec: { Mounts } } };
}

interface LabelList {
  readonly entry: (text: string, i: number) => string;
  readonly separator?: string;
  /** Other fields that the label needs. */
  readonly beside?: LongList["fields"];
}

const SITE = { "swarmd.host": "example.com" };

const LABEL_LISTS: Readonly<Record<string, LabelList>> = {
  "swarmd.after": { entry: text => text },
  "swarmd.near": { entry: text => `${text}:soft` },
  "swarmd.apart": { entry: text => text },
  "swarmd.publish.address": {
    entry: (_text, i) => addressOf(i),
    beside: () => ({ EndpointSpec: { Ports: [port("", 0)] } }),
  },
  "swarmd.host": { entry: text => `${text}.example.com` },
  "swarmd.host.redirect": {
    entry: text => `${text}.example.com`,
    beside: () => ({ Labels: SITE }),
  },
  "swarmd.host.allow": { entry: (_text, i) => addressOf(i), beside: () => ({ Labels: SITE }) },
  "swarmd.backup.skip": {
    entry: (_text, i) => `/m${i}`,
    beside: texts => mounting({ "swarmd.data": "keep" }, texts.map(volume)),
  },
  "swarmd.compose.volumes": {
    entry: text => `/${text}`,
    separator: "\n",
    beside: () => ({ Labels: { "swarmd.compose": "true" } }),
  },
  "swarmd.assets": { entry: text => `/${text}` },
  "swarmd.data.leave": { entry: text => text },
  "swarmd.device": { entry: text => `/dev/${text}` },
  "swarmd.gpus": { entry: text => `device=${text}`, separator: ";" },
  "swarmd.tmpfs": { entry: text => `/${text}`, separator: ";" },
  "swarmd.security-opt": { entry: text => `label=type:${text}`, separator: ";" },
};

/** How the reference describes a label that holds a list. */
const SAYS_LIST = /separate|each line/;

function labelList(key: string): LongList {
  const list = LABEL_LISTS[key];
  if (list === undefined) throw new Error(`add the label ${key} to LABEL_LISTS`);
  const { entry, separator = ",", beside = () => ({}) } = list;
  const fields = (texts: readonly string[]): Json =>
    merged(beside(texts), { Labels: { [key]: texts.map(entry).join(separator) } });
  return { name: key, fields };
}

function labeled(name: string, base: Labels, label: Entry): LongList {
  const fields = (texts: readonly string[]): Json => {
    return { Labels: { ...base, ...Object.fromEntries(texts.map(label) as [string, string][]) } };
  };
  return { name, fields };
}

const KEEP = { "swarmd.data": "keep" };

export const KEPT_VOLUMES: LongList = {
  name: "kept volumes",
  fields: texts => mounting(KEEP, texts.map(volume)),
};

export const STATEFUL_VOLUMES: LongList = {
  name: "volumes of a stateful service",
  fields: texts => {
    const Labels = { "swarmd.stateful": "true", "swarmd.start": "parallel" };
    return { ...mounting(Labels, texts.map(volume)), UpdateConfig: { Parallelism: 1 } };
  },
};

export const SHARED_AND_OWN_VOLUMES: LongList = {
  name: "kept volumes, one of them shared",
  fields: texts => mounting(KEEP, ["shared", ...texts.slice(1)].map(volume)),
};

/** Lists whose entries mean other work than those above, and lists that are made of many labels. */
const VARIANTS: readonly LongList[] = [
  KEPT_VOLUMES,
  STATEFUL_VOLUMES,
  SHARED_AND_OWN_VOLUMES,
  {
    name: "kept volumes of a plugin",
    fields: texts => {
      const VolumeOptions = { DriverConfig: { Name: "plugin" } };
      return mounting(
        KEEP,
        texts.map((text, i) => ({ ...volume(text, i), VolumeOptions })),
      );
    },
  },
  {
    name: "paths of the host",
    fields: texts => {
      const binds = texts.map((text, i): Mount => ({ ...volume(`/${text}`, i), Type: "bind" }));
      return mounting({}, binds);
    },
  },
  {
    name: "ports in host mode",
    fields: texts => {
      const Ports = texts.map((text, i) => ({ ...(port(text, i) as Json), PublishMode: "host" }));
      return { EndpointSpec: { Ports } };
    },
  },
  {
    name: "swarmd.network.NETWORK.vip",
    fields: texts => ({
      Labels: Object.fromEntries(
        texts.map((_, i) => [`swarmd.network.${objectId(i)}.vip`, `${subnetPrefix(i)}.200`]),
      ),
      TaskTemplate: { Networks: texts.map(network) },
    }),
  },
  labeled("swarmd.CHECK.headers.HEADER", { "swarmd.ready": "http://:80/" }, (text, i) => {
    return [`swarmd.ready.headers.H${i}`, text];
  }),
  labeled("routers of Traefik", { "traefik.enable": "true" }, (text, i) => {
    return [`traefik.http.routers.r${i}.rule`, `Host(\`${text}.example.com\`)`];
  }),
];

/** The first three bytes of the subnet of a network. */
export function subnetPrefix(i: number): string {
  return `10.${Math.floor(i / 16) + 1}.${(i % 16) * 16}`;
}

export function longLists(): readonly LongList[] {
  const labels = ALL_OPTIONS.flatMap(({ labels, family }) => [...labels, ...(family?.rows ?? [])]);
  return [
    ...listsIn(SERVICE_SPEC_SHAPE, "", value => value as Json),
    ...labels.filter(({ allowed }) => SAYS_LIST.test(allowed)).map(({ key }) => labelList(key)),
    ...VARIANTS,
  ];
}

function isObject(value: unknown): value is Json {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function merged(base: Json, more: Json): Json {
  const entries = Object.entries(more).map(([key, value]) => {
    const old = base[key];
    return [key, isObject(old) && isObject(value) ? merged(old, value) : value];
  });
  return { ...base, ...Object.fromEntries(entries) };
}

export interface ListRequest {
  readonly list: LongList;
  readonly entries: number;
  readonly replicas: number;
  readonly hasTemplates: boolean;
  /** The number of such services. Default: 1. */
  readonly services?: number;
  /** Whether the services have the same entries. */
  readonly isShared?: boolean;
}

export function specsOf(request: ListRequest): readonly ServiceSpec[] {
  const { list, entries, replicas, hasTemplates, services = 1, isShared = false } = request;
  return Array.from({ length: services }, (_, service) => {
    const own = services > 1 && !isShared ? `-${service}` : "";
    const end = `${own}${hasTemplates ? "-{{.Task.Slot}}" : ""}`;
    const base = {
      Name: `long${service}`,
      Mode: { Replicated: { Replicas: replicas } },
      UpdateConfig: { Parallelism: 0 },
      TaskTemplate: { ContainerSpec: { Image: "app:1" } },
    };
    return merged(base, list.fields(Array.from({ length: entries }, (_, i) => `e${i}${end}`)));
  });
}
