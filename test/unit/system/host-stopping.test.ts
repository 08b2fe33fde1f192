import t from "tap";
import { isHostStopping } from "../../../src/system/host-stopping.ts";

t.test("whether the whole host shuts down", async t => {
  const says = (text: string): Promise<boolean> => isHostStopping({ run: async () => text });
  t.strictSame(await Promise.all(["stopping\n", "running\n", "degraded\n", ""].map(says)), [
    ...[true, false, false, false],
  ]);
  const fails = { run: () => Promise.reject(new Error("no shell")) };
  t.equal(await isHostStopping(fails), false);
});
