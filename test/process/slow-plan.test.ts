import { readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import { build, type Plugin } from "esbuild";
import t from "tap";
import { PROGRAM } from "../../scripts/bundle.ts";
import { api, tasksOf, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import type { ProcessHost } from "./host.ts";
import { processLabOf } from "./test-lab.ts";

/** Tests three real managers with a planner that blocks each leader (docs/design/planning.md). */

t.setTimeout(NO_TIMEOUT);

const SLOW_PLANNERS = resolve(import.meta.dirname, "slow-planners.ts");
/** Each manager may block and pause once, and a pause may last 45 s. */
const PATIENCE_MS = 300_000;

const withSlowPlanner: Plugin = {
  name: "with-slow-planner",
  setup(context) {
    context.onResolve({ filter: /\/leader\/planners\.ts$/ }, ({ importer }) =>
      importer === SLOW_PLANNERS ? undefined : { path: SLOW_PLANNERS },
    );
  },
};

function specOf(Name: string, Replicas: number, Labels: Readonly<Record<string, string>> = {}) {
  const TaskTemplate = { ContainerSpec: { Image: "swarmd/app:1" } };
  return { Name, Labels, TaskTemplate, Mode: { Replicated: { Replicas } } };
}

function logOf(host: ProcessHost): readonly string[] {
  return readFileSync(host.logPath, "utf8").split("\n");
}

/** Does the work of systemd's watchdog, without its patience. */
async function restartIfHung(host: ProcessHost): Promise<void> {
  if (!logOf(host).includes(`process ${await host.pid()} blocks for Infinity ms`)) return;
  await host.kill();
  await host.start();
}

t.test("a service whose plan blocks every leader can be removed", async t => {
  // In the checkout, where the program finds its native packages.
  const outdir = resolve(`.tap/slow-plan-${process.pid}`);
  await build({ ...PROGRAM, outdir, plugins: [withSlowPlanner, ...(PROGRAM.plugins ?? [])] });
  t.teardown(() => rmSync(outdir, { recursive: true, force: true }));
  const lab = await processLabOf(t, "slow-plan");
  await lab.up({ managers: 3, workers: 0, mode: "cluster", swarmdBin: join(outdir, "swarmd.js") });
  const m1 = lab.host("m1");
  const watching = (what: string, probe: () => boolean | Promise<boolean>): Promise<boolean> =>
    until(
      what,
      async () => {
        await Promise.all(lab.hosts().map(restartIfHung));
        return probe();
      },
      PATIENCE_MS,
    );
  /** The manager that is asked may be the one that blocks. */
  const statusOf = async (method: string, path: string, body?: unknown): Promise<number> =>
    (await m1.request(method, path, body, { timeoutMs: 3_000 })).status;

  for (const [name, ms] of [
    ["stalls", "2000"],
    ["hangs", "Infinity"],
  ] as const) {
    const spec = specOf(name, 0, { "block-ms": ms });
    await watching(`${name} exists`, async () => {
      return [201, 409].includes(await statusOf("POST", "/services/create", spec));
    });
    const namesIt = (line: string): boolean =>
      line.includes("planning pauses") && line.includes(`"service":"${name}"`);
    await watching(`a leader pauses and names ${name}`, () =>
      lab.hosts().flatMap(logOf).some(namesIt),
    );
    await watching(`${name} is removed`, async () => {
      return [200, 404].includes(await statusOf("DELETE", `/services/${name}`));
    });
  }

  await watching("a new service exists", async () => {
    return [201, 409].includes(await statusOf("POST", "/services/create", specOf("web", 1)));
  });
  await watching("its task runs", async () => {
    return (await tasksOf(m1, "web")).some(task => task.Status.State === "running");
  });
  const services = await api<{ Spec: { Name: string } }[]>(m1, "GET", "/services");
  t.strictSame(
    services.map(({ Spec }) => Spec.Name),
    ["web"],
  );
});
