import { readFileSync } from "node:fs";
import t from "tap";
import { planNetworks, planObjects } from "../../../cli/compose-file/core/convert-objects.ts";
import { planServices } from "../../../cli/compose-file/core/convert-service.ts";
import type { Dict } from "../../../cli/compose-file/core/dict.ts";
import { loadFiles } from "../../../cli/compose-file/core/load.ts";
import { passedOver } from "../../../cli/compose-file/core/properties.ts";
import {
  type Kind,
  type Leaf,
  SECTION_SHAPES,
  SERVICE_SHAPE,
} from "../../../cli/compose-file/core/shapes.ts";
import { readYaml } from "../../../cli/compose-file/yaml-read.ts";
import { errorMessage } from "../../../src/base/errors.ts";

/**
 * Each key of a compose file changes the requests to the cluster, or the user gets a message with
 * its name.
 */
const SAMPLES: Readonly<Record<Leaf, unknown>> = {
  text: "sample",
  boolean: true,
  integer: 7,
  count: 7,
  float32: 0.5,
  duration: "7s",
  bytes: "7M",
  swap: "7M",
  command: ["sample"],
  "text-or-list": ["sample"],
  texts: ["sample"],
  "number-texts": ["7"],
  "health-test": ["CMD", "sample"],
  "text-map": { sample: "value" },
  labels: { sample: "value" },
  environment: { SAMPLE: "value" },
  hosts: ["sample:10.0.0.7"],
  ulimit: 7,
  external: true,
  ports: [{ target: 7 }],
  dependencies: ["other"],
};

/** Values for keys that do not accept any value. */
const VALUES: Readonly<Record<string, unknown>> = {
  "services.deploy.mode": "global",
  "services.deploy.endpoint_mode": "dnsrr",
  "services.deploy.resources.limits.cpus": "0.5",
  "services.deploy.resources.reservations.cpus": "0.5",
  "services.deploy.update_config.order": "start-first",
  "services.deploy.rollback_config.order": "start-first",
  "services.credential_spec.config": "other",
  "services.configs.source": "other",
  "services.env_file": ["env"],
  "services.restart": "always",
  "services.secrets.source": "other",
  "services.volumes.source": "other",
  "services.volumes.type": "volume",
};

/** Other keys that a mapping needs, by its path. */
const NEEDED: Readonly<Record<string, Dict>> = {
  services: { image: "a", configs: ["other"] },
  "services.configs": { source: "own" },
  "services.secrets": { source: "own" },
  "services.volumes": { type: "bind", source: "/own", target: "/own" },
  secrets: { file: "/own" },
  configs: { file: "/own" },
};

/** Keys that must be set together with a key. */
const BESIDE: Readonly<Record<string, Dict>> = {
  "services.volumes.type": { source: "own" },
  "services.volumes.volume": { type: "volume", source: "own" },
  "services.volumes.tmpfs": { type: "tmpfs", source: "" },
  "secrets.driver": { file: "" },
  "secrets.driver_opts": { driver: "own", file: "" },
  "secrets.external": { file: "" },
  "configs.external": { file: "" },
};

interface Key {
  readonly path: string;
  /** Returns the first mapping of the path, with the key or with all except the key. */
  build(isSaid: boolean): unknown;
}

/** Returns all keys below a mapping of the tables, each with a sample. */
function keysOf(kind: Kind, path: string): readonly Key[] {
  if (kind.is === "list" || kind.is === "map") {
    return keysOf(kind.of, path).map(({ path: own, build }) => ({
      path: own,
      build: isSaid => {
        const item = build(isSaid);
        if (item === undefined) return undefined;
        return kind.is === "list" ? [item] : { own: item };
      },
    }));
  }
  if (kind.is !== "struct") {
    const sample = VALUES[path] ?? SAMPLES[kind.is];
    return [{ path, build: isSaid => (isSaid ? sample : undefined) }];
  }
  return kind.fields.flatMap(([name, field]) => {
    const inner = `${path}.${name}`;
    return keysOf(field, inner).map(({ path: own, build }) => ({
      path: own,
      build: (isSaid: boolean): Dict => {
        const value = build(isSaid);
        const needed = { ...NEEDED[path], ...BESIDE[inner] };
        return value === undefined ? needed : { ...needed, [name]: value };
      },
    }));
  });
}

const SECTIONS: Dict = {
  networks: { own: {} },
  volumes: { own: {}, other: {} },
  secrets: { own: { file: "/own" }, other: { file: "/other" } },
  configs: { own: { file: "/own" }, other: { file: "/other" } },
};

/** Returns the requests for a file, and the messages for the user. */
function outcomeOf(file: Dict): { readonly asked: string; readonly told: string } {
  const told: string[] = [];
  const options = { workingDir: "/", interpolates: false, verb: "deploy" } as const;
  const ids = new Map(["own", "other", "sample"].map(name => [`st_${name}`, name]));
  for (const name of ["own", "sample", "shop_s1", "shop_s2", "shop_c1", "shop_c2"]) {
    ids.set(name, name);
  }
  try {
    told.push(...passedOver([file]));
    const loaded = loadFiles([file], options, {
      lookUp: () => undefined,
      readText: () => "SAMPLE=1",
      exists: () => true,
      warn: line => told.push(line),
    });
    const networks = planNetworks("st", loaded);
    const asked = [
      planServices("st", loaded).map(({ spec }) => spec({ secrets: ids, configs: ids })),
      [...networks.own],
      networks.external,
      planObjects("st", "secret", loaded.secrets),
      planObjects("st", "config", loaded.configs),
    ];
    return { asked: JSON.stringify(asked), told: told.join("\n") };
  } catch (error) {
    return { asked: "", told: errorMessage(error) };
  }
}

function fileWith(section: string, value: unknown): Dict {
  const user = {
    image: "a",
    networks: ["own"],
    volumes: ["own:/v"],
    secrets: ["own"],
    configs: ["own"],
  };
  if (section === "services")
    return { ...SECTIONS, services: { own: value, other: { image: "b" } } };
  const all = SECTIONS[section] as Dict;
  return { ...SECTIONS, [section]: { ...all, own: value }, services: { own: user } };
}

for (const [section, shape] of Object.entries({ services: SERVICE_SHAPE, ...SECTION_SHAPES })) {
  t.test(`each key of ${section} has an effect or is named`, async t => {
    for (const { path, build } of keysOf(shape, section)) {
      const [without, said] = [false, true].map(isSaid =>
        outcomeOf(fileWith(section, build(isSaid))),
      );
      const isNamedIn = (told = ""): boolean =>
        path.split(".").some(part => part !== section && told.includes(part));
      t.ok(
        without?.asked !== "" || isNamedIn(without.told),
        `the key ${path} changes the request, or a message names it: ${without?.told}`,
      );
      const hasEffect = said?.asked !== "" && said?.asked !== without?.asked;
      t.ok(
        hasEffect || isNamedIn(said?.told),
        `another value of ${path} changes the request, or a message names it: ${said?.told}`,
      );
    }
  });
}

/** Returns the path of each scalar of a file, and a copy of the file without it. */
function* withoutEach(value: object, path = ""): Generator<readonly [string, object]> {
  for (const [key, inner] of Object.entries(value)) {
    const own = Array.isArray(value) ? path : `${path}.${key}`;
    const put = (one: unknown): object => {
      const entries = Object.entries(value).map(([other, old]) => [
        other,
        other === key ? one : old,
      ]);
      const kept = entries.filter(([, entry]) => entry !== undefined);
      return Array.isArray(value) ? kept.map(([, entry]) => entry) : Object.fromEntries(kept);
    };
    if (typeof inner !== "object" || inner === null) yield [own, put(undefined)];
    else for (const [at, rest] of withoutEach(inner, own)) yield [at, put(rest)];
  }
}

/** These values are swarm mode's defaults, so they change nothing. */
const DEFAULTS = [
  ...[".services.a.volumes.bind.create_host_path", ".services.b.networks.default"],
  ...[".services.a.deploy.mode", ".networks.n1.driver", ".networks.n1.ipam.driver"],
];

t.test("each key that docker compose prints has an effect or is named", async t => {
  const text = readFileSync(
    new URL("../../golden/stack/files/compose-config.yml", import.meta.url),
  );
  const { name: _project, ...file } = readYaml(text.toString()).dict;
  const whole = outcomeOf(file);
  t.not(whole.asked, "", whole.told);
  const named = new Set(whole.told.split(/[^\w]+/));
  for (const [path, rest] of withoutEach(file)) {
    if (DEFAULTS.includes(path)) continue;
    const isNamed = path.split(".").some((part, i) => i > 2 && part.length > 2 && named.has(part));
    t.ok(isNamed || outcomeOf(rest as Dict).asked !== whole.asked, path);
  }
});
