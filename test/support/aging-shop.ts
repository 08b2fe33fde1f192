import { spawn } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { appendFile, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Test } from "tap";
import { MS_PER_DAY } from "../../src/base/units.ts";
import type { BucketView, ListedBackup } from "../../src/model/answers/bucket-views.ts";
import type { CronJob } from "../../src/model/answers/cron-job.ts";
import type { MeshStatus } from "../../src/model/answers/data-path-status.ts";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { newAccessRoot, signServer } from "../../src/pki/access.ts";
import { PUBLIC_NETWORK } from "../lab/bare/providers.ts";
import type { Calendar } from "../lab/calendar.ts";
import type { Lab, LabHost } from "../lab/lab.ts";
import { clientAddr } from "../lab/plan.ts";
import { describeFailure, run } from "../lab/run.ts";
import { api, must, swarmd } from "./e2e.ts";
import { eventually } from "./eventually.ts";
import { programCommand } from "./program.ts";
import { testRng } from "./test-ca.ts";

/** A project with everything that expires or follows a schedule, for test/e2e/calendar.test.ts. */

export const SITE = "shop.example.com";
export const API_NAME = "swarm.example.com";
export const VOLUMES = ["shop_db", "shop_uploads"] as const;
export const PATIENT = { timeoutMs: 300_000, everyMs: 500 };
const AUTHORITY = { addr: clientAddr(PUBLIC_NETWORK), port: 14_000 };

/** m3 is the manager that is off for a while. */
export function stackOf(version: number): string {
  return `
x-data: &data
  image: shop/app:1
  deploy: &deploy
    placement: { constraints: [node.hostname!=m3] }
    labels: &labels { swarmd.data: keep, swarmd.backup: "@daily", swarmd.backup.keep: "24h,2d,4w", swarmd.backup.pause: 1m }
services:
  web:
    image: shop/web:${version}
    deploy:
      replicas: 2
      placement: { constraints: [node.hostname!=m3] }
      update_config: { monitor: 15s }
      labels: { swarmd.host: ${SITE} }
  db:
    <<: *data
    volumes: ["db:/data"]
    deploy: { <<: *deploy, labels: { <<: *labels, swarmd.data: standby } }
  uploads:
    <<: *data
    volumes: ["uploads:/data"]
  nightly:
    image: shop/app:done
    deploy: { labels: { swarmd.cron: "30 2 * * *", swarmd.cron.timezone: Europe/Berlin } }
volumes: { db: {}, uploads: {} }
`;
}

/** A certificate authority with the calendar's clock. Its certificates last 90 days. */
export class AgingAuthority {
  readonly issuingRoot: string;
  readonly flags: readonly string[];
  readonly #dir: string;
  readonly #calendar: Calendar;

  constructor(dir: string, calendar: Calendar) {
    this.#dir = dir;
    this.#calendar = calendar;
    this.issuingRoot = join(dir, "root.pem");
    const directory = `https://${AUTHORITY.addr}:${AUTHORITY.port}/dir`;
    this.flags = ["--ca", directory, "--ca-root", join(dir, "server-root.pem")];
  }

  async makeServerKey(): Promise<void> {
    const { nowMs } = this.#calendar;
    const root = await newAccessRoot({ nowMs, rng: testRng });
    const request = { names: [AUTHORITY.addr], nowMs, expiresAtMs: Date.now() + MS_PER_DAY };
    const { certPem, keyPem } = signServer(request, root, testRng);
    await mkdir(this.#dir, { recursive: true });
    const files = { "cert.pem": certPem, "key.pem": keyPem, "server-root.pem": root.certPem };
    for (const [name, text] of Object.entries(files)) await writeFile(join(this.#dir, name), text);
  }

  /** It ends with the network in which `inNetwork` starts commands, and forgets its accounts then. */
  async start(inNetwork: (command: readonly string[]) => readonly string[]): Promise<void> {
    const main = await programCommand(join(import.meta.dirname, "edge/strict-authority-main.ts"));
    const command = [...main, AUTHORITY.addr, String(AUTHORITY.port), this.#dir];
    const [program = "", ...args] = inNetwork(this.#calendar.command(command));
    spawn(program, args, { stdio: ["ignore", "ignore", "inherit"] }).unref();
    const ask = inNetwork(["curl", "-sfk", this.flags[1] ?? ""]);
    await eventually(async () => (await run(ask)).code === 0, { what: "the authority answers" });
  }

  /** The command with which a visitor gets the site from a host. It checks the certificate. */
  visit(addr: string): string[] {
    const resolve = ["--resolve", `${SITE}:443:${addr}`];
    const curl = ["curl", "-sSf", "-m5", "--cacert", this.issuingRoot, ...resolve];
    return this.#calendar.command([...curl, `https://${SITE}/cgi-bin/index.cgi`]);
  }
}

/** The cluster with the project, and its admin, who follows the advice that swarmd prints. */
export class AgingShop {
  readonly bucket: string;
  readonly recoveryFile: string;
  /** How often the advice has renewed the user's key. */
  renewals = 0;
  readonly #lab: Lab;
  readonly #calendar: Calendar;
  readonly #authority: AgingAuthority;
  readonly #m1: LabHost;

  constructor(lab: Lab, calendar: Calendar, authority: AgingAuthority) {
    this.#lab = lab;
    this.#calendar = calendar;
    this.#authority = authority;
    this.#m1 = lab.host("m1");
    this.bucket = join(lab.dir, "bucket");
    this.recoveryFile = join(lab.dir, "shop.recovery");
  }

  async found(): Promise<void> {
    const m1 = this.#m1;
    const names = `${m1.addr} ${SITE} ${API_NAME}\n`;
    // Hosts read this file when they boot.
    await appendFile(join(this.#lab.dir, "hosts"), names);
    for (const host of this.#lab.hosts())
      await host.exec(["tee", "-a", "/etc/hosts"], { input: names });
    await must(m1, "edge", "on", ...this.#authority.flags);
    await this.deploy(1);
    await mkdir(this.bucket);
    await m1.swarmd(["bucket", "set", this.bucket, "--recovery-file", this.recoveryFile], PATIENT);
    await m1.swarmd(["bucket", "backup"], PATIENT);
    const right = `--role deploy --project shop --address ${API_NAME}`;
    await this.#giveKey(`swarmd access add anna ${right} > ~/anna.tar`, "On the other machine");
  }

  /** No registry has the images, so the bucket must keep them for a restore on a new server. */
  async deploy(version: number): Promise<string> {
    for (const name of ["app:1", "app:done", `web:${version}`])
      await this.#m1.docker(["tag", `swarmd/${name}`, `shop/${name}`]);
    const input = stackOf(version);
    return this.#m1.swarmd(["stack", "deploy", "--detach=false", "-c", "-", "shop"], {
      input,
      ...PATIENT,
    });
  }

  /** Adds a line to a file in each volume. */
  async write(line: string): Promise<void> {
    for (const service of VOLUMES) {
      const once = `grep -qsx ${line} /data/days || echo ${line} >>/data/days; sync /data/days`;
      const append = ["exec", `${service}.1`, "sh", "-ec", once];
      await eventually(async () => (await swarmd(this.#m1, append)).code === 0, {
        what: `${service} takes a line`,
        ...PATIENT,
      });
    }
  }

  /** restic has the true time. With the calendar's, it would take the lock of a former leader for stale. */
  async removeLocks(): Promise<void> {
    const paths = await readdir(this.bucket, { recursive: true });
    for (const path of paths.filter(one => one.includes("/locks/")))
      await rm(join(this.bucket, path), { force: true });
  }

  backupsOf(volume: string): Promise<readonly ListedBackup[]> {
    return api(this.#m1, "GET", `/swarmd/v1/bucket/volumes/${volume}`);
  }

  /** Waits until all that was due since then has happened, and everything works. */
  async untilCaughtUp(t: Test, sinceMs: number): Promise<void> {
    const checks: Readonly<Record<string, () => Promise<string>>> = {
      "the certificates of nodes": () => this.#nodeFault(),
      "the schedule": () => this.#scheduleFault(sinceMs),
      "backups and their checks": () => this.#backupFault(sinceMs),
      "the standby": () => this.#standbyFault(sinceMs),
      "the keys of the mesh": () => this.#meshFault(sinceMs),
      "the site": () => this.#siteFault(),
      status: () => this.#statusFault(),
      "the user's key": () => this.#keyFault(),
    };
    for (const [what, check] of Object.entries(checks)) {
      let fault = "";
      const isFine = async (): Promise<boolean> => {
        fault = await check();
        return fault === "";
      };
      await eventually(isFine, { what, ...PATIENT }).catch(async (cause: unknown) => {
        t.comment((await swarmd(this.#m1, ["status"])).stdout);
        throw new Error(`${what}: ${fault}`, { cause });
      });
    }
  }

  get #running(): readonly LabHost[] {
    return this.#lab.hosts().filter(host => host.isPoweredOn());
  }

  /** Each is renewed with a fifth of its 90 days left, at the latest. */
  async #nodeFault(): Promise<string> {
    for (const { name, paths } of this.#running) {
      const { validTo } = new X509Certificate(
        await readFile(join(paths.data, "certificates/node.crt")),
      );
      if (Date.parse(validTo) - this.#calendar.nowMs < 17 * MS_PER_DAY)
        return `${name}: ${validTo}`;
    }
    return "";
  }

  async #scheduleFault(sinceMs: number): Promise<string> {
    const [job] = await api<CronJob[]>(this.#m1, "GET", "/swarmd/v1/cron");
    const hasRun = job?.last?.result === "complete" && job.last.startedMs >= sinceMs;
    return hasRun && (job.nextMs ?? 0) > this.#calendar.nowMs ? "" : JSON.stringify(job);
  }

  async #backupFault(sinceMs: number): Promise<string> {
    const { backups } = await api<BucketView>(this.#m1, "GET", "/swarmd/v1/bucket");
    const late = backups.filter(
      ({ last, check, problem, isBusy }) =>
        Math.min(last?.atMs ?? 0, check?.atMs ?? 0) < sinceMs || problem !== "" || isBusy,
    );
    return late.length === 0 && backups.length > VOLUMES.length ? "" : JSON.stringify(late);
  }

  async #standbyFault(sinceMs: number): Promise<string> {
    const volumes = await api<VolumeView[]>(this.#m1, "GET", "/swarmd/v1/volumes");
    const { standby } = volumes.find(one => one.standby !== undefined) ?? {};
    const isVerified = (standby?.verifiedAtMs ?? 0) >= sinceMs;
    // Two of three managers cannot lose the home.
    const isWhole = this.#running.length === this.#lab.hosts().length;
    return isVerified && (standby?.isArmed || !isWhole) ? "" : JSON.stringify(volumes);
  }

  async #meshFault(sinceMs: number): Promise<string> {
    const mesh = await api<MeshStatus>(this.#m1, "GET", "/swarmd/v1/mesh");
    return mesh.settled && mesh.startedAtMs >= sinceMs ? "" : JSON.stringify(mesh);
  }

  async #siteFault(): Promise<string> {
    for (const { name, addr } of this.#running) {
      const { code, stderr } = await this.#lab.asClient(this.#authority.visit(addr));
      if (code !== 0) return `${name}: ${stderr}`;
    }
    return "";
  }

  /** While a host is off, that may be a problem. */
  async #statusFault(): Promise<string> {
    const { code, stdout } = await swarmd(this.#m1, ["status"]);
    const [, advice] = /Next: (swarmd access add .*)/.exec(stdout) ?? [];
    if (advice !== undefined) {
      await this.#giveKey(advice, "To replace an earlier key there");
      this.renewals += 1;
    }
    const isWhole = this.#running.length === this.#lab.hosts().length;
    return advice === undefined && (isWhole ? code === 0 : /m3/.test(stdout)) ? "" : stdout;
  }

  /** She still reaches the cluster by its name, may open a shell in her project, and is not an admin. */
  async #keyFault(): Promise<string> {
    const script = `docker context inspect shop | grep ${API_NAME}:
      swarmd exec shop_db.1 true
      swarmd access ls 2>&1 | grep 'role admin'`;
    const { code, stdout, stderr } = await this.#m1.tryExec(this.#asAnna(script));
    return code === 0 ? "" : stdout + stderr;
  }

  /** Runs the command, and then on her machine the line of its output that begins with `lead`. */
  async #giveKey(command: string, lead: string): Promise<void> {
    const admin = ["env", `HOME=${this.#lab.dir}`, "sh", "-c", command];
    const result = await this.#m1.tryExec(admin);
    const [, line] = new RegExp(`^${lead}: (.*)`, "m").exec(result.stderr) ?? [];
    if (line === undefined) throw new Error(describeFailure("m1", admin, result));
    const file = join(this.#lab.dir, "anna.tar");
    await this.#m1.exec(this.#asAnna(`${line.replace("FILE", file)}; docker context use shop`));
  }

  #asAnna(script: string): string[] {
    const config = `DOCKER_CONFIG=${join(this.#lab.dir, "anna")}`;
    return ["env", "-u", "SWARMD_HOST", config, "sh", "-ec", script];
  }
}
