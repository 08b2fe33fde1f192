import assert from "node:assert/strict";
import type { Command } from "../../chaos/project/core/history.ts";
import type { Machine } from "../project/machine.ts";
import { Scene } from "../project/scene.ts";
import { FIRST_EDITS } from "../project/shop.ts";
import { User } from "../project/user.ts";

export const VOLUMES = ["shop_data", "shop_wal"];
const FILE = `
services:
  db:
    image: db:1
    restart: always
    volumes: ["data:/data", "wal:/wal"]
    labels: { swarmd.backup.pause: 30s }
    deploy: { placement: { constraints: ["node.hostname==m2"] } }
volumes: { data: {}, wal: {} }
`;

/** A project on m2. Its first backup has the record 1, and the copy of its `down` also the record 2. */
export class Shop {
  readonly scene = new Scene(1, false, () => ({}));
  readonly #user = new User(this.scene, { edits: FIRST_EDITS }, { action: "deploy", seed: 0 });

  get home(): Machine {
    const home = this.scene.machines.find(({ name }) => name === "m2");
    assert.ok(home);
    return home;
  }

  get shadowCopies(): readonly string[] {
    return [...this.home.volumes.byName.keys()].filter(name => name.startsWith("swarmd-still-"));
  }

  /** The uploads hang until a story sets `bucket.isStalled` back. */
  async goDown(): Promise<void> {
    const { scene } = this;
    await scene.found();
    await this.#user.insist(() => this.run("compose up"));
    this.write(1);
    await this.setBucket("/bucket");
    await this.must("bucket backup");
    this.write(2);
    scene.bucket.isStalled = true;
    const output = await this.must("compose down");
    assert.match(output, /^Saved the data of .* on the hosts/);
    assert.doesNotMatch(output, /warning/);
    assert.deepEqual(await this.problems(), []);
  }

  async setBucket(Address: string): Promise<void> {
    const body = { Address, Password: "password".repeat(4) };
    await this.scene.client().own("POST /swarmd/v1/bucket", { body });
  }

  run(line: string): Promise<Command> {
    const project = "compose -p shop --project-directory /shop -f -";
    return this.#user.run(line.replace(/^compose/, project), {}, { input: FILE });
  }

  async must(line: string): Promise<string> {
    const { code, output } = await this.run(line);
    assert.equal(code, 0, output);
    return output;
  }

  write(record: number): void {
    const { volumes } = this.home;
    for (const name of VOLUMES) volumes.append(volumes.create(name).folder, record);
  }

  /** The records in each volume. */
  read(): readonly (string | undefined)[] {
    return VOLUMES.map(name => this.home.volumes.byName.get(name)?.folder.records.join());
  }

  async problems(): Promise<readonly string[]> {
    const all = await this.scene.problems();
    return all.filter(({ kind }) => kind === "backup").map(one => `${one.text}: ${one.detail}`);
  }

  /** Lets the uploads fail, and waits until `status` says so. */
  async failUploads(): Promise<void> {
    Object.assign(this.scene.bucket, { isStalled: false, refuses: "PUT" });
    await this.scene.eventually(async () => {
      const problems = (await this.problems()).join("\n");
      for (const name of VOLUMES) assert.match(problems, new RegExp(`${name} .*refuses PUT`));
    });
  }

  /** Repairs the bucket, and waits until it lists backups with these records, and no problem is left. */
  async expectBackups(...contents: readonly string[]): Promise<void> {
    const { scene } = this;
    Object.assign(scene.bucket, { isStalled: false, refuses: null });
    await scene.eventually(async () => {
      for (const name of VOLUMES) {
        const params = { name };
        const all = await scene.client().own("GET /swarmd/v1/bucket/volumes/{name}", { params });
        const found = new Set(all.map(({ id }) => scene.bucket.recordsOf(id).join()));
        assert.deepEqual([...found].reverse(), contents, `${name} has ${[...found].join(" / ")}`);
      }
      assert.deepEqual(await this.problems(), []);
    });
  }

  /** For a project that stays down: the bucket gets the copies, and then the host frees their space. */
  async expectUpload(): Promise<void> {
    await this.expectBackups("1", "1,2");
    await this.scene.eventually(() => assert.deepEqual(this.shadowCopies, []));
  }
}
