import t from "tap";
import { SELF_ID } from "../../support/control-rig.ts";
import { ask } from "../../support/fake-engine.ts";
import { managerRig } from "../../support/manager-rig.ts";

t.test("a client of the cluster socket can inspect the row of a silent host", async t => {
  const { api, engine } = await managerRig(t);
  const get = (path: string) => ask(api.clusterSocketPath, "GET", `/containers/${path}`);
  const [row] = (await get("json")).body as readonly { Id: string; Labels: object }[];
  t.match(row, { State: "unknown" });
  t.match(await get(`${row?.Id}/json`), {
    status: 200,
    body: { Id: row?.Id, State: { Status: "unknown" }, Config: { Labels: row?.Labels } },
  });
  t.equal((await get(`${SELF_ID}/json`)).status, 404, "`docker inspect` goes on to the nodes");
  engine.json("GET /containers/own-unknown/json", { Id: "c1" });
  t.strictSame((await get("own-unknown/json")).body, { Id: "c1" });
});
