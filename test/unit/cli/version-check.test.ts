import t, { type Test } from "tap";
import { addCommands, newContext, newProgram } from "../../../cli/program.ts";
import { CLUSTER_VERSION_HEADER } from "../../../src/model/api/answer-notes.ts";
import { OWN_VERSION, PREVIOUS_VERSION } from "../../../src/model/state/versions.ts";
import { fakeDaemon } from "../../support/cli-rig.ts";

const ANSWERS: Readonly<Record<string, unknown>> = {
  "GET /_ping": {},
  "GET /secrets": [],
  "GET /nodes": [],
  "GET /info": { Swarm: {} },
  "GET /version": {},
  "GET /swarmd/v1/problems": [],
  "POST /swarm/leave": {},
  "DELETE /secrets/a": {},
  "DELETE /secrets/b": {},
};

/** Runs the command against a daemon that, like a real one, names its versions only on its own routes. */
async function run(t: Test, line: string, daemon: string, cluster?: string) {
  const { socket, server, seen } = await fakeDaemon(t, ANSWERS);
  server.prependListener("request", ({ method, url = "" }, response) => {
    const isOwn = `${method} ${url.split("?")[0]}` in ANSWERS;
    response.setHeader("Server", isOwn ? `swarmd/${daemon}.3 (linux)` : "Docker/28.0.1 (linux)");
    if (isOwn && cluster !== undefined) response.setHeader(CLUSTER_VERSION_HEADER, cluster);
  });
  const program = newProgram();
  const context = newContext(program, new AbortController().signal);
  let said = "";
  const say = (text: string): void => {
    said += text;
  };
  await addCommands(program, { ...context, out: say, warn: say });
  const error = await program
    .parseAsync(["-H", `unix://${socket}`, ...line.split(" ")], { from: "user" })
    .then(
      () => "",
      (thrown: Error) => thrown.message + said,
    );
  context.close();
  return { error, sent: seen.map(({ method, url }) => `${method} ${url.split("?")[0]}`) };
}

t.test("a command that reads first needs no further request", async t => {
  t.strictSame(await run(t, "secret ls", OWN_VERSION, OWN_VERSION), {
    error: "",
    sent: ["GET /secrets"],
  });
});

t.test("a command that begins with a change asks once", async t => {
  t.strictSame(await run(t, "secret rm a b", OWN_VERSION), {
    error: "",
    sent: ["GET /_ping", "DELETE /secrets/a", "DELETE /secrets/b"],
  });
});

for (const [what, daemon, cluster, error] of [
  ["an older daemon", "0.5", undefined, /daemon runs 0\.5.*swarmd upgrade.*install swarmd 0\.5/s],
  ["a newer cluster", "0.99", "0.99", /cluster runs 0\.99.*Install swarmd 0\.99/s],
  ["a newer worker", "1.0", undefined, /Install swarmd 1\.0/],
  ["an unfinished upgrade", OWN_VERSION, PREVIOUS_VERSION, /version is still.*swarmd upgrade/s],
] as const) {
  t.test(`${what} is refused before any change`, async t => {
    t.match((await run(t, "secret ls", daemon, cluster)).error, error);
    t.match((await run(t, "cron ls", daemon, cluster)).error, error, "with an unknown route");
    const change = await run(t, "secret rm a b", daemon, cluster);
    t.match(change.error, error);
    t.strictSame(change.sent, ["GET /_ping"]);
  });
}

t.test("the command works until the cluster's version has risen above its own", async t => {
  t.equal((await run(t, "secret ls", "0.99", OWN_VERSION)).error, "");
});

for (const line of ["version", "status", "info --json", "node list", "swarm leave"]) {
  t.test(`${line} works with the previous release`, async t => {
    t.equal((await run(t, line, PREVIOUS_VERSION)).error, "");
  });
}
