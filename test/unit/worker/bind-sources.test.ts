import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempDisposableSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t, { type Test } from "tap";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { realClock } from "../../../src/system/real.ts";
import { createBindSources, refuseSockets } from "../../../src/worker/docker/bind-sources.ts";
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

t.test("a fork's task gets no mount with a socket", async t => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "sockets-"));
  const at = (path: string): string => join(dir.path, path);
  for (const path of ["pg/run", "conf"]) mkdirSync(at(path), { recursive: true });
  await using server = createServer().listen(at("pg/run/5432"));
  await once(server, "listening");
  const mount = (path: string) =>
    refuseSockets([{ Type: "bind", Source: at(path), ReadOnly: true }]);
  for (const path of ["pg", "pg/run/5432"]) await t.rejects(mount(path), /socket .*pg\/run\/5432$/);
  for (const path of ["conf", "missing"]) await t.resolves(mount(path));
});
