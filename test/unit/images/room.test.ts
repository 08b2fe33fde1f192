import t from "tap";
import { sleep } from "../../../src/base/clock.ts";
import { errorMessage } from "../../../src/base/errors.ts";
import { MB, MS_PER_MINUTE } from "../../../src/base/units.ts";
import type { Purpose } from "../../../src/images/core/limits.ts";
import { type ImageDisk, ImageRoom, WATCH_MS } from "../../../src/images/room.ts";
import { SharedTransfers } from "../../../src/images/shared-transfers.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { elapse } from "../../support/virtual-run.ts";

const PERCENT = 100 * MB;
const { signal } = new AbortController();

/** All amounts are percent of the disk. A leader removes old images whenever the host reports. */
class Host {
  readonly clock = new VirtualClock();
  readonly #shared = new SharedTransfers();
  readonly #room = new ImageRoom({
    clock: this.clock,
    measure: async () => this.#disk,
    discardPartial: async () => {
      this.#partial = 0;
    },
    report: () => {
      while (this.old > 0 && this.#room.isShort("old", this.#disk)) this.old -= 1;
      this.#room.waiting()();
    },
  });
  data: number;
  old: number;
  peak = 0;
  pulls = 0;
  #partial = 0;

  constructor(data: number, old = 0) {
    [this.data, this.old] = [data, old];
  }

  get used(): number {
    return this.data + this.old + this.#partial;
  }

  get #disk(): ImageDisk {
    const freeBytes = (100 - this.used) * PERCENT;
    return { folder: "/d", totalBytes: 100 * PERCENT, freeBytes, totalInodes: 0, freeInodes: 0 };
  }

  start(purpose: Purpose, size: number, announced = 0): Promise<string> {
    const pull = async (own: AbortSignal): Promise<void> => {
      this.pulls += 1;
      while (this.#partial < size) {
        await sleep(this.clock, 2 * WATCH_MS, own);
        this.#partial += 1;
        this.peak = Math.max(this.peak, this.used);
      }
      [this.data, this.#partial] = [this.data + size, 0];
    };
    const transfer = {
      image: "app:1",
      purpose,
      ...(announced > 0 && { sizeBytes: announced * PERCENT }),
    };
    return this.#shared
      .join("app:1", purpose, own => this.#room.transfer(transfer, pull, own), signal)
      .then(() => "done", errorMessage);
  }

  async get(...args: Parameters<Host["start"]>): Promise<string> {
    const result = this.start(...args);
    await elapse(this.clock, MS_PER_MINUTE);
    return result;
  }
}

t.test("a spare stops below the limit, and is tried again only with more room", async t => {
  const host = new Host(40);
  for (let i = 0; i < 3; i += 1) t.match(await host.get("spare", 50), /app:1: .* below 80%/);
  t.match(host, { pulls: 1, peak: 76, used: 40 });
  host.data = 20;
  t.equal(await host.get("spare", 50), "done");
});

t.test("a spare of known size does not begin unless it fits", async t => {
  const host = new Host(60);
  t.match(await host.get("spare", 10, 10), /below 80%/);
  t.equal(host.pulls, 0);
});

t.test("a spare that takes more room than it has announced is not repeated", async t => {
  const host = new Host(40);
  for (let i = 0; i < 3; i += 1) t.match(await host.get("spare", 50, 5), /below 80%/);
  t.equal(host.pulls, 1);
});

t.test("older releases make way for a spare, but not for each other", async t => {
  const host = new Host(30, 49);
  t.match(await host.get("history", 1), /not enough disk space/);
  t.equal(host.old, 49);
  t.equal(await host.get("spare", 8), "done");
  t.equal(host.old, 35);
});

t.test("old images go while that of a task comes", async t => {
  const host = new Host(30, 49);
  t.equal(await host.get("need", 40), "done");
  t.ok(host.peak <= 82, `at most ${host.peak}%`);
});

t.test("an image of known size gets its room first, or is refused", async t => {
  const host = new Host(30, 49);
  t.match(await host.get("need", 60, 60), /it needs 12268 MB in \/d, 2100 MB are free/);
  t.equal(host.old, 49, "nothing goes for an image that is larger than the disk");
  t.equal(await host.get("need", 20, 20), "done");
});

t.test("a task that shares the pull of a spare does not have its limit", async t => {
  const host = new Host(70);
  const spare = host.start("spare", 20);
  t.equal(await host.get("need", 20), "done");
  t.match(await spare, /below 80%/);
});

t.test("a manager reads an image above the limit, but does not fill its disk for that", async t => {
  const host = new Host(85);
  t.match(await host.get("inspection", 20), /it would fill the disk of \/d/);
  t.equal(host.peak, 93);
  t.equal(await host.get("inspection", 5), "done");
});
