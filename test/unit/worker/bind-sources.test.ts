import { existsSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { realClock } from "../../../src/system/real.ts";
import { createBindSources } from "../../../src/worker/docker/bind-sources.ts";
import { FakeEngine } from "../../support/fake-engine.ts";

interface Scene {
  readonly version: string;
  readonly mayCreate?: boolean;
  /** An earlier container of any service with the mount. */
  readonly earlier?: { readonly State: string; readonly RW: boolean };
}

/** Whether the missing source exists afterwards. */
async function isCreated(t: Test, { version, mayCreate = true, earlier }: Scene): Promise<boolean> {
  const fake = new FakeEngine();
  await fake.start();
  t.teardown(() => fake.close());
  const Source = join(t.testdir(), "disk/data");
  fake.json("GET /version", { Version: version, ApiVersion: "1.43", MinAPIVersion: "1.12" });
  const containers = earlier ? [{ ...earlier, Mounts: [{ Source, RW: earlier.RW }] }] : [];
  fake.json("GET /containers/json", containers);
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: realClock });
  const mount = { Type: "bind", Source, BindOptions: { CreateMountpoint: mayCreate } } as const;
  const { signal } = new AbortController();
  await createBindSources(engine, { HostConfig: { Mounts: [mount] } }, signal);
  return existsSync(Source);
}

t.test(
  "the node creates a missing source if the mount asks for it and the Engine cannot",
  async t => {
    t.equal(await isCreated(t, { version: "20.10.24" }), true);
    t.equal(await isCreated(t, { version: "20.10.24", mayCreate: false }), false);
    t.equal(await isCreated(t, { version: "23.0.0" }), false);
  },
);

t.test("no Engine gets to create a path to which a service has written before", async t => {
  for (const version of ["20.10.24", "29.0.0"]) {
    const earlier = { State: "exited", RW: true };
    await t.rejects(isCreated(t, { version, earlier }), /has had data there: mount its disk/);
  }
  for (const earlier of [
    { State: "created", RW: true },
    { State: "exited", RW: false },
  ])
    t.equal(await isCreated(t, { version: "20.10.24", earlier }), true);
});
