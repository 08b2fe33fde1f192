import { setImmediate as nextTurn } from "node:timers/promises";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { sweepImages } from "../../../src/images/sweep.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const INTERVAL_MS = 10 * 60_000;

t.test("a node drops an image after a whole interval without need", async t => {
  const clock = new VirtualClock();
  const held = new Set(["app:1-a", "app:2-b"]);
  let needed = ["app:1-a", "app:2-b"];
  const store = {
    held: async () => [...held],
    release: async (name: string) => held.delete(name),
  };
  const stop = new AbortController();
  const asked = async (): Promise<readonly string[]> => needed;
  let isManager = true;
  const freed: unknown[] = [];
  const holds = {
    keepOnly: async (images: readonly string[]) => {
      freed.push(images);
      return new Map<string, string>();
    },
  };
  const archives = { keepOnly: async (images: readonly string[]) => void freed.push(images) };
  const swept = sweepImages(
    {
      store,
      holds,
      archives,
      isManager: () => isManager,
      needed: asked,
      clock,
      logger: silentLogger,
    },
    stop.signal,
  );
  const interval = async (): Promise<void> => {
    clock.advance(INTERVAL_MS);
    await nextTurn();
  };
  await interval();
  needed = ["app:2-b"];
  await interval();
  t.strictSame(
    [...held],
    ["app:1-a", "app:2-b"],
    "an image that is not needed is kept for one more interval",
  );
  await interval();
  t.strictSame([...held], ["app:2-b"]);
  t.strictSame(freed, []);
  isManager = false;
  await interval();
  t.strictSame(freed, [[], []], "a demoted manager keeps no holds and no archives");
  stop.abort();
  await t.rejects(swept);
});
