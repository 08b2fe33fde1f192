import { mkdir, mkdtempDisposable, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { formCluster } from "../lab/cluster.ts";
import { request } from "../lab/http.ts";
import { Lab, type LabHost } from "../lab/lab.ts";
import { must } from "../lab/run.ts";
import { AcmeAuthority } from "../support/acme-authority.ts";
import { api, until, untilRunning } from "../support/e2e.ts";
import { PEOPLE_PORT } from "../support/laptop.ts";
import { buildRelease } from "../support/releases.ts";
import { PATIENCE_MS } from "../support/standbys.ts";
import { BUCKET, DESCRIBE, fixtureOf, PROJECT, type Recording, SECRET, SITE } from "./fixture.ts";

/**
 * Records the fixture of a release: `npm run record -- COMMIT`. Only that release's program runs, as
 * the daemon and as the command. `--program` names a build of it that exists already.
 */

const USAGE = "Usage: npm run record -- COMMIT [--program PATH]";
/** The test continues at the time of the recording, and must end before the hourly backups are due. */
const LAST_MINUTE = 40;

/** The paths to ask, each with the first minor release that has it. */
const PATHS: readonly (readonly [number, string])[] = [
  ...["/swarm", "/nodes", "/services", "/tasks", "/secrets", "/configs"].map(p => [1, p] as const),
  [1, encodeURI('/networks?filters={"scope":["swarm"]}')],
  ...Object.entries({
    2: ["access", "cron", "edge", "volumes", "services/site/author", "requests", "images", "mesh"],
    3: [
      "bucket",
      "disks",
      "receivers",
      `stacks/${PROJECT}/releases`,
      `stacks/${PROJECT}?specs=true`,
    ],
    4: ["bucket/keys", `stacks/${PROJECT}/paths`],
    5: [`stacks/${PROJECT}/backups`],
    6: ["history/incidents"],
  }).flatMap(([minor, paths]) => paths.map(p => [Number(minor), `/swarmd/v1/${p}`] as const)),
];

/** The command takes the author of a release from git. */
const AUTHOR = ["GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=user.name", "GIT_CONFIG_VALUE_0=Ada"];

function stackFile(minor: number): string {
  return `version: "3.8"
services:
  notes:
    image: swarmd/app:1
    volumes: ["notes:/data"]
    deploy: {labels: {${minor >= 2 ? 'swarmd.stateful: "true"' : ""}}}
volumes: {notes: {}}
`;
}

function composeFile(minor: number, word: string): string {
  return `name: ${PROJECT}
services:
  db:
    image: swarmd/app:1
    restart: always
    volumes: ["db:/data"]
    deploy: {labels: {swarmd.data: ${minor >= 4 ? "standby" : "keep"}}}
  web:
    image: swarmd/with-volume:1
    restart: always
    container_name: shop-front
    environment: {WORD: ${word}}
    ports: ["8081:80"]
    secrets: [key]
    volumes: ["./conf:/conf:ro", "./dist:/dist"]
    deploy: {placement: {constraints: [node.hostname==m1]}}
  idle: {image: "swarmd/app:1"}
secrets: {key: {file: key}}
volumes: {db: {}}
`;
}

const DATA = `cd /data; mkdir -p tables empty; echo row >tables/orders; chown 5:6 tables/orders
chmod 600 tables/orders; echo text >"ü x"; ln -sf tables/orders link`;

class Recorder {
  readonly #lab: Lab;
  readonly #m1: LabHost;
  readonly #minor: number;
  /** Everything in this directory goes into the archive. */
  readonly #out: string;

  constructor(lab: Lab, version: string) {
    const [major = 0, minor = 0] = version.split(".").map(Number);
    this.#lab = lab;
    this.#m1 = lab.host("m1");
    this.#minor = major > 0 ? Number.POSITIVE_INFINITY : minor;
    this.#out = join(lab.dir, "out");
  }

  async record(archive: string): Promise<Pick<Recording, "answers" | "volumes">> {
    await mkdir(join(this.#out, PROJECT), { recursive: true });
    await this.#createObjects();
    if (this.#minor >= 2) await this.#addSiteAndKey();
    if (this.#minor >= 3) await this.#deployProject();
    const volumes = this.#minor >= 3 ? await this.#fillBucket() : {};
    if (this.#minor >= 6) await this.#untilHistory();
    await this.#sh("swarmd backup ../cluster.backup");
    const paths = PATHS.filter(([first]) => first <= this.#minor).map(([, path]) => path);
    if (this.#minor >= 6) paths.push(await this.#figuresPath());
    paths.push(...Object.keys(volumes).map(name => `/swarmd/v1/bucket/volumes/${name}`));
    const answers: Record<string, unknown> = {};
    for (const path of paths) answers[path] = await api(this.#m1, "GET", path);
    await this.#pack(archive);
    return { answers, volumes };
  }

  /** Runs a script on the manager, in the project's directory. */
  #sh(script: string): Promise<string> {
    process.stdout.write(`${script}\n`);
    const command = ["env", "-C", join(this.#out, PROJECT), ...AUTHOR, "sh", "-ec", script];
    return this.#m1.exec(command, { timeoutMs: PATIENCE_MS });
  }

  async #createObjects(): Promise<void> {
    const m1 = this.#m1;
    await formCluster(this.#lab.hosts());
    // Raft's directory then has a snapshot too, and not only a log.
    await m1.swarmDocker([
      "swarm",
      "update",
      "--snapshot-interval=50",
      "--dispatcher-heartbeat=60s",
    ]);
    await m1.swarmDocker(["network", "create", "-d", "overlay", "--opt", "encrypted", "sealed"]);
    await api(m1, "POST", "/secrets/create", { Name: SECRET.name, Data: btoa(SECRET.data) });
    await api(m1, "POST", "/configs/create", { Name: "page", Data: btoa("hello") });
    await until("the node is labeled", () => this.#sh("swarmd node update --label-add zone=b w1"));
    await writeFile(join(this.#out, "stack.yaml"), stackFile(this.#minor));
    // Without the image, a host pulls it, and notes that in its list of pulled images.
    for (const host of this.#lab.hosts()) await host.docker(["rmi", "swarmd/web:1"]);
    await this.#sh(`swarmd service create -d --name site --replicas 2 --network sealed -p 8080:80 \\
        --secret ${SECRET.name} --config page --env A=1 --limit-memory 64M swarmd/web:1
      swarmd stack deploy -c ../stack.yaml office`);
    await untilRunning(m1, "site", 2);
    await untilRunning(m1, "office_notes", 1);
    await this.#sh("swarmd service update -d --label-add team=web site");
  }

  async #addSiteAndKey(): Promise<void> {
    const m1 = this.#m1;
    const place = {
      addr: m1.addr,
      dir: join(this.#lab.dir, "acme"),
      command: m1.execCommand.bind(m1),
    };
    const authority = await AcmeAuthority.start(place, m1.addr);
    await this.#sh(`openssl req -x509 -nodes -newkey rsa:2048 -days 90 -subj /CN=${SITE} \\
        -addext subjectAltName=DNS:${SITE} -out ../site.pem -keyout ../../site.key
      swarmd edge on ${authority.flags.join(" ")}
      swarmd edge import ${SITE} --cert ../site.pem --key ../../site.key
      swarmd service update -d --label-add swarmd.host=${SITE} site
      swarmd access add ci --role operate --project office >../key.tar
      swarmd service create -d --name yearly --mode replicated-job \\
        --label 'swarmd.cron=0 0 29 2 *' swarmd/app:done`).finally(() => authority.stop());
  }

  /** Deploys two releases, so that one is in the project's history. */
  async #deployProject(): Promise<void> {
    const [m1, image] = [this.#m1, "swarmd/with-volume:1"];
    await m1.docker(["build", "-t", image, "-"], { input: "FROM swarmd/app:1\nVOLUME /state" });
    await m1.publish(image);
    await m1.docker(["rmi", image]);
    await this.#sh("mkdir conf dist; echo key >key; echo conf >conf/app; echo v1 >dist/app");
    for (const word of ["first", "second"]) {
      await writeFile(join(this.#out, PROJECT, "compose.yaml"), composeFile(this.#minor, word));
      await this.#sh("swarmd compose up -d");
      for (const name of ["db", "web", "idle"]) await untilRunning(m1, `${PROJECT}_${name}`, 1);
    }
    // Since 0.8, a task takes over the container of its predecessor, and a stopped service keeps its own.
    if (this.#minor >= 5) await this.#sh("swarmd compose restart web; swarmd compose stop idle");
    await api(m1, "POST", "/swarmd/v1/receivers", { Name: "team", URL: "http://127.0.0.1:9/hook" });
    await until("the data is written", async () => {
      await m1.swarmd(["exec", `${PROJECT}_db.1`, "sh", "-ec", DATA]);
      await m1.swarmd([
        "exec",
        `${PROJECT}_web.1`,
        "sh",
        "-ec",
        "echo up | tee /dist/up >/state/up",
      ]);
      return true;
    });
    if (this.#minor < 4) return;
    const hasCopy = async () => (await this.#volumes()).some(one => (one.standby?.atMs ?? 0) > 0);
    await until("the standby has a copy", hasCopy, PATIENCE_MS);
  }

  #volumes(): Promise<{ name: string; hostname: string; standby?: { atMs: number } }[]> {
    return api(this.#m1, "GET", "/swarmd/v1/volumes");
  }

  async #fillBucket(): Promise<Recording["volumes"]> {
    const dir = join(this.#out, "bucket");
    await mkdir(dir);
    for (const host of this.#lab.hosts()) await host.exec(["mount", "--bind", dir, BUCKET]);
    await this.#sh(`swarmd bucket set ${BUCKET} --recovery-file ../recovery; swarmd bucket backup`);
    const names = (await this.#sh(`ls ${BUCKET}/volumes`)).trim().split("\n");
    const volumes: Record<string, string[]> = {};
    for (const { name, hostname } of await this.#volumes()) {
      if (!names.includes(name)) continue;
      const host = this.#lab.host(hostname);
      const data = join(host.paths.docker, "volumes", name, "_data/");
      volumes[name] = (await host.exec(["sh", "-ec", DESCRIBE, "sh", data])).trim().split("\n");
    }
    return volumes;
  }

  async #untilHistory(): Promise<void> {
    const look = ["sh", "-c", `grep -rl ${PROJECT}_db "$0"/worker/history`];
    const hasFigures = async (): Promise<boolean> => {
      const results = this.#lab.hosts().map(host => host.tryExec([...look, host.paths.data]));
      return (await Promise.all(results)).some(({ code }) => code === 0);
    };
    await until("the history has figures", hasFigures, PATIENCE_MS);
  }

  async #figuresPath(): Promise<string> {
    const { CreatedAt } = await api<{ CreatedAt: string }>(this.#m1, "GET", "/swarm");
    return `/swarmd/v1/history/figures?kind=host&since=${Date.parse(CreatedAt) - 60_000}&until=${Date.now()}`;
  }

  async #pack(archive: string): Promise<void> {
    for (const host of this.#lab.hosts()) await host.stop();
    for (const host of this.#lab.hosts()) {
      const dir = join(this.#out, host.name);
      await mkdir(dir);
      await host.exec(["cp", "-a", host.paths.data, join(host.paths.docker, "volumes"), dir]);
      await writeFile(join(dir, "engine.json"), JSON.stringify(await engineAnswers(host)));
    }
    await mkdir(dirname(archive), { recursive: true });
    // The cache may be deleted at any time, and the other two belong to the Engine.
    const without = ["bucket-cache", "backingFsBlockDev", "metadata.db"].map(n => `--exclude=${n}`);
    await must("tar", [
      "tar",
      "-czf",
      archive,
      "--numeric-owner",
      ...without,
      "-C",
      this.#out,
      ".",
    ]);
  }
}

/** What the host's Engine says about itself and the objects that the release has left in it. */
async function engineAnswers(host: LabHost): Promise<Record<string, unknown>> {
  const answers: Record<string, unknown> = {};
  const ask = async (path: string, query = ""): Promise<unknown> => {
    answers[path] = (await request(host.dockerSocketPath, "GET", path + query)).body;
    return answers[path];
  };
  for (const path of ["/version", "/info", "/volumes"]) await ask(path);
  for (const kind of ["containers", "images"]) {
    const listed = (await ask(`/${kind}/json`, "?all=1")) as { Id: string }[];
    for (const { Id } of listed) await ask(`/${kind}/${Id}/json`);
  }
  return answers;
}

const { values, positionals } = parseArgs({
  options: { program: { type: "string" } },
  allowPositionals: true,
});
const [revision] = positionals;
if (revision === undefined || positionals.length > 1) throw new Error(USAGE);
if (new Date().getUTCMinutes() > LAST_MINUTE)
  throw new Error(`start within ${LAST_MINUTE} minutes after a full hour (UTC)`);
const git = (...args: string[]) => must("git", ["git", "-C", import.meta.dirname, ...args]);
const commit = (await git("rev-parse", "--verify", `${revision}^{commit}`)).trim();
const { version } = JSON.parse(await git("show", `${commit}:package.json`)) as { version: string };
await using scratch = await mkdtempDisposable(join(tmpdir(), "swarmd-record-"));
const swarmdBin = values.program ?? (await buildRelease({ commit }, join(scratch.path, "release")));
// The lab prefers this variable to its own setting.
process.env["SWARMD_BIN"] = swarmdBin;
const lab = Lab.open(join(scratch.path, "lab"));
const daemonArgs = version.startsWith("0.1.") ? [] : [`--api-addr=0.0.0.0:${PEOPLE_PORT}`];
try {
  await lab.up({ mode: "bare", managers: 1, workers: 1, daemonArgs });
  const { archive, recording } = fixtureOf(commit);
  const found = await new Recorder(lab, version).record(archive);
  const recorded: Recording = { version, commit, atMs: Date.now(), labDir: lab.dir, ...found };
  await writeFile(recording, `${JSON.stringify(recorded, null, 1)}\n`);
  process.stdout.write(`Wrote ${archive} and ${recording}\n`);
} finally {
  await lab.down();
}
