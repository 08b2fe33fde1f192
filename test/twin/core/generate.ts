import { randomInt, SeededRng } from "../../../src/base/rng.ts";
import { anonymousVolume } from "../../../src/model/service/anonymous-volumes.ts";
import { LEAVE_LABEL } from "../../../src/model/service/options/left-data.ts";
import { unscoped } from "../../../src/model/state/stack-names.ts";
import {
  APP,
  after,
  builtFrom,
  type ClusterEvent,
  composeFile,
  crash,
  DB,
  DOCKERFILE,
  ENGINE_RESTART,
  type Files,
  HEALTHY,
  type History,
  JOB,
  MOVING,
  moveTag,
  POWER_CUT,
  prune,
  REBOOT,
  RESTARTED,
  type Step,
  UP,
} from "./history.ts";

/** Makes a project and a history of ordinary steps from a seed. */

const EDITED = [
  "conf/app.conf",
  "conf/sites/a.conf",
  "src/main.js",
  "src/lib/util.js",
  "dist/bundle.js",
  "image/code",
  "key",
];
const FIRST_FILES: Files = {
  ...Object.fromEntries(EDITED.map(path => [path, "0"])),
  ".gitignore": ["uploads", "data", "dist", "cache", ".env", "key"].join("\n"),
  ".env": "VERSION=0",
  "uploads/logo.png": "0",
  "image/Dockerfile": DOCKERFILE,
};

/** By target, what may be mounted there. An empty source is an anonymous volume. */
const SOURCES = {
  "/m/db": ["one", "two", "./data", "./data/db", ""],
  "/m/app": ["./src"],
  "/m/conf": ["./conf"],
  "/m/app.conf": ["./conf/app.conf"],
  "/m/public": ["./dist", "two"],
  "/m/uploads": ["./uploads", "./src/cache"],
  "/m/backup": ["one", "./data"],
};

/** All data that the service can have. It may leave each, so that no refusal ends a history early. */
function placesOf(service: string): readonly string[] {
  const anonymous = Object.keys(SOURCES).map(target => anonymousVolume("p", service, target, "1"));
  const named = new Set(Object.values(SOURCES).flat().filter(Boolean));
  return [...named, ...anonymous.map(name => unscoped("p", name))];
}

const OPTIONS = {
  user: ["1000:1000", "1000", "nobody"],
  restart: ["always", "unless-stopped", "on-failure", "no"],
  environment: [["VERSION"]],
  env_file: [".env"],
  secrets: [["key"]],
  configs: [[{ source: "settings", target: "/m/settings" }]],
  networks: [["back"], ["default", "back"]],
  healthcheck: [HEALTHY.healthcheck],
  expose: [[8000]],
  tmpfs: [["/m/tmp:mode=755"]],
  init: [true],
  scale: [2],
};

const TOP_LEVEL = {
  volumes: { one: null, two: null },
  networks: { back: null },
  secrets: { key: { file: "key" } },
  configs: { settings: { file: "conf/app.conf" } },
};

const EVENTS: readonly ClusterEvent[] = ["move a volume", "drain a host", "kill the leader"];
const EDITS_PER_RELEASE = 3;
const UP_ALL = "compose --profile tools up -d --build";
/** Volumes are left out, because swarmd refuses to start a service whose volume is lost. */
const PRUNES = [
  ...["container", "network"].map(kind => prune(kind)),
  ...["image", "system"].map(kind => prune(kind, "--all")),
];

export function generate(seed: number, length: number): History {
  const user = new User(seed);
  const steps = [user.first()];
  while (steps.length < length - 1) steps.push(user.next());
  return { name: `seed-${seed}`, steps: [...steps, user.last()] };
}

interface Draft {
  volumes: string[];
  [key: string]: unknown;
}

class User {
  readonly #rng: SeededRng;
  /** Few, so that services share them. */
  readonly #targets: readonly (readonly [string, string[]])[];
  readonly #services = new Map<string, Draft>();
  /** Only some histories have faults, because these cannot run beside others. */
  readonly #hasFaults: boolean;
  #files = { ...FIRST_FILES };
  #version = 0;
  #isDown = false;
  /** Both sides know which image the tag of db had at first. */
  #knowsImage = true;

  constructor(seed: number) {
    this.#rng = new SeededRng(seed);
    this.#targets = Array.from({ length: 4 }, () => this.#pick(Object.entries(SOURCES)));
    this.#hasFaults = this.#oneIn(4);
  }

  first(): Step {
    for (const name of ["db", "job", "web", "tool"])
      if (["db", "web"].includes(name) || this.#oneIn(3)) this.#add(name);
    const db = this.#services.get("db");
    if (db?.["image"] !== APP) return this.#step(`${UP} --build`);
    db["image"] = MOVING;
    return this.#step(`${moveTag(1)} && ${UP} --build`);
  }

  next(): Step {
    const step = this.#step(this.#command());
    this.#knowsImage &&= !/down (-v|db)|prune/.test(step.command);
    this.#isDown = /down( -v)?$/.test(step.command);
    return this.#oneIn(16) ? { ...step, event: this.#pick(EVENTS) } : step;
  }

  /** Starts everything, with a service that reads all data, also that which nothing mounts now. */
  last(): Step {
    const volumes = ["one:/m/one", "two:/m/two", "./data:/m/data", "./uploads:/m/uploads"];
    this.#services.set("cache", { volumes: volumes.map(mount => `${mount}:ro`) });
    return this.#step(`${UP_ALL} --remove-orphans`);
  }

  #command(): string {
    if (this.#isDown) return this.#release();
    if (this.#hasFaults && this.#oneIn(3)) return this.#fault();
    const hasMovingTag = this.#knowsImage && this.#services.get("db")?.["image"] === MOVING;
    if (hasMovingTag && this.#oneIn(6)) return this.#withMovedTag();
    return this.#oneIn(2) ? this.#release() : this.#dailyCommand();
  }

  #fault(): string {
    // `docker compose start` cannot bring back a container that a prune has removed.
    const pruned = `${this.#pick(PRUNES)} && ${UP_ALL}`;
    return this.#pick([crash(this.#server()), REBOOT, POWER_CUT, ENGINE_RESTART, pruned, pruned]);
  }

  /** The tag returns afterwards, because after `down -v` only swarmd asks the registry again. */
  #withMovedTag(): string {
    const command = this.#pick([`compose down && ${UP} --build`, `${UP} --force-recreate db`]);
    return `${moveTag(2)} && ${command} && ${moveTag(1)}`;
  }

  #release(): string {
    for (let count = 0; count < EDITS_PER_RELEASE; count += 1) this.#edit();
    const name = this.#server();
    const alone = this.#isDown ? name : `--no-deps ${name}`;
    const flags = ["", "", "", "--wait", name, alone, "--force-recreate"];
    return `${UP} --build --remove-orphans ${this.#pick(flags)}`.trim();
  }

  #dailyCommand(): string {
    const name = this.#server();
    const some = this.#pick(["", ` ${name}`]);
    const write = `for path in /m/*/; do echo run >$path/run-${this.#version}; done; true`;
    return this.#pick([
      `compose restart${some}`,
      `compose stop${some}`,
      `compose stop${some} && compose start${some}`,
      `compose down${some}`,
      `compose down${this.#oneIn(2) ? " -v" : ""}`,
      `${UP} --build --scale ${name}=${randomInt(this.#rng, 3)}`,
      `compose run --rm -T --build ${name} sh -c '[ $(id -u) != 0 ] || { ${write}; }'`,
      `compose exec -T ${name} sh -c '[ $(id -u) != 0 ] || rm -f /m/*/stored-0-*; true'`,
      `docker -H $API exec $PROJECT-${name}-1 cat /dev/shm/index.html | show`,
      UP_ALL,
    ]);
  }

  #edit(): void {
    this.#version += 1;
    const version = String(this.#version);
    const service = this.#pick([...this.#services].filter(([name]) => name !== "job"))[1];
    const write = (path: string, content: string | null): void => {
      this.#files[path] = content;
    };
    const folder = this.#pick(["conf", "src", "src/lib", "dist"]);
    this.#pick([
      () => write(this.#pick(EDITED), version),
      () => write(this.#pick(EDITED), this.#pick(["0", `#!${version}`])),
      () => write(`${folder}/new-${version}`, this.#pick([version, "->../key"])),
      () => write(this.#pick(["conf/sites/a.conf", "src/lib/util.js"]), null),
      () => write(".env", `VERSION=${version}`),
      () => this.#mount(service),
      () => this.#mount(service),
      () => service.volumes.shift(),
      () => this.#toggleOption(service),
      () => this.#toggleOption(service),
      () => this.#upgradeImage(service),
      () => this.#services.delete("worker") || this.#add("worker"),
    ])();
  }

  #add(name: string): void {
    if (name === "job") {
      this.#services.set(name, { ...JOB, environment: ["VERSION"], volumes: ["one:/m/schema"] });
      return;
    }
    const service: Draft = {
      ...this.#pick([{ image: APP }, { image: APP }, { image: DB }, builtFrom("image")]),
      ...(name === "tool" && { profiles: ["tools"] }),
      ...(name !== "db" && this.#oneIn(2) && after("db", "started", { restart: this.#oneIn(3) })),
      ...(name === "web" && this.#services.has("job") && after("job", "completed_successfully")),
      labels: { [LEAVE_LABEL]: placesOf(name).join() },
      volumes: [],
    };
    for (let count = 0; count < 2; count += 1) {
      this.#mount(service);
      this.#toggleOption(service);
    }
    this.#services.set(name, service);
  }

  #mount(service: Draft): void {
    const [target, sources] = this.#pick(this.#targets);
    const source = this.#pick(sources);
    const mount = source === "" ? target : `${source}:${target}${this.#oneIn(3) ? ":ro" : ""}`;
    service.volumes = [...service.volumes.filter(old => !old.split(":").includes(target)), mount];
  }

  #toggleOption(service: Draft): void {
    const [key, values] = this.#pick(Object.entries<readonly unknown[]>(OPTIONS));
    if (key in service) delete service[key];
    else service[key] = this.#pick(values);
  }

  #upgradeImage(service: Draft): void {
    if (typeof service["image"] === "string")
      service["image"] = service["image"].replace(":1", ":2");
    else this.#files["image/code"] = String(this.#version);
  }

  #step(command: string): Step {
    for (const [name, service] of this.#hasFaults ? this.#services : [])
      if (name !== "job") Object.assign(service, RESTARTED);
    const file = composeFile(structuredClone(Object.fromEntries(this.#services)), TOP_LEVEL);
    const files = { ...this.#files, "compose.yaml": file };
    this.#files = {};
    return { files, command };
  }

  #server(): string {
    return this.#pick([...this.#services.keys()].filter(name => name !== "job"));
  }

  #oneIn(count: number): boolean {
    return randomInt(this.#rng, count) === 0;
  }

  #pick<T>(items: readonly T[]): T {
    return items[randomInt(this.#rng, items.length)] as T;
  }
}
