import { setImmediate as nextTurn } from "node:timers/promises";
import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import { type Logger, silentLogger } from "../../../src/base/logger.ts";
import type { ImageAnswer } from "../../../src/images/content.ts";
import { keepCopies, type ManagerCopiesDeps, RECHECK_MS } from "../../../src/images/copies.ts";
import { ImageReservations } from "../../../src/images/reservations.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aService, createService } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const [GOOD = "", WRONG = ""] = ["a", "b"].map(digit => `app:2@sha384:${digit.repeat(96)}`);
const FOUND: ImageAnswer = {
  Id: "sha256:1",
  Architecture: "amd64",
  Os: "linux",
  Size: 1,
  RootFS: {},
  Config: {},
};

const raft = { readBarrier: async () => undefined };

t.test(
  "a manager keeps the images of services, and gets them again when they are gone",
  async t => {
    const [store, clock, stop] = [new MemoryStore(), new VirtualClock(), new AbortController()];
    const [present, held] = [new Set<string>(), new Map<string, string>()];
    const used = new Set<string>();
    const [loads, warnings]: [string[], string[]] = [[], []];
    const images: ManagerCopiesDeps["images"] = {
      store: {
        find: async image => (present.has(image) ? FOUND : null),
        markUsed: async image => void used.add(image),
      },
      reservations: new ImageReservations(clock),
      archives: { keepOnly: async () => undefined, save: async () => undefined },
      taker: {
        holders: async () => [],
        take: async image => {
          if (!present.has(image)) loads.push(image);
          if (image === WRONG) throw new SwarmError("data_loss", "another image");
          present.add(image);
        },
      },
      holds: {
        hold: async (image, { Id }) => void held.set(image, Id),
        keepOnly: async kept => {
          for (const image of held.keys()) if (!kept.includes(image)) held.delete(image);
          return held;
        },
      },
    };
    const logger: Logger = { ...silentLogger, warn: message => void warnings.push(message) };
    const running = keepCopies({ store, raft, images, clock, logger }, stop.signal);
    for (const [id, Image] of Object.entries({ good: GOOD, wrong: WRONG })) {
      const spec = { Name: id, TaskTemplate: { ContainerSpec: { Image } } };
      store.put(...createService(aService({ id, spec })));
    }
    await nextTurn();
    t.strictSame([...held.keys()], [GOOD]);
    t.strictSame([...used], [GOOD]);

    // As after `docker system prune -a`.
    present.clear();
    held.clear();
    clock.advance(RECHECK_MS);
    await nextTurn();
    t.strictSame([...held.keys()], [GOOD]);
    t.strictSame(loads, [GOOD, WRONG, GOOD], "an image with the wrong content is not loaded again");
    t.equal(warnings.length, 1);

    store.put({ op: "delete", table: "services", id: "good" });
    await nextTurn();
    t.equal(held.size, 0);
    stop.abort();
    await t.rejects(running);
  },
);

t.test("a manager without room for spares takes only the second copy of an image", async t => {
  const purposesWith = async (holders: readonly string[]): Promise<readonly unknown[]> => {
    const [store, clock, stop] = [new MemoryStore(), new VirtualClock(), new AbortController()];
    const purposes: unknown[] = [];
    const images: ManagerCopiesDeps["images"] = {
      store: { find: async () => FOUND, markUsed: async () => undefined },
      reservations: new ImageReservations(clock),
      archives: { keepOnly: async () => undefined, save: async () => undefined },
      holds: { hold: async () => undefined, keepOnly: async () => new Map() },
      taker: {
        holders: async () => holders,
        take: async (_image, _signal, purpose) => {
          purposes.push(purpose);
          if (purpose === "spare")
            throw new SwarmError("resource_exhausted", "no room", { isDiskFull: true });
        },
      },
    };
    const spec = { Name: "web", TaskTemplate: { ContainerSpec: { Image: GOOD } } };
    store.put(...createService(aService({ id: "web", spec })));
    const running = keepCopies({ store, raft, images, clock, logger: silentLogger }, stop.signal);
    await nextTurn();
    stop.abort();
    await t.rejects(running);
    return purposes;
  };
  t.strictSame(await purposesWith(["m2"]), ["spare", "need"]);
  t.strictSame(await purposesWith(["m2", "m3"]), ["spare"]);
});

t.test("a manager removes no copy before its state is current", async t => {
  const [store, clock, stop] = [new MemoryStore(), new VirtualClock(), new AbortController()];
  const kept: unknown[] = [];
  let hasLeader = false;
  const images: ManagerCopiesDeps["images"] = {
    store: { find: async () => FOUND, markUsed: async () => undefined },
    reservations: new ImageReservations(clock),
    archives: { keepOnly: async all => void kept.push(all), save: async () => undefined },
    holds: { hold: async () => undefined, keepOnly: async () => new Map() },
    taker: { holders: async () => [], take: async () => undefined },
  };
  const readBarrier = async (): Promise<void> => {
    if (!hasLeader) throw new SwarmError("unavailable", "no leader");
  };
  const deps = { store, raft: { readBarrier }, images, clock, logger: silentLogger };
  const running = keepCopies(deps, stop.signal);
  await nextTurn();
  t.strictSame(kept, []);
  hasLeader = true;
  clock.advance(RECHECK_MS);
  await nextTurn();
  t.strictSame(kept, [[]]);
  stop.abort();
  await t.rejects(running);
});
