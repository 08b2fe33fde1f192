import { readFileSync } from "node:fs";
import t from "tap";
import { sourcesOf, translate } from "../../../cli/compose/core/translate.ts";
import { type Dict, dictOf } from "../../../cli/compose-file/core/dict.ts";
import { errorMessage } from "../../../src/base/errors.ts";
import { FROM_DISK, inspectPath, readIn, writeProject } from "../../support/project-files.ts";

/**
 * Each key of Compose's newest schema changes what `swarmd compose up` does, or the user gets a warning or
 * an error with its name. scripts/compose-keys.ts renews the list of keys.
 */
const TYPES = new Map(
  readFileSync(new URL("../../golden/compose-keys.txt", import.meta.url), "utf8")
    .split("\n")
    .filter(line => /^\w/.test(line))
    .map(line => line.split(" ", 2) as [string, string]),
);

const SAMPLES: Dict = {
  array: ["sample"],
  boolean: true,
  integer: 7,
  null: ["sample"],
  number: 7,
  object: { sample: "value" },
  string: "sample",
};

/** Values for keys that do not accept the sample of their type. The longest end of a path counts. */
const VALUES: Dict = {
  "build.dockerfile": "Other",
  "build.additional_contexts": { sample: "docker-image://a" },
  "build.secrets.[].source": "other",
  "configs.[].source": "other",
  "secrets.[].source": "other",
  "volumes.[].source": "other",
  "volumes.[].type": "volume",
  "volumes.[].target": "/sample",
  "bind.create_host_path": true,
  "bind.propagation": "rslave",
  "bind.recursive": "disabled",
  "credential_spec.config": "other",
  "depends_on.*.condition": "service_healthy",
  "depends_on.*.required": false,
  "deploy.mode": "global",
  "devices.[].source": "/dev/sample",
  "devices.[].target": "/dev/sample",
  "env_file.[].format": "raw",
  "env_file.[].path": "other.env",
  "env_file.[].required": false,
  "extends.file": "other.yaml",
  "extends.service": "base",
  "include.[].env_file": "other.env",
  "include.[].path": "other.yaml",
  "networks.*.driver_opts": { encrypted: "true" },
  "networks.*.driver": "macvlan",
  "ports.[].mode": "host",
  "restart_policy.condition": "none",
  aux_addresses: { sample: "10.0.0.7" },
  capabilities: ["gpu", "video"],
  count: 2,
  cpu_period: 50_000,
  cpu_quota: 50_000,
  delay: "7s",
  enable_ipv4: false,
  endpoint_mode: "dnsrr",
  environment: { SAMPLE: "value" },
  "configs.*.environment": "SAMPLE",
  "secrets.*.environment": "SAMPLE",
  expose: ["7"],
  extra_hosts: ["sample:10.0.0.7"],
  file: "other.env",
  gateway: "10.0.0.1",
  gid: "7",
  host_ip: "10.0.0.7",
  interval: "7s",
  ip_range: "10.0.0.0/25",
  ipc: "private",
  ipv4_address: "10.0.0.7",
  ipv6_address: "fd00::7",
  label_file: "other.env",
  links: ["own:sample"],
  mac_address: "02:00:00:00:00:07",
  mem_reservation: "7M",
  memory: "7M",
  monitor: "7s",
  network_mode: "host",
  oom_score_adj: 7,
  order: "start-first",
  permissions: "r",
  pid: "host",
  protocol: "udp",
  published: "7",
  pull_policy: "never",
  restart: "always",
  "depends_on.*.restart": true,
  security_opt: ["no-new-privileges"],
  start_interval: "7s",
  start_period: "7s",
  stop_grace_period: "7s",
  subnet: "10.0.7.0/24",
  timeout: "7s",
  tmpfs: "/sample",
  uid: "7",
  volumes_from: ["own"],
  window: "7s",
};

/** What a mapping needs beside the key, by the end of the mapping's path or of the key's. */
const NEEDED: Readonly<Record<string, Dict>> = {
  "services.*": { image: "a" },
  "pre_start.[]": { command: "own", image: "own" },
  "post_start.[]": { command: "own" },
  "pre_stop.[]": { command: "own" },
  "configs.*": { file: "own.env" },
  "secrets.*": { file: "own.env" },
  "configs.[]": { source: "own" },
  "secrets.[]": { source: "own" },
  "depends_on.*": { condition: "service_started" },
  "devices.[]": { source: "/dev/own", target: "/dev/own" },
  "reservations.devices.[]": { capabilities: ["gpu"] },
  "env_file.[]": { path: "own.env" },
  "include.[]": { path: "included.yaml" },
  "ipam.config.[]": { subnet: "10.0.0.0/24" },
  "ports.[]": { target: 80, published: "80" },
  "ulimits.*": { soft: 1, hard: 9 },
  "volumes.[]": { type: "bind", source: "/sys/own", target: "/own" },
  discrete_resource_spec: { kind: "own", value: 1 },
  extends: { service: "own" },
};
const BESIDE: Readonly<Record<string, Dict>> = {
  "*.content": { file: undefined },
  "configs.*.environment": { file: undefined },
  "secrets.*.environment": { file: undefined },
  "*.external": { file: undefined },
  "secrets.*.driver": { file: undefined },
  "secrets.*.driver_opts": { file: undefined, driver: "own" },
  "extends.file": { service: "far" },
  "env_file.[].required": { path: "missing.env" },
  "volumes.[].image": { type: "image", source: "own" },
  "volumes.[].tmpfs": { type: "tmpfs", source: undefined },
  "volumes.[].type": { source: "other" },
  "volumes.[].source": { type: "volume", source: "own" },
  "volumes.[].volume": { type: "volume", source: "own" },
  cpu_period: { cpu_quota: 10_000 },
  credential_spec: { configs: ["other"] },
  memswap_limit: { mem_limit: 6 },
};

/** Without these keys, the sample names a file or a service that does not exist. */
const NEEDED_BY_SAMPLE = /\.(?:env_file\.\[\]\.required|extends\.file)$/;

/** Keys that are refused, with the error. */
const REFUSED: Readonly<Record<string, RegExp>> = {
  jobs: /jobs: Make each job a service/,
  per_replica: /per_replica is not supported/,
  "networks.*.driver": /the driver macvlan is not supported/,
  "pre_start.[].credential_spec.config": /invalid CredentialSpec/,
  "secrets.*.driver": /drivers of secrets are not supported/,
  "secrets.*.driver_opts": /drivers of secrets are not supported/,
};

/** `docker compose up -d` does nothing with these keys either. */
const WITHOUT_EFFECT = /^version$|\.(?:attach|develop\..*|ports\.\[\]\.(?:app_protocol|name))$/;

function byEnd<T>(table: Readonly<Record<string, T>>, path: string): T | undefined {
  const ends = Object.keys(table).filter(end => `.${path}`.endsWith(`.${end}`));
  const [longest] = ends.toSorted((a, b) => b.length - a.length);
  return longest === undefined ? undefined : table[longest];
}

/** The part of a file below `above`, with `value` at the end of the path. */
function nested([step, ...rest]: readonly string[], value: unknown, above = ""): unknown {
  if (step === undefined) return value;
  const path = above === "" ? step : `${above}.${step}`;
  const inner = nested(rest, value, path);
  if (step === "[]") return [inner];
  if (step === "*") return { [above === "services" ? "web" : "own"]: inner };
  return {
    ...byEnd(NEEDED, above),
    ...byEnd(BESIDE, path),
    ...(inner !== undefined && { [step]: inner }),
  };
}

const USER = { networks: ["own"], volumes: ["own:/own"], secrets: ["own"], configs: ["own"] };
const OBJECTS = { own: { file: "own.env" }, other: { file: "other.env" } };
const BASE: Readonly<Record<string, Dict>> = {
  services: { own: { image: "b", ...USER }, base: { image: "c", user: "c" } },
  networks: { own: { ipam: { config: [{ subnet: "10.0.0.0/24" }, { subnet: "fd00::/64" }] } } },
  volumes: { own: {}, other: {} },
  secrets: OBJECTS,
  configs: OBJECTS,
};

const directory = writeProject(t, {
  "own.env": 'OWN="1"',
  "other.env": "OTHER=2",
  "included.yaml": 'services: {included: {image: a, user: "u$OTHER", volumes: ["./own.env:/a"]}}',
  "other.yaml": "services: {far: {image: a}}",
  "sample/own.env": "",
});

interface Outcome {
  readonly effect: string;
  readonly told: string;
  readonly error: string;
}

/** Many keys have the same file without them. */
const OUTCOMES = new Map<string, Promise<Outcome>>();

function outcomeOf(path: string, value: unknown): Promise<Outcome> {
  const part = dictOf(nested(path.split("."), value));
  const sections = Object.entries(BASE).map(([key, all]) => [
    key,
    { ...all, ...dictOf(part[key]) },
  ]);
  const input = JSON.stringify({ ...part, ...Object.fromEntries(sections) });
  return OUTCOMES.getOrInsertComputed(input, translated);
}

async function translated(input: string): Promise<Outcome> {
  try {
    const project = await readIn(directory, { files: ["-"], input, environment: { SAMPLE: "1" } });
    const { request, notes } = translate(project, inspectPath, new Map(), FROM_DISK);
    const effect = JSON.stringify([request, sourcesOf(project, inspectPath)]);
    return { effect, told: notes.differences.join("\n"), error: "" };
  } catch (error) {
    return { effect: "", told: "", error: errorMessage(error) };
  }
}

/** Why the key is neither honoured, nor warned of, nor refused by name. Null if it is. */
async function faultOf(path: string, type: string): Promise<string | null> {
  const { effect, told, error } = await outcomeOf(path, byEnd(VALUES, path) ?? SAMPLES[type]);
  const refusal = byEnd(REFUSED, path);
  if (refusal !== undefined) return refusal.test(error) ? null : `no such refusal: ${error}`;
  if (error !== "") return error;
  // A warning about a mapping covers its keys.
  const keys = path.split(".").filter(key => /\w/.test(key) && key !== "pre_start");
  const ignored = [...told.matchAll(/ignoring (.*)/gi)].flatMap(([, list = ""]) =>
    list.split(", "),
  );
  const name = `${keys.join(".").replace(/^services\./, "")}.`;
  if (ignored.some(key => name.startsWith(`${key}.`))) return null;
  const other = await outcomeOf(path, undefined);
  if (other.error !== "" && !NEEDED_BY_SAMPLE.test(path)) return `without it: ${other.error}`;
  const isHonoured = effect !== other.effect;
  return isHonoured === WITHOUT_EFFECT.test(path) ? `honoured: ${isHonoured}` : null;
}

t.test("each key of Compose's schema is honoured, warned of or refused by name", async t => {
  const paths = [...TYPES.keys()];
  const faults: Record<string, string> = {};
  for (const [path, type] of TYPES) {
    if (paths.some(other => other.startsWith(`${path}.`))) continue;
    const fault = await faultOf(path, type);
    if (fault !== null) faults[path] = fault;
  }
  t.ok(paths.length > 400);
  t.strictSame(faults, {});
});
