import t from "tap";
import { programsUnavailable } from "../lab/programs.ts";
import { labUnavailable, startLab } from "../support/e2e.ts";
import { WEB, watchConnections } from "../support/edge/long-connections.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** `npm run chaos -- --edge` does the same for longer, with five hosts. */

const skip = labUnavailable() ?? programsUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("connections through the edge outlive failures of others", { skip }, async t => {
  const lab = await startLab(t, "edge-connections", { managers: 3, workers: 0 });
  const say = (text: string): void => t.comment(text);
  const { lost, requests, open, sites } = await watchConnections(lab, { forMs: 0, seed: 1, say });
  t.strictSame(sites.faults, [], `${sites.answers} answers of sites that change`);
  t.strictSame(lost, [], `${requests} requests, ${open} open connections`);
  t.ok(open > 0 && requests > 100, "there were visitors");

  const { addr } = lab.host("m1");
  const names = ["X-Forwarded-For", "X_Forwarded_For", "Forwarded", "X-Real-IP"];
  const { stdout } = await lab.asClient([
    ...["curl", "-sk", "-m", "30", "--resolve", `${WEB}:443:${addr}`, `https://${WEB}/`],
    ...names.flatMap(name => ["-H", `${name}: 192.0.2.66`]),
  ]);
  t.match(stdout, /"x-forwarded-for":"10\.[0-9.]+"/, "the program learns the visitor's address");
  t.notMatch(stdout, /192\.0\.2\.66/, "visitors cannot choose it");
});
