import t from "tap";
import { awaitOutcome } from "../../../cli/outcome/wait.ts";
import { aReport, reporting } from "../../support/cli-answers.ts";
import { fakeDaemon, inTurn, runProgram } from "../../support/cli-rig.ts";

t.test("a start that has waited for a site ends with its answer", async t => {
  const site = { site: "shop.test", service: "shop_web", deadlineMs: 60_000 };
  const { socket } = await fakeDaemon(t, {
    ...reporting([aReport("shop_web")]),
    "GET /swarmd/v1/reports/sites": inTurn(
      [{ ...site, condition: "silent", text: "shop.test gives no answer" }],
      [{ ...site, condition: "working", text: "shop.test answers with 200" }],
    ),
  });
  const before = { services: [aReport("shop_web", "working", { running: 0 })], sites: [] };
  const { out, error } = await runProgram(socket, [], (program, context) => {
    program.action(() =>
      awaitOutcome(context, { kind: "start", stack: "shop", before }, { afterwards: "" }),
    );
  });
  t.equal(error, null);
  t.match(out, /shop.test gives no answer\nweb: its site answers\n$/);
});
