import t, { type Test } from "tap";
import { printAddresses, warnOfRunningSteps } from "../../../cli/compose/addresses.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { readIn, writeProject } from "../../support/project-files.ts";

const SITE = { host: "a.example", path: "", service: "shop_web", serviceId: "web", problem: "" };
const WRONG = { ...SITE, target: 3000, otherPorts: [8080] };

async function endOfUp(t: Test, sites: () => readonly object[], front?: object) {
  const Spec = { Name: "shop_web", Labels: { "swarmd.host": "a.example:3000" }, TaskTemplate: {} };
  const { socket } = await fakeDaemon(t, {
    "GET /services": [{ ID: "web", Spec }],
    "GET /swarmd/v1/edge": () => ({ sites: sites(), front }),
  });
  return runProgram(socket, ["up"], (program, context) => {
    program.command("up").action(() => printAddresses(context, "shop", {}));
  });
}

t.test("a site with the wrong port is not a success", async t => {
  const { error, out } = await endOfUp(t, () => [WRONG]);
  t.match(error?.message, /port 3000, but shop_web listens on 8080\nThe release is deployed/);
  t.notMatch(out, "is running");
});

t.test("without certificates, a name has HTTPS only with an imported one", async t => {
  const sites = [
    { ...SITE, expiresAtMs: 0 },
    { ...SITE, host: "b.example", expiresAtMs: 1 },
  ];
  const { out } = await endOfUp(t, () => sites, { noCertificates: true });
  t.match(out, "web: http://a.example\n  web: https://b.example\n");
});

t.test("a port may open late, and sites of other projects do not count", async t => {
  const early = [WRONG, WRONG];
  const { error, out } = await endOfUp(t, () => [
    early.pop() ?? SITE,
    { ...WRONG, serviceId: "x" },
  ]);
  t.strictSame([error, out], [null, "shop is running:\n  web: https://a.example\n"]);
});

t.test("the end names a failing site, and a step for which nothing has waited", async t => {
  const Spec = { Name: "shop_migrate", TaskTemplate: { RestartPolicy: { Condition: "none" } } };
  const { socket } = await fakeDaemon(t, {
    "GET /services": [
      { ID: "migrate", Spec },
      { ID: "worker", Spec: { ...Spec, Name: "shop_worker" } },
    ],
    "GET /tasks": [{ Status: { State: "running" } }],
  });
  const notes = ["a.example answers with 500"];
  const file = 'name: shop\nservices: {migrate: {image: a, restart: "no"}, worker: {image: a}}';
  const project = await readIn(writeProject(t, { "compose.yaml": file }));
  const { out, err } = await runProgram(socket, ["up"], (program, context) => {
    program.command("up").action(async () => {
      await printAddresses(context, "shop", {}, notes);
      await warnOfRunningSteps(context, project);
    });
  });
  t.equal(out, "shop is deployed, but a.example answers with 500\n");
  t.match(err, /migrate still runs.*replicated-job/);
  t.notMatch(err, "worker");
});
