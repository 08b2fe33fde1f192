import { join } from "node:path";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { PulledImages } from "../../../src/images/pulled-images.ts";
import { IMAGES_PAGE } from "../../../src/model/node/questions.ts";
import { realClock } from "../../../src/system/real.ts";
import { FakeEngine } from "../../support/fake-engine.ts";

t.test("a long list of pulled images forgets only those that the Engine has lost", async t => {
  const pulled = Array.from({ length: IMAGES_PAGE + 2 }, (_, i) => {
    return { id: `id${i}`, names: [`app:${i}`], usedAtMs: i };
  });
  const fake = new FakeEngine();
  fake.json("GET /images/json", [{ Id: "id0" }, { Id: `id${IMAGES_PAGE + 1}` }]);
  await fake.start();
  t.teardown(() => fake.close());
  const file = join(t.testdir({ "pulled.json": JSON.stringify(pulled) }), "pulled.json");
  const basics = { clock: realClock, logger: silentLogger };
  const engine = new DockerEngine({ socketPath: fake.socketPath }, basics);
  const deps = { ...basics, engine };
  await new PulledImages(file, deps).record("app:new", "new", true);
  t.strictSame(await new PulledImages(file, deps).names(), [
    "app:0",
    `app:${IMAGES_PAGE + 1}`,
    "app:new",
  ]);
});
