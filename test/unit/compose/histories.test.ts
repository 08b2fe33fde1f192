import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import * as fc from "fast-check";
import t from "tap";
import { errorMessage } from "../../../src/base/errors.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { isAtOrBelow } from "../../../src/model/project-files/fill-plan.ts";
import { asOneOff } from "../../../src/model/service/one-off.ts";
import { filesOf } from "../../../src/model/service/options/project-files.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { withSharedFiles } from "../../../src/model/volumes/shared-files.ts";
import { NO_TIMEOUT } from "../../support/eventually.ts";
import { type Container, filesIn, ProjectHost } from "../../support/project-host.ts";
import { assertProperty, type ValueOf } from "../../support/properties.ts";

/**
 * Histories of a project, against a model of one directory on one host. A service mounts `./PATH` at
 * `/p/PATH`, so each file has the same name in the model and in all containers.
 */

const FOLDERS = ["a", "a/sub", "b"] as const;
/** Git tracks the first of each pair, if the checkout is a repository. */
const FILES = FOLDERS.flatMap(folder => [`${folder}/code`, `${folder}/upload`]);
const DEVELOPERS = "SQLite format 3\0developer".padEnd(512);
/** Nodes flush each file, which takes most of the time on a disk. */
const SCRATCH = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();

const folder = fc.constantFrom(...FOLDERS);
const checkout = fc.record({
  app: folder,
  web: fc.option(folder),
  tool: fc.option(folder),
  listed: fc.option(folder, { freq: 2 }),
  files: fc.subarray(FILES),
  database: fc.option(folder, { freq: 2 }),
  isRepository: fc.boolean(),
});
const file = fc.tuple(folder, fc.constantFrom("code", "new", "app.db")).map(one => one.join("/"));
const step = fc.oneof(
  { weight: 4, arbitrary: fc.record({ is: fc.constant("up" as const), checkout }) },
  { weight: 3, arbitrary: fc.record({ is: fc.constant("write" as const), file }) },
  { weight: 2, arbitrary: fc.record({ is: fc.constant("run" as const), checkout, file }) },
  {
    weight: 1,
    arbitrary: fc.record({ is: fc.constantFrom("rollback" as const, "down" as const) }),
  },
);

type Checkout = ValueOf<typeof checkout>;

function mountsOf(spec: ServiceSpec | undefined) {
  return readService(spec).mounts;
}

function layoutOf(specs: readonly ServiceSpec[]): string {
  return specs
    .flatMap(mountsOf)
    .map(({ Type, Source, Target }) => [Type, Target, Type === "volume" && Source])
    .join();
}

class History {
  readonly #root: string;
  readonly #host: ProjectHost;
  readonly #releases: (readonly ServiceSpec[])[] = [];
  #containers = new Map<string, Container>();
  #count = 0;
  /** The model: what containers have written to the directory. */
  readonly #written = new Map<string, string>();
  /** The writes that another volume covers. The user has been told how to get them. */
  readonly #covered = new Set<string>();
  /** Places on the host that are data, with the files that they had then. */
  readonly #data = new Map<string, ReadonlyMap<string, string>>();
  /** Files in volumes that cannot be had again. */
  readonly #untracked = new Set<string>();
  /** A rollback brings back the mounts of its release, which know nothing of later volumes. */
  #hasOldMounts = false;

  constructor(root: string, host: ProjectHost) {
    this.#root = root;
    this.#host = host;
  }

  #checkOut({ app, web, tool, listed, files, database, isRepository }: Checkout): string {
    this.#count += 1;
    const dir = join(this.#root, `${this.#count}`, "shop");
    const service = (path: string, more = "") => ({
      image: "i",
      volumes: [`./${path}:/p/${path}${more}`],
    });
    const services = {
      app: service(app),
      ...(web && { web: service(web, ":ro") }),
      ...(tool && { tool: { ...service(tool), profiles: ["tools"] } }),
    };
    const all = [
      [
        "compose.yaml",
        JSON.stringify({ services, "x-swarmd": { data: listed ? [`./${listed}`] : [] } }),
      ],
      ...files.map(path => [path, `version ${this.#count}`]),
      ...(database === null
        ? []
        : ["app.db", "app.db-wal"].map(name => [`${database}/${name}`, DEVELOPERS])),
    ];
    for (const [path = "", text = ""] of all) {
      mkdirSync(dirname(join(dir, path)), { recursive: true });
      writeFileSync(join(dir, path), text);
    }
    const tracked = files.filter(path => path.endsWith("code"));
    if (isRepository && tracked.length > 0) {
      execFileSync("git", ["init", "-q", "--template="], { cwd: dir });
      execFileSync("git", ["add", ...tracked], { cwd: dir });
    }
    return dir;
  }

  /** Null if an old Engine cannot give the layout. */
  #specsOf(dir: string, services: string[] = []): Promise<readonly ServiceSpec[] | null> {
    return this.#host.specsOf(dir, { services }).catch((error: unknown) => {
      assert.match(errorMessage(error), /needs Docker Engine 26, and n has 20/);
      return null;
    });
  }

  async #deploy(specs: readonly ServiceSpec[]): Promise<void> {
    const host = this.#host;
    host.deployed = specs;
    this.#containers = new Map();
    for (const spec of specs) this.#containers.set(spec.Name ?? "", await host.startTask(spec));
    for (const mount of specs.flatMap(mountsOf)) {
      if (mount.Type !== "volume" || filesOf(mount) !== null) continue;
      const place = join(host.directoryOf(mount.Source ?? ""), mount.VolumeOptions?.Subpath ?? "");
      if (!this.#data.has(place)) this.#data.set(place, filesIn(place));
    }
  }

  /** Whether the file of the checkout must be in the container: its volume follows the project. */
  #follows(spec: ServiceSpec, container: Container, path: string): boolean {
    const mount = mountsOf(spec).findLast(({ Target = "" }) => isAtOrBelow(Target, `/p/${path}`));
    if (mount === undefined || filesOf(mount) === null || this.#written.has(path)) return false;
    const mounts = mountsOf(spec).filter(one => one.Type === "volume");
    const place =
      mount.Type === "image" ? "" : this.#host.pathOnHost({ ...container, mounts }, `/p/${path}`);
    return ![...this.#data.keys(), ...this.#listed].some(
      one => isAtOrBelow(one, place) || isAtOrBelow(one, path),
    );
  }

  readonly #listed = new Set<string>();

  #checkFiles(spec: ServiceSpec, container: Container, files: readonly string[]): void {
    const seen = this.#host.seenBy(container);
    for (const path of files.filter(one => this.#follows(spec, container, one)))
      assert.equal(seen.get(`/p/${path}`), `version ${this.#count}`, `${spec.Name} gets ${path}`);
    for (const [path, text] of this.#written) {
      const isNamed = (line: string) => line.startsWith(`the volume of ./${dirname(path)} covers`);
      if (seen.get(`/p/${path}`) !== text && this.#host.warnings.some(isNamed))
        this.#covered.add(text);
      const isMounted = container.mounts.some(({ Target = "" }) =>
        isAtOrBelow(Target, `/p/${path}`),
      );
      if (isMounted && !this.#covered.has(text))
        assert.equal(seen.get(`/p/${path}`), text, `${spec.Name} sees ${path}`);
    }
  }

  async up(source: Checkout): Promise<void> {
    const dir = this.#checkOut(source);
    const specs = await this.#specsOf(dir);
    if (specs === null) return;
    if (source.listed !== null) this.#listed.add(source.listed);
    await this.#deploy(specs);
    this.#releases.push(specs);
    this.#hasOldMounts = false;
    for (const spec of specs) {
      const container = this.#containers.get(spec.Name ?? "");
      assert(container);
      this.#checkFiles(spec, container, source.files);
    }
    assert.deepEqual(await this.#specsOf(dir), specs, "a second deployment changes nothing");
  }

  async back(isRollback: boolean): Promise<void> {
    const specs = isRollback ? this.#releases.at(-2) : [];
    if (specs === undefined) return;
    this.#hasOldMounts ||= isRollback && layoutOf(specs) !== layoutOf(this.#releases.at(-1) ?? []);
    await this.#deploy(specs);
    if (!isRollback) this.#releases.length = 0;
  }

  write(path: string, container = this.#containers.get("shop_app")): void {
    const isMounted = container?.mounts.some(({ Target = "" }) =>
      isAtOrBelow(Target, `/p/${path}`),
    );
    if (container === undefined || !isMounted || this.#hasOldMounts) return;
    const text = `written ${this.#count} ${this.#written.get(path)?.length}`;
    writeFileSync(this.#host.placeOf(container, `/p/${path}`), text);
    this.#written.set(path, text);
  }

  /** The release that `run` makes first, if services must mount a volume of the task. */
  async #remount(): Promise<void> {
    const { deployed, remounts } = this.#host;
    const named = deployed.map(spec => ({ ...spec, Name: spec.Name ?? "" }));
    const changed = withSharedFiles(named, [], remounts);
    if (changed.length === 0) return;
    const specs = named.map(spec => changed.find(({ Name }) => Name === spec.Name) ?? spec);
    await this.#deploy(specs);
    this.#releases.push(specs);
  }

  async run(source: Checkout, path: string): Promise<void> {
    const host = this.#host;
    const [spec] =
      (await this.#specsOf(this.#checkOut(source), [source.tool ? "tool" : "app"])) ?? [];
    if (spec === undefined) return;
    if (source.listed !== null) this.#listed.add(source.listed);
    await this.#remount();
    const seen = () =>
      [...this.#containers.values()].map(one =>
        [...host.seenBy(one)].filter(([name]) => name !== `/p/${path}`).sort(),
      );
    const before = seen();
    const container = await host.startTask(asOneOff(spec, false));
    this.#checkFiles(spec, container, source.files);
    this.write(path, container);
    assert.deepEqual(seen(), before, "services see nothing of the task's files");
    await host.endTask(container);
    assert.deepEqual(seen(), before, "also after its end");
  }

  /** What holds after each step. */
  check(): void {
    const all = [...this.#host.volumes.keys()].flatMap(name => {
      const dir = this.#host.directoryOf(name);
      return [...filesIn(dir)].map(([path, text]) => ({ place: join(dir, path), text }));
    });
    const texts = new Set(all.map(({ text }) => text));
    assert(!texts.has(DEVELOPERS), "no database is sent");
    for (const [path, text] of this.#written)
      assert(texts.has(text), `${path} stays as it was written`);
    for (const place of this.#untracked) assert(existsSync(place), `${place} stays`);
    for (const { place } of all) if (place.endsWith("upload")) this.#untracked.add(place);
    for (const [place, had] of this.#data) {
      const now = filesIn(place);
      for (const path of new Set([...had.keys(), ...now.keys()])) {
        const text = now.get(path);
        assert(text?.startsWith("written") || text === had.get(path), `${place}/${path} is data`);
      }
    }
  }
}

type Example = [engine: string, first: Checkout, later: ValueOf<typeof step>[]];

const BARE: Checkout = {
  app: "b",
  web: null,
  tool: null,
  listed: null,
  files: [],
  database: null,
  isRepository: false,
};

/** The empty volume of `a/sub` is left out, a task writes there through `a`, and `a/sub` comes back. */
const RETURNING_SUBFOLDER: Example = [
  "28.0.0",
  { ...BARE, web: "a", tool: "a/sub", listed: "a" },
  [
    { is: "up", checkout: BARE },
    { is: "run", checkout: { ...BARE, app: "a" }, file: "a/sub/new" },
    { is: "up", checkout: { ...BARE, app: "a", tool: "a/sub" } },
  ],
];

/** Likewise, but a rollback mounts the empty volume again. */
const ROLLED_BACK_SUBFOLDER: Example = [
  "28.0.0",
  { ...BARE, app: "a/sub" },
  [
    { is: "up", checkout: BARE },
    { is: "run", checkout: { ...BARE, app: "a" }, file: "a/sub/new" },
    { is: "rollback" },
    { is: "up", checkout: { ...BARE, app: "a" } },
  ],
];

/** A task writes to a new volume of `a/sub`, while the service still writes there through `a`. */
const SPLIT_SUBFOLDER: Example = [
  "20.10.24",
  { ...BARE, app: "a", files: ["a/code"] },
  [
    { is: "run", checkout: { ...BARE, tool: "a/sub" }, file: "a/sub/app.db" },
    { is: "write", file: "a/sub/new" },
    { is: "up", checkout: { ...BARE, app: "a/sub" } },
  ],
];

/** Only an inactive profile has `a/sub`, which an old Engine could not mount. */
const UNMOUNTED_SUBFOLDER: Example = [
  "20.10.24",
  { ...BARE, app: "a" },
  [
    { is: "write", file: "a/new" },
    { is: "up", checkout: { ...BARE, tool: "a/sub" } },
  ],
];

/** The empty volume of `a/sub` is mounted over files that were sent to `a`, which then count as data. */
const COVERING_SUBFOLDER: Example = [
  "20.10.24",
  BARE,
  [
    { is: "run", checkout: { ...BARE, tool: "a/sub" }, file: "b/new" },
    { is: "up", checkout: { ...BARE, app: "a", files: ["a/sub/code"] } },
    { is: "up", checkout: { ...BARE, app: "a/sub", web: "a", listed: "a" } },
  ],
];

/** A task has its own files in `a/sub`. They leave nothing in the volume that could be taken for data. */
const SUBFOLDER_OF_TASK: Example = [
  "20.10.24",
  { ...BARE, app: "a", files: ["a/code"] },
  [
    { is: "up", checkout: BARE },
    { is: "run", checkout: { ...BARE, tool: "a", files: ["a/code", "a/sub/code"] }, file: "b/new" },
    { is: "up", checkout: { ...BARE, web: "a", files: ["a/code", "a/sub/code"] } },
  ],
];

/** A deployment removes the last file of `a/sub`. The next one must not take that folder for data. */
const EMPTIED_SUBFOLDER: Example = [
  "28.0.0",
  { ...BARE, app: "a", files: ["a/sub/code"], isRepository: true },
  [{ is: "up", checkout: { ...BARE, app: "a", web: "a/sub" } }],
];

/** `a` has sent files in `sub`, and becomes data in the deployment that mounts the empty volume of `a/sub`. */
const LISTED_PARENT: Example = [
  "28.0.0",
  { ...BARE, web: "a/sub", listed: "a/sub" },
  [
    { is: "up", checkout: BARE },
    {
      is: "up",
      checkout: { ...BARE, app: "a", files: ["a/sub/code", "a/sub/upload"], isRepository: true },
    },
    { is: "up", checkout: BARE },
    { is: "up", checkout: { ...BARE, app: "a/sub", web: "a", listed: "a" } },
  ],
];

t.setTimeout(NO_TIMEOUT);

t.test("no history of deployments harms data, or hides it without a word", async t => {
  const steps = fc.array(step, { minLength: 4, maxLength: 9 });
  const engines = fc.constantFrom<string>("28.0.0", "28.0.0", "20.10.24");
  const property = fc.property(engines, checkout, steps, async (engine, first, later) => {
    const root = mkdtempSync(join(SCRATCH, "swarmd-history-"));
    const host = new ProjectHost(root, engine);
    await host.start();
    try {
      const history = new History(root, host);
      for (const one of [{ is: "up", checkout: first } as const, ...later]) {
        if (one.is === "up") await history.up(one.checkout);
        else if (one.is === "write") history.write(one.file);
        else if (one.is === "run") await history.run(one.checkout, one.file);
        else await history.back(one.is === "rollback");
        history.check();
      }
    } finally {
      await host.close();
      rmSync(root, { recursive: true });
    }
  });
  const examples = [
    RETURNING_SUBFOLDER,
    ROLLED_BACK_SUBFOLDER,
    SPLIT_SUBFOLDER,
    UNMOUNTED_SUBFOLDER,
    COVERING_SUBFOLDER,
    SUBFOLDER_OF_TASK,
    EMPTIED_SUBFOLDER,
    LISTED_PARENT,
  ];
  await t.resolves(
    assertProperty(property, { examples, numRuns: 25 + examples.length, endOnFailure: true }),
  );
});
