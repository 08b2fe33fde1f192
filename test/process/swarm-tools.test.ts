import { once } from "node:events";
import http from "node:http";
import t from "tap";
import { api, serviceOf, tasksOf, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { startProcessLab } from "./test-lab.ts";

/** What image updaters, external schedulers and proxies do, with a real daemon. */

t.setTimeout(NO_TIMEOUT);

t.test("tools for swarm mode", async t => {
  const lab = await startProcessLab(t, "tools", { managers: 1, workers: 0, mode: "cluster" });
  const m1 = lab.host("m1");
  const service = (...args: string[]): Promise<string> => m1.swarmd(["service", ...args]);

  await t.test("the rollback of an update that changed nothing keeps the version", async t => {
    const quick = ["--update-monitor", "100ms", "--rollback-monitor", "100ms"];
    await service("create", "--name", "app", ...quick, "swarmd/app:1");
    for (const _ of [1, 2]) await service("update", "--image", "swarmd/app:2", "app");
    type Shown = { Spec: object; PreviousSpec: object; Version: { Index: number } };
    const shown = await api<Shown>(m1, "GET", "/services/app");
    t.strictSame(shown.PreviousSpec, shown.Spec);
    await t.rejects(service("rollback", "app"), /a rollback would not change app/);
    const rollback = `/services/app/update?version=${shown.Version.Index}&rollback=previous`;
    await api(m1, "POST", rollback, shown.Spec);
    t.match((await serviceOf(m1, "app")).Spec.TaskTemplate?.ContainerSpec?.Image, "swarmd/app:2");
  });

  await t.test("following the logs ends with the service", async t => {
    const path = "/services/app/logs?follow=1&stdout=1&stderr=1";
    const [logs] = await once(http.get({ socketPath: m1.socketPath, path }), "response");
    t.equal(logs.statusCode, 200);
    const ended = once(logs.resume(), "end");
    await service("scale", "app=2");
    t.notOk(logs.complete, "they go on while it exists");
    await service("rm", "app");
    await t.resolves(ended);
  });

  await t.test("only a run that fails is a problem", async t => {
    const run = async (image: string): Promise<string> => {
      await service("update", "--detach", "--force", "--image", image, "run");
      await until("the pause", async () => {
        return (await serviceOf(m1, "run")).UpdateStatus?.State === "paused";
      });
      return JSON.stringify(await api(m1, "GET", "/swarmd/v1/problems"));
    };
    const single = ["--restart-condition", "none", "--update-monitor", "10m"];
    await service("create", "--detach", "--name", "run", ...single, "swarmd/app:done");
    await until("the first run", async () => {
      return (await tasksOf(m1, "run")).some(task => task.Status.State === "complete");
    });
    t.equal(await run("swarmd/app:done"), "[]");
    t.match(await run("swarmd/app:fail"), "The update of run is paused");
    await service("rm", "run");
  });

  await t.test("status names the mount of the Engine's socket", async t => {
    const mount = (source: string): string => `type=bind,src=${source},dst=/var/run/docker.sock`;
    const idle = ["--detach", "--replicas", "0"];
    const engine = mount("/var/run/docker.sock");
    await service("create", ...idle, "--name", "proxy", "--mount", engine, "swarmd/app:1");
    const status = await m1.swarmd(["status"]);
    t.match(status, "Note: proxy mounts docker.sock");
    t.match(status, "/run/swarmd/swarmd.sock:/var/run/docker.sock");
    await service("update", ...idle, "--mount-add", mount("/run/swarmd/swarmd.sock"), "proxy");
    t.equal(await m1.swarmd(["status"]), "No problems.\n");
  });
});
