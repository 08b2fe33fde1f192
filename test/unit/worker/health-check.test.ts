import t from "tap";
import { DockerEngine } from "../../../src/engine/docker-engine.ts";
import { realClock } from "../../../src/system/real.ts";
import { passesHealthCheck } from "../../../src/worker/docker/health-check.ts";
import { FakeEngine } from "../../support/fake-engine.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

/** Above the kernel's highest process id, so it listens on no port. */
const Pid = 2 ** 23;

t.test("a database whose image exposes no port is not checked before it listens", async t => {
  const fake = new FakeEngine();
  await fake.start();
  t.teardown(() => fake.close());
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: realClock });
  const check = (Destination: string): Promise<boolean> => {
    const container = {
      Id: "c",
      State: { Status: "running", Pid, ExitCode: 0, OOMKilled: false, Error: "", FinishedAt: "" },
      Config: { Labels: {}, Tty: false, Healthcheck: { Test: ["CMD", "pg_isready"] } },
      Mounts: [{ Type: "volume", RW: true, Destination }],
      NetworkSettings: {},
    };
    return passesHealthCheck(engine, realClock, container, new AbortController().signal);
  };
  fake.json("POST /containers/c/exec", { message: "checked" }, 500);
  t.equal(await check("/var/lib/postgresql/data"), false);
  await t.rejects(check("/uploads"), /checked/);
});

t.test("a check that takes longer than its timeout does not pass", async t => {
  const fake = new FakeEngine();
  await fake.start();
  t.teardown(() => fake.close());
  const engine = new DockerEngine({ socketPath: fake.socketPath }, { clock: realClock });
  const clock = new VirtualClock();
  const check = (Timeout: number, takesMs: number): Promise<boolean> => {
    fake.json("POST /containers/c/exec", { Id: "e" }, 201);
    fake.json("GET /exec/e/json", { ExitCode: 0, Running: false });
    fake.on("POST /exec/e/start", (_request, response) => {
      clock.advance(takesMs);
      response.end();
    });
    const container = {
      Id: "c",
      State: { Status: "running", Pid, ExitCode: 0, OOMKilled: false, Error: "", FinishedAt: "" },
      Config: { Labels: {}, Tty: false, Healthcheck: { Test: ["CMD", "true"], Timeout } },
      NetworkSettings: {},
    };
    return passesHealthCheck(engine, clock, container, new AbortController().signal);
  };
  t.equal(await check(2e9, 1_900), true);
  await t.rejects(check(2e9, 2_100), /did not finish within 2 s/);
  t.equal(await check(0, 29_000), true);
  await t.rejects(check(0, 31_000), /did not finish within 30 s/);
});
