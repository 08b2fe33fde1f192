import t from "tap";
import { exactly } from "../../support/exactly.ts";
import { managerRig, SPEC } from "../../support/manager-rig.ts";
import { aStatus, aTask } from "../../support/rows.ts";

t.test("clients are told what a host name does to a running service", async t => {
  const { ask, store } = await managerRig(t);
  const site = (name: string): object => ({ ...SPEC, Labels: { "swarmd.host": name } });
  await ask("POST", "/swarmd/v1/edge/on", { json: {} });
  const { body } = await ask("POST", "/services/create", { json: SPEC });
  const { ID } = body as { ID: string };
  const update = async (json: object): Promise<unknown> => {
    const { Version } = (await ask("GET", "/services/web")).body as { Version: { Index: number } };
    return (await ask("POST", `/services/web/update?version=${Version.Index}`, { json })).body;
  };
  t.match(await update(site("a.example.com")), {
    Warnings: exactly([/^web gets new tasks, because/]),
  });
  t.match(await update(site("b.example.com")), { Warnings: null }, "they are on the network now");
  const row = aTask({ id: "t", serviceId: ID, serviceName: "web", status: aStatus("running") });
  store.put({ op: "create", table: "tasks", row });
  const [task] = (await ask("GET", "/tasks")).body as [{ Status: { Err: string } }];
  t.match(task.Status.Err, /^https:\/\/b\.example\.com: /);
});
