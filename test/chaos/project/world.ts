import type { ChildProcess } from "node:child_process";
import { join } from "node:path";
import type { ListedBackup } from "../../../src/model/answers/bucket-views.ts";
import type { VolumeView } from "../../../src/model/answers/slot-views.ts";
import type { Lab, LabHost } from "../../lab/lab.ts";
import { api } from "../../support/e2e.ts";
import type { FaultyS3 } from "../../support/faulty-s3.ts";
import type { Jump } from "./clock.ts";
import { type Backup, type Command, type Restore, STORES, type Store } from "./core/history.ts";

const VOLUMES: Readonly<Record<Store, RegExp>> = {
  postgres: /^shop_db$/,
  sqlite: /^shop_data-\w+$/,
  uploads: /^shop_uploads-\w+$/,
};

export const DISK_MB = 3_000;
/** The folder of the bucket that the cluster uses. */
export const BUCKET_FOLDER = "shop";

export function storeOf(volume: string): Store | undefined {
  return STORES.find(store => VOLUMES[store].test(volume));
}

/** The lab as users and faults share it. */
export class World {
  readonly lab: Lab;
  readonly bucket: FaultyS3;
  readonly say: (text: string) => void;
  /** The cluster. All are managers. */
  readonly hosts: readonly LabHost[];
  /** Its Engine is the users' Docker. */
  readonly builder: LabHost;
  /** For drills. It is off between them. */
  readonly spare: LabHost;
  readonly recoveryFile: string;
  readonly hasStandby: boolean;
  /** The times of the known ones. */
  readonly failovers = new Set<number>();
  /** When a user last promoted the standby. */
  promotedAtMs = 0;
  /** Resolves when no running host is silent. */
  healed = Promise.resolve();
  readonly running = new Set<ChildProcess>();
  readonly jumps: Jump[] = [];
  readonly backups: Backup[] = [];
  /** Both of the present round. A restore that its command has not seen to the end has no end yet. */
  readonly commands: Command[] = [];
  readonly restores: Restore[] = [];
  readonly #claimed = new Set<LabHost>();
  readonly #volumes = new Map<Store | undefined, string>();

  constructor(lab: Lab, bucket: FaultyS3, say: (text: string) => void, hasStandby: boolean) {
    this.hasStandby = hasStandby;
    this.lab = lab;
    this.bucket = bucket;
    this.say = say;
    this.hosts = lab.hosts().filter(({ role }) => role === "manager");
    this.builder = lab.host("w1");
    this.spare = lab.host("w2");
    this.recoveryFile = join(lab.dir, "shop.recovery");
  }

  /** The hosts that have no fault and are not being replaced. */
  get sound(): readonly [LabHost, ...LabHost[]] {
    const [first, ...others] = this.hosts.filter(host => !this.#claimed.has(host));
    if (first === undefined) throw new Error("all hosts are claimed");
    return [first, ...others];
  }

  /** Keeps faults and users from powering one host on and off against each other. */
  async claim(host: LabHost, work: () => Promise<void>): Promise<void> {
    this.#claimed.add(host);
    await work().finally(() => this.#claimed.delete(host));
  }

  async get<T>(path: string): Promise<T> {
    const { status, body, text } = await this.sound[0].request("GET", path, undefined, {
      timeoutMs: 30_000,
    });
    if (status !== 200) throw new Error(`GET ${path}: ${status} ${text.trim()}`);
    return body as T;
  }

  /** After the first deployment. */
  async learnVolumes(): Promise<void> {
    for (const { name } of await api<VolumeView[]>(this.sound[0], "GET", "/swarmd/v1/volumes"))
      this.#volumes.set(storeOf(name), name);
  }

  volume(store: Store): string {
    const name = this.#volumes.get(store);
    if (name === undefined) throw new Error(`the project has no volume for ${store}`);
    return name;
  }

  backupsOf(store: Store): Promise<readonly ListedBackup[]> {
    return this.get(`/swarmd/v1/bucket/volumes/${this.volume(store)}`);
  }
}
