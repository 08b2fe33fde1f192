import type { Dependency } from "../../../src/model/service/options/start-order.ts";
import type { ServicePort } from "./ports.ts";
import {
  ANYTHING,
  DURATION as DURATION_TEXT,
  mappingTo,
  NUMBER,
  type Rule,
  STRING,
  STRINGS,
} from "./rules.ts";

/**
 * Every key of a compose file, described once: in which versions it is allowed and with which
 * values (schema.ts), how its short and long forms are read (decode.ts), how the values of two files
 * join (merge.ts), and whether a stack uses it (properties.ts). `stack config` prints keys in this
 * order, which is docker's.
 */
interface LeafTypes {
  readonly text: string;
  readonly boolean: boolean;
  readonly integer: number;
  readonly count: number;
  readonly float32: number;
  /** Nanoseconds. */
  readonly duration: number;
  readonly bytes: number;
  /** Bytes, or -1 for no limit. */
  readonly swap: number;
  readonly command: Texts;
  readonly "text-or-list": Texts;
  readonly texts: Texts;
  readonly "number-texts": Texts;
  readonly "health-test": Texts;
  readonly "text-map": TextMap;
  readonly labels: TextMap;
  /** Null for a name without a value. */
  readonly environment: Readonly<Record<string, string | null>>;
  readonly hosts: Texts;
  readonly ulimit: number | { readonly soft?: number; readonly hard?: number };
  readonly external: boolean;
  readonly ports: readonly ServicePort[];
  readonly dependencies: readonly Dependency[];
}

type Texts = readonly string[];
type TextMap = Readonly<Record<string, string>>;

export type Leaf = keyof LeafTypes;

/** This property exists only for the compiler: no object has it. */
declare const TYPE: unique symbol;

interface Typed<T> {
  readonly [TYPE]?: T;
}

/** The type of a value of this kind in its long form. */
export type TypeOf<K> = K extends Typed<infer T> ? T : never;

interface Notes {
  /** Version 3.N of the format introduced the key. */
  readonly since?: number;
  /** The allowed values, if they differ from other keys of this kind. */
  readonly accepts?: Rule | ((minor: number) => Rule);
  /** Whether zero is a value and differs from an absent key. */
  readonly withZero?: boolean;
  /** Whether stacks ignore the key. The user gets a warning. */
  readonly unused?: boolean;
  /** The same, with docker's warning. */
  readonly unsupported?: boolean;
}

export type Kind<T = unknown> = Typed<T> &
  (
    | ({ readonly is: Leaf } & Notes)
    /**
     * When two files are merged, items with the same value of `key` replace each other. Without a
     * key, all items stay.
     */
    | ({ readonly is: "list"; readonly of: Kind; readonly key?: string } & Notes)
    | ({ readonly is: "map"; readonly of: Kind; readonly join: MapJoin } & Notes)
    | Shape
  );

/** How to merge an entry that both files have. */
export type MapJoin = "replace" | "networks";

interface ShapeNotes extends Notes {
  /** A text is short for a mapping with this key. */
  readonly short?: string;
  /** A text has the form SOURCE:TARGET:OPTIONS. */
  readonly shortVolume?: boolean;
  /** Version 3.N introduced the mapping. Before, only the text was allowed. */
  readonly longSince?: number;
  /** From version 3.N on, unknown keys are ignored. */
  readonly openSince?: number;
  readonly required?: readonly string[];
  readonly nullable?: boolean;
  /** Keys that are checked and then removed, as in docker. */
  readonly dropped?: Fields;
  /** Whether the user's own keys (x-…) are allowed. */
  readonly extras?: boolean;
  readonly logging?: boolean;
}

export interface Shape<T = unknown> extends ShapeNotes, Typed<T> {
  readonly is: "struct";
  readonly fields: readonly (readonly [string, Kind])[];
}

function leaf<L extends Leaf>(is: L): Kind<LeafTypes[L]> {
  return { is };
}

function withZero<L extends Leaf>(is: L): Kind<LeafTypes[L]> {
  return { is, withZero: true };
}

function since<K extends Kind>(minor: number, kind: K): K {
  return { ...kind, since: minor };
}

function accepting<K extends Kind>(accepts: NonNullable<Notes["accepts"]>, kind: K): K {
  return { ...kind, accepts };
}

function unsupported<K extends Kind>(kind: K): K {
  return { ...kind, unsupported: true };
}

const TEXT = leaf("text");
const TEXTS = leaf("texts");
const BOOLEAN = leaf("boolean");
const INTEGER = leaf("integer");
const TEXT_MAP = leaf("text-map");
const LABELS = leaf("labels");
const TEXT_OR_LIST = leaf("text-or-list");
const DURATION = withZero("duration");
const BYTES = leaf("bytes");
const HOSTS = leaf("hosts");

const OPEN = { openSince: 0 };

type Fields = Readonly<Record<string, Kind>>;

function struct<F extends Fields>(
  fields: F,
  notes: ShapeNotes = {},
): Shape<{ readonly [K in keyof F]?: TypeOf<F[K]> }> {
  return { is: "struct", fields: Object.entries(fields), ...notes };
}

function listOf<T>(of: Kind<T>, key?: string): Kind<readonly T[]> {
  return key === undefined ? { is: "list", of } : { is: "list", of, key };
}

/** An entry that may have a name without a value. */
function nullable<T>(of: Kind<T>): Kind<T | null> {
  return of;
}

function mapOf<T>(of: Kind<T>, join: MapJoin): Kind<Readonly<Record<string, T>>> {
  return { is: "map", of, join };
}

const BUILD = struct(
  {
    context: TEXT,
    dockerfile: TEXT,
    args: leaf("environment"),
    labels: since(3, LABELS),
    cache_from: since(2, TEXTS),
    extra_hosts: since(9, HOSTS),
    network: since(4, TEXT),
    target: since(4, TEXT),
  },
  {
    short: "context",
    openSince: 11,
    dropped: { shm_size: since(5, accepting({ types: ["integer", "string"] }, TEXT)) },
  },
);

const FILE_REFERENCE = struct(
  { source: TEXT, target: TEXT, uid: TEXT, gid: TEXT, mode: accepting(NUMBER, withZero("count")) },
  { short: "source", ...OPEN },
);

const UPDATE_CONFIG = struct(
  {
    parallelism: withZero("count"),
    delay: leaf("duration"),
    failure_action: TEXT,
    monitor: leaf("duration"),
    max_failure_ratio: leaf("float32"),
    order: since(4, accepting({ ...STRING, allowed: ["start-first", "stop-first"] }, TEXT)),
  },
  { withZero: true },
);

const GENERIC_RESOURCE = struct({
  discrete_resource_spec: struct(
    { kind: withZero("text"), value: accepting(NUMBER, withZero("integer")) },
    { withZero: true },
  ),
});

const DEVICE_REQUEST = struct({
  driver: TEXT,
  count: INTEGER,
  device_ids: TEXTS,
  capabilities: TEXTS,
  options: LABELS,
});

const RESOURCES = struct({
  limits: struct({ cpus: TEXT, memory: BYTES, pids: since(9, INTEGER) }, { withZero: true }),
  reservations: struct(
    {
      cpus: TEXT,
      memory: BYTES,
      generic_resources: since(5, listOf(GENERIC_RESOURCE)),
      devices: listOf(DEVICE_REQUEST),
    },
    { withZero: true },
  ),
});

const DEPLOY = struct(
  {
    mode: TEXT,
    replicas: withZero("count"),
    labels: LABELS,
    update_config: UPDATE_CONFIG,
    rollback_config: since(7, UPDATE_CONFIG),
    resources: RESOURCES,
    restart_policy: struct(
      {
        condition: TEXT,
        delay: DURATION,
        max_attempts: withZero("count"),
        window: DURATION,
      },
      { withZero: true },
    ),
    placement: struct({
      constraints: accepting(STRINGS, TEXTS),
      preferences: since(3, listOf(struct({ spread: TEXT }))),
      max_replicas_per_node: since(8, leaf("count")),
    }),
    endpoint_mode: since(2, TEXT),
  },
  { nullable: true },
);

/**
 * Before version 3.4, docker did not check the form of a time first, so the error has another text.
 */
const HEALTH_TIME = accepting(minor => (minor < 4 ? STRING : DURATION_TEXT), DURATION);

const HEALTHCHECK = struct(
  {
    test: leaf("health-test"),
    timeout: HEALTH_TIME,
    interval: HEALTH_TIME,
    retries: accepting(NUMBER, withZero("count")),
    start_period: since(4, DURATION),
    start_interval: since(12, DURATION),
    disable: BOOLEAN,
  },
  { withZero: true },
);

const VOLUME_MOUNT = struct(
  {
    type: TEXT,
    source: TEXT,
    target: TEXT,
    read_only: BOOLEAN,
    consistency: TEXT,
    bind: struct(
      { propagation: TEXT, create_host_path: BOOLEAN, recursive: TEXT },
      { withZero: true, ...OPEN },
    ),
    volume: struct(
      { nocopy: BOOLEAN, subpath: accepting(ANYTHING, TEXT), labels: LABELS },
      { withZero: true, ...OPEN },
    ),
    image: struct({ subpath: TEXT }, { withZero: true, ...OPEN }),
    tmpfs: struct(
      { size: accepting({ types: ["integer"], least: 0 }, INTEGER), mode: leaf("count") },
      { since: 6, withZero: true, ...OPEN },
    ),
  },
  { shortVolume: true, longSince: 2, required: ["type"] },
);

const ATTACHMENT = struct(
  {
    aliases: TEXTS,
    driver_opts: since(13, TEXT_MAP),
    ipv4_address: TEXT,
    ipv6_address: TEXT,
    mac_address: TEXT,
  },
  { withZero: true },
);

const LOGGING = struct(
  { driver: TEXT, options: accepting(mappingTo("string", "number", "null"), TEXT_MAP) },
  { withZero: true, logging: true },
);

const CREDENTIAL_SPEC = struct({ config: since(8, TEXT), file: TEXT, registry: TEXT });

export const SERVICE_SHAPE = struct(
  {
    build: unsupported(BUILD),
    cap_add: TEXTS,
    cap_drop: TEXTS,
    cgroupns_mode: since(9, unsupported(TEXT)),
    cgroup_parent: TEXT,
    command: leaf("command"),
    configs: since(3, listOf(FILE_REFERENCE, "source")),
    container_name: TEXT,
    credential_spec: since(3, CREDENTIAL_SPEC),
    depends_on: leaf("dependencies"),
    deploy: DEPLOY,
    devices: TEXTS,
    dns: TEXT_OR_LIST,
    dns_opt: TEXTS,
    dns_search: TEXT_OR_LIST,
    domainname: unsupported(TEXT),
    entrypoint: leaf("command"),
    environment: leaf("environment"),
    env_file: TEXT_OR_LIST,
    expose: leaf("number-texts"),
    external_links: unsupported(TEXTS),
    extra_hosts: HOSTS,
    gpus: listOf(DEVICE_REQUEST),
    group_add: leaf("number-texts"),
    hostname: TEXT,
    healthcheck: HEALTHCHECK,
    image: TEXT,
    init: since(7, withZero("boolean")),
    ipc: TEXT,
    isolation: since(5, TEXT),
    labels: LABELS,
    label_file: TEXT_OR_LIST,
    links: unsupported(TEXTS),
    logging: LOGGING,
    mac_address: unsupported(TEXT),
    mem_swappiness: withZero("integer"),
    memswap_limit: leaf("swap"),
    network_mode: unsupported(TEXT),
    networks: mapOf(nullable(ATTACHMENT), "networks"),
    pid: accepting({ types: ["string", "null"] }, TEXT),
    ports: leaf("ports"),
    privileged: BOOLEAN,
    read_only: BOOLEAN,
    restart: TEXT,
    runtime: TEXT,
    secrets: since(1, listOf(FILE_REFERENCE, "source")),
    security_opt: TEXTS,
    shm_size: accepting({ types: ["number", "string"] }, TEXT),
    stdin_open: BOOLEAN,
    stop_grace_period: DURATION,
    stop_signal: TEXT,
    sysctls: LABELS,
    tmpfs: TEXT_OR_LIST,
    tty: BOOLEAN,
    ulimits: mapOf(withZero("ulimit"), "replace"),
    user: TEXT,
    oom_score_adj: since(13, INTEGER),
    userns_mode: unsupported(TEXT),
    volumes: listOf(VOLUME_MOUNT, "target"),
    working_dir: TEXT,
  },
  { extras: true },
);

export const PORT_SHAPE = struct({
  mode: TEXT,
  target: leaf("count"),
  published: leaf("count"),
  protocol: TEXT,
  host_ip: TEXT,
});

export const NETWORK_SHAPE = struct(
  {
    name: since(5, TEXT),
    driver: TEXT,
    driver_opts: TEXT_MAP,
    enable_ipv4: withZero("boolean"),
    enable_ipv6: BOOLEAN,
    ipam: struct({
      driver: TEXT,
      config: listOf(
        struct({ subnet: TEXT, ip_range: TEXT, gateway: TEXT, aux_addresses: TEXT_MAP }),
      ),
    }),
    external: leaf("external"),
    internal: BOOLEAN,
    attachable: since(2, BOOLEAN),
    labels: LABELS,
  },
  { nullable: true, extras: true },
);

const TOPOLOGIES = listOf(struct({ segments: LABELS }, OPEN));

const CLUSTER_VOLUME = struct(
  {
    group: TEXT,
    access_mode: struct(
      {
        scope: TEXT,
        sharing: TEXT,
        mount_volume: struct(
          { fs_type: TEXT, mount_flags: accepting(STRINGS, TEXTS) },
          { withZero: true, ...OPEN },
        ),
        block_volume: struct({}, { withZero: true, ...OPEN }),
      },
      { withZero: true, ...OPEN },
    ),
    accessibility_requirements: struct(
      { requisite: TOPOLOGIES, preferred: TOPOLOGIES },
      { withZero: true, ...OPEN },
    ),
    capacity_range: struct(
      { required_bytes: BYTES, limit_bytes: BYTES },
      { withZero: true, ...OPEN },
    ),
    secrets: accepting(ANYTHING, listOf(struct({ key: TEXT, secret: TEXT }))),
    availability: TEXT,
  },
  { since: 10, withZero: true, unused: true, ...OPEN },
);

export const VOLUME_SHAPE = struct(
  {
    name: since(4, TEXT),
    driver: TEXT,
    driver_opts: TEXT_MAP,
    external: leaf("external"),
    labels: LABELS,
    "x-cluster-spec": CLUSTER_VOLUME,
  },
  { nullable: true, extras: true },
);

const EXTERNAL_OBJECT: Rule = { types: ["boolean", "object"], properties: { name: STRING } };

/** Secrets and configs. */
const FILE_OBJECT = {
  name: since(5, TEXT),
  file: TEXT,
  /** The variable of the caller that has the content. */
  environment: TEXT,
  external: accepting(EXTERNAL_OBJECT, leaf("external")),
  labels: LABELS,
};
const SECRET = {
  ...FILE_OBJECT,
  driver: since(8, TEXT),
  driver_opts: since(8, TEXT_MAP),
  template_driver: since(8, TEXT),
};
const SECRET_SHAPE = struct(SECRET, { since: 1, extras: true });
const CONFIG_SHAPE = struct(
  { ...FILE_OBJECT, content: TEXT, template_driver: since(8, TEXT) },
  { since: 3, extras: true },
);
/** Both kinds, after the check. */
export const FILE_OBJECT_SHAPE = struct({ ...SECRET, content: TEXT });

/** The shapes of objects in the other sections of a file, by section. */
export const SECTION_SHAPES: Readonly<Record<string, Shape>> = {
  networks: NETWORK_SHAPE,
  volumes: VOLUME_SHAPE,
  secrets: SECRET_SHAPE,
  configs: CONFIG_SHAPE,
};
