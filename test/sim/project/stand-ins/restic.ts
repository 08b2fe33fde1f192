import { join } from "node:path";
import { type Clock, sleep } from "../../../../src/base/clock.ts";
import { SwarmError } from "../../../../src/base/errors.ts";
import type { Tagged } from "../../../../src/features/backups/core/snapshots.ts";
import type * as open from "../../../../src/features/backups/files/open.ts";
import type { Content } from "../../../../src/features/backups/restic.ts";
import type { Repository } from "../../../../src/model/node/backup-work.ts";
import type { RequestKind } from "../bucket.ts";
import { machineOf, present } from "./present.ts";

const REQUEST_MS = 200;
const TRANSFER_MS = 6_000;

async function request(
  kind: RequestKind,
  clock: Clock,
  signal: AbortSignal,
  maxMs = REQUEST_MS,
): Promise<void> {
  const { bucket, chance } = present();
  await sleep(clock, chance.float(1, maxMs), signal);
  if (bucket.refuses === kind)
    throw new SwarmError("failed_precondition", `the bucket refuses ${kind}`);
}

export const openFiles: typeof open.openFiles = (_, clock, signal) => {
  const { bucket } = present();
  const each =
    (kind: RequestKind, change: (path: string) => unknown) => async (paths: readonly string[]) => {
      for (const path of paths) await request(kind, clock, signal).then(() => change(path));
    };
  return {
    list: dir => request("LIST", clock, signal).then(() => bucket.list(dir)),
    put: each("PUT", path => bucket.files.add(path)),
    remove: each("DELETE", path => bucket.files.delete(path)),
  };
};

/** restic 0.14 on the simulated bucket, without its locks. */
export class Restic {
  readonly #bucket = present().bucket;
  readonly #path: string;
  readonly #request: (kind: RequestKind, maxMs?: number) => Promise<void>;

  constructor({ path }: Repository, _: string | null, clock: Clock, signal: AbortSignal) {
    this.#path = path;
    this.#request = (kind, maxMs) => request(kind, clock, signal, maxMs);
  }

  /** It takes a repository that it cannot read for a missing one. */
  async init(): Promise<void> {
    const [found] = await Promise.allSettled([this.reach()]);
    if (found.status === "fulfilled")
      throw new SwarmError("failed_precondition", "config file already exists");
    await this.#request("PUT");
    this.#bucket.create(this.#path);
  }

  async reach(): Promise<void> {
    await this.#request("GET");
    if (!this.#bucket.files.has(`${this.#path}/config`))
      throw new SwarmError("failed_precondition", "unable to open config file");
  }

  async snapshots(): Promise<readonly Tagged[]> {
    await this.reach();
    await this.#request("LIST");
    return this.#bucket.snapshotsOf(this.#path);
  }

  async keepsHoles(): Promise<boolean> {
    return false;
  }

  async backUp(content: Content, _: number, tags: readonly string[]): Promise<void> {
    await this.reach();
    do await this.#request("PUT", TRANSFER_MS);
    while (this.#bucket.isStalled && "cwd" in content);
    const dir = "cwd" in content ? join(content.cwd, content.folder) : null;
    this.#bucket.save(this.#path, tags, dir === null ? [] : machineOf(dir).volumes.recordsIn(dir));
  }

  async restore(id: string, dir: string): Promise<void> {
    await this.#request("GET", TRANSFER_MS);
    machineOf(dir).volumes.fill(dir, this.#bucket.recordsOf(id));
  }

  async check(): Promise<void> {
    for (const { id } of await this.snapshots()) this.#bucket.recordsOf(id);
  }

  async forget(ids: readonly string[]): Promise<void> {
    for (const id of ids) await this.#request("DELETE").then(() => this.#bucket.forget(id));
  }
}
