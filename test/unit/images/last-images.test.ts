import { join } from "node:path";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { LastImages } from "../../../src/images/last-images.ts";

t.test("the digest of a tag outlives its service and the daemon", async t => {
  const path = join(t.testdir(), "last.json");
  const web = (digit: string) => ({
    service: "web",
    image: `r.test:5000/app:latest@sha256:${digit.repeat(64)}`,
  });
  const before = new LastImages(path, silentLogger);
  for (const present of [[web("a")], [web("b")], []]) await before.record(present);
  const after = new LastImages(path, silentLogger);
  t.strictSame(await after.named("r.test:5000/app"), [web("b")]);
  t.strictSame(await after.named("r.test:5000/app:2"), []);
  t.strictSame(await after.named(web("a").image), []);
});
