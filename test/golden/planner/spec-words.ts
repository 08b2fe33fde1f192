import { NS_PER_MS } from "../../../src/base/units.ts";
import type {
  Mount,
  NamedSpec,
  ServiceSpec,
  UpdateConfig,
} from "../../../src/model/api/service-spec.ts";
import { WITH_LABEL } from "../../../src/model/service/options/companion.ts";
import { parseDurationMs } from "../../../src/model/text/durations.ts";

/** The `key=value` words of a script line. A word without `=` is a key with an empty value. */
export type Words = ReadonlyMap<string, string>;

export function wordsOf(parts: readonly string[]): Words {
  return new Map(
    parts.map(part => {
      const at = part.indexOf("=");
      return at < 0 ? [part, ""] : [part.slice(0, at), part.slice(at + 1)];
    }),
  );
}

export function durationMs(text: string): number {
  const ms = parseDurationMs(text);
  if (ms === null) throw new Error(`not a duration: ${text}`);
  return ms;
}

function ns(words: Words, key: string): { readonly ns: number } | null {
  const text = words.get(key);
  return text === undefined ? null : { ns: durationMs(text) * NS_PER_MS };
}

/** An empty text stays empty: clients send it for a default. */
function oneOf<T extends string>(text: string, allowed: readonly T[]): T {
  const found = text === "" ? ("" as T) : allowed.find(value => value === text);
  if (found === undefined) throw new Error(`${text} is none of ${allowed.join(", ")}`);
  return found;
}

function updateConfig(words: Words, prefix: string): UpdateConfig | undefined {
  const get = (key: string): string | undefined => words.get(prefix + key);
  const delay = ns(words, `${prefix}delay`);
  const monitor = ns(words, `${prefix}monitor`);
  const action = get("action");
  const order = get("order");
  const config: UpdateConfig = {
    ...(get("parallelism") === undefined ? {} : { Parallelism: Number(get("parallelism")) }),
    ...(delay === null ? {} : { Delay: delay.ns }),
    ...(monitor === null ? {} : { Monitor: monitor.ns }),
    ...(action === undefined
      ? {}
      : { FailureAction: oneOf(action, ["pause", "continue", "rollback"]) }),
    ...(get("ratio") === undefined ? {} : { MaxFailureRatio: Number(get("ratio")) }),
    ...(order === undefined ? {} : { Order: oneOf(order, ["stop-first", "start-first"]) }),
  };
  return Object.keys(config).length === 0 ? undefined : config;
}

function modeOf(words: Words): NonNullable<ServiceSpec["Mode"]> {
  if (words.has("global")) return { Global: {} };
  if (words.has("global-job")) return { GlobalJob: {} };
  if (words.has("job")) {
    const [concurrent = "1", total = concurrent] = (words.get("job") ?? "").split("/");
    return {
      ReplicatedJob: { MaxConcurrent: Number(concurrent), TotalCompletions: Number(total) },
    };
  }
  return { Replicated: { Replicas: Number(words.get("replicas") ?? "1") } };
}

function portsOf(words: Words): ServiceSpec["EndpointSpec"] {
  const text = words.get("port");
  if (text === undefined) return undefined;
  const [published = "0", target = "80", mode = "ingress"] = text.split(":");
  return {
    Ports: [
      {
        Protocol: "tcp",
        TargetPort: Number(target),
        ...(published === "0" ? {} : { PublishedPort: Number(published) }),
        PublishMode: oneOf(mode, ["ingress", "host"]),
      },
    ],
  };
}

/** Reads words such as `cron=0_3_*_*_*` and `cron.overlap=replace`. */
function cronLabels(words: Words): Record<string, string> {
  const labels = [...words].filter(([key]) => key === "cron" || key.startsWith("cron."));
  return Object.fromEntries(
    labels.map(([key, value]) => [`swarmd.${key}`, value.replaceAll("_", " ")]),
  );
}

/** Reads `stateful` and `start=ordered`. */
function statefulLabels(words: Words): Record<string, string> {
  const start = words.get("start");
  return {
    ...(words.has("stateful") && { "swarmd.stateful": "true" }),
    ...(start !== undefined && { "swarmd.start": start }),
  };
}

/** Reads `volume=NAME`, or `volume=NAME:nfs` for a volume that all nodes reach. */
function mountsOf(words: Words): readonly Mount[] {
  const [source = "", type] = words.get("volume")?.split(":") ?? [];
  if (source === "") return [];
  const options = type === undefined ? {} : { DriverConfig: { Options: { type } } };
  return [{ Type: "volume", Source: source, Target: "/data", VolumeOptions: options }];
}

/** Returns the service spec for the words of a script. */
export function specOf(name: string, words: Words): NamedSpec {
  const delay = ns(words, "restart-delay");
  const window = ns(words, "window");
  const condition = words.get("restart");
  const attempts = words.get("attempts");
  const constraints = words.get("constraint");
  const deadline = words.get("deadline");
  const canary = words.get("canary");
  const backoff = words.get("backoff");
  const after = words.get("after");
  const update = updateConfig(words, "");
  const rollback = updateConfig(words, "rollback-");
  const ports = portsOf(words);
  const memory = words.get("memory");
  const network = words.get("network");
  const main = words.get("with");
  return {
    Name: words.get("name") ?? name,
    Labels: {
      ...(deadline === undefined ? {} : { "swarmd.update.deadline": deadline }),
      ...(canary === undefined ? {} : { "swarmd.update.canary": canary }),
      ...(backoff === undefined ? {} : { "swarmd.restart.backoff": backoff }),
      ...cronLabels(words),
      ...statefulLabels(words),
      ...(after === undefined ? {} : { "swarmd.after": after }),
      ...(words.has("ready") ? { "swarmd.ready": "tcp://:80" } : {}),
      ...(main === undefined ? {} : { [WITH_LABEL]: main }),
    },
    TaskTemplate: {
      ContainerSpec: { Image: words.get("image") ?? "app:1", Mounts: mountsOf(words) },
      RestartPolicy: {
        ...(condition === undefined
          ? {}
          : { Condition: oneOf(condition, ["none", "on-failure", "any"]) }),
        ...(delay === null ? {} : { Delay: delay.ns }),
        ...(attempts === undefined ? {} : { MaxAttempts: Number(attempts) }),
        ...(window === null ? {} : { Window: window.ns }),
      },
      ...(constraints === undefined ? {} : { Placement: { Constraints: constraints.split(",") } }),
      ...(memory === undefined
        ? {}
        : { Resources: { Reservations: { MemoryBytes: Number(memory) * 2 ** 20 } } }),
      ...(network === undefined ? {} : { Networks: [{ Target: network }] }),
      ForceUpdate: Number(words.get("force") ?? "0"),
    },
    Mode: modeOf(words),
    ...(update === undefined ? {} : { UpdateConfig: update }),
    ...(rollback === undefined ? {} : { RollbackConfig: rollback }),
    ...(ports === undefined ? {} : { EndpointSpec: ports }),
  };
}
