import t from "tap";
import { LostHost } from "../../../cli/bucket/lost-host.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

t.test("the restore of a host leaves the choice between two backups to the user", async t => {
  const volume = { name: "db", hostname: "w1", nodeId: "n1", state: "in use", data: "kept" };
  const { socket, seen } = await fakeDaemon(t, {
    "GET /swarmd/v1/volumes": [volume],
    "GET /swarmd/v1/moves": [],
    "GET /nodes": [],
    "GET /services": [],
    "POST /swarmd/v1/bucket/volumes/db/restore": {
      volumes: [{ name: "db", atMs: 2 }],
      rivals: [1],
    },
  });
  const { error } = await runProgram(socket, [], (program, context) => {
    program.action(() => new LostHost(context, "w1", "", { yes: true }).restore());
  });
  t.match(error?.message, /db is not restored: .*choose a backup: swarmd volume restore db/);
  t.equal(seen.filter(({ method }) => method === "POST").length, 1, "only the plan is asked for");
});
