import t, { type Test } from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import type { TaskStatus } from "../../../src/model/state/rows.ts";
import { CLUSTER_LABEL } from "../../../src/worker/core/container-config.ts";
import { SELF_ID } from "../../support/control-rig.ts";
import { managerRig, message } from "../../support/manager-rig.ts";
import { projectSpec } from "../../support/project-cluster.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";

const ID = "db".repeat(32);

/** The compose service `db` runs on another host. */
async function rig(t: Test, more: Partial<TaskStatus> = {}, nodeId = "far") {
  const { ask, engine, store, lifecycle } = await managerRig(t);
  const status = aStatus("running", { containerId: ID, pid: 0, ...more });
  const task = { id: "t", serviceId: "s", serviceName: "shop_db", nodeId, slot: 1, status };
  store.put(
    ...createService(aService({ id: "s", spec: { ...projectSpec("db"), Name: "shop_db" } })),
  );
  store.put({ op: "create", table: "nodes", row: aNode({ id: "far" }) });
  store.put({ op: "create", table: "tasks", row: aTask(task) });
  lifecycle.reach = {
    open: node => Promise.reject(new SwarmError("unavailable", `asked ${node}`)),
  };
  return { ask, engine };
}

t.test("a change of a container on another host is refused with what to do", async t => {
  const { ask } = await rig(t);
  for (const [method, path, advice] of [
    ["DELETE", "shop-db-1?force=1", "swarmd compose -p shop rm -sf db"],
    ["DELETE", `${ID.slice(0, 12)}?force=1`, "swarmd compose -p shop rm -sf db"],
    ["POST", "shop_db.1.t/stop", "swarmd compose -p shop stop db"],
    ["POST", "shop-db-1/restart", "swarmd compose -p shop restart db"],
    ["POST", "shop-db-1/pause", "On that host, run: docker pause dbdbdbdbdbdb"],
    ["POST", "shop-db-1/unpause", "On that host, run: docker unpause dbdbdbdbdbdb"],
  ] as const)
    t.match(message(await ask(method, `/containers/${path}`)), new RegExp(`^400 .*${advice}$`));
});

t.test("the name of a service and a short prefix of an id are left to the Engine", async t => {
  const { ask } = await rig(t);
  for (const ref of ["shop_db", "db"])
    t.equal((await ask("DELETE", `/containers/${ref}?force=1`)).status, 404, ref);
});

t.test("a local container with the name is changed, unless a replica has left it", async t => {
  const ofTask = { Labels: { [CLUSTER_LABEL]: "c" } };
  for (const [local, status] of [
    [{ Id: "own", Config: {} }, 204],
    [{ Id: ID, Config: ofTask }, 204],
    [{ Id: "old", Config: ofTask }, 400],
  ] as const) {
    const { ask, engine } = await rig(t);
    engine.json("GET /containers/shop-db-1/json", local);
    engine.on("POST /containers/shop-db-1/stop", (_, response) => response.writeHead(204).end());
    t.equal((await ask("POST", "/containers/shop-db-1/stop")).status, status, local.Id);
  }
});

t.test(
  "stop, start and restart reach a kept container on its host once it has started",
  async t => {
    const { ask } = await rig(t, { pid: 7 });
    for (const verb of ["stop", "start", "restart"]) {
      for (const ref of ["shop-db-1", ID])
        t.equal(message(await ask("POST", `/containers/${ref}/${verb}`)), "503 asked far", verb);
      for (const ref of ["shop_db", "db"])
        t.equal((await ask("POST", `/containers/${ref}/${verb}`)).status, 404, ref);
    }
    for (const state of ["ready", "shutdown"] as const) {
      const other = await rig(t, { state, pid: state === "ready" ? 0 : 7 });
      t.equal((await other.ask("POST", "/containers/shop-db-1/start")).status, 404, state);
    }
  },
);

t.test("they reach it on the manager's own host, where it has another name", async t => {
  const { ask, engine } = await rig(t, { pid: 7 }, SELF_ID);
  for (const verb of ["stop", "start", "restart"]) {
    engine.on(`POST /containers/${ID}/${verb}`, (_, response) => response.writeHead(204).end());
    t.equal((await ask("POST", `/containers/shop-db-1/${verb}`)).status, 204, verb);
  }
});
