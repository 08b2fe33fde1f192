import { readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { RunFiles } from "../../../cli/compose/run-files.ts";
import { addCommands } from "../../../cli/program.ts";
import type { StackRequest } from "../../../src/model/answers/stack-request.ts";
import { FILES_MAX_BYTES } from "../../../src/model/service/options/project-files.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { EMPTY_SHOP, NO_STACK } from "../../support/cli-answers.ts";
import { ALL_IMAGES, fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { type Files, writeProject } from "../../support/project-files.ts";

const STACK = "GET /swarmd/v1/stacks/shop";
const FILE = `services:
  web: { image: "web:1", volumes: ["./uploads:/uploads"] }
  app: { build: { args: { A: file } } }
volumes: { db: {} }`;
const IMAGE = { Id: "id", Architecture: "amd64", Os: "linux", RootFS: { Layers: [] }, Config: {} };
const DOCKER = `#!/bin/sh
case $1 in
  version) echo amd64 ;;
  build) echo "$A $B" > built ;;
  image) echo '${JSON.stringify([IMAGE])}' ;;
esac`;

/** A project with a fake docker, whose commands run in its directory. */
function aProject(t: Test, files: Files = {}) {
  const directory = writeProject(t, { "compose.yaml": FILE, ...files });
  writeFileSync(join(directory, "docker"), DOCKER, { mode: 0o755 });
  const [cwd, env] = [process.cwd(), process.env];
  process.env = {
    PATH: directory,
    XDG_STATE_HOME: join(directory, ".."),
    DOCKER_CONFIG: directory,
  };
  process.chdir(directory);
  t.teardown(() => {
    process.env = env;
    process.chdir(cwd);
  });
  return async (line: string, answers: object = {}) => {
    const { socket, seen } = await fakeDaemon(t, {
      ...EMPTY_SHOP,
      ...ALL_IMAGES,
      "GET /nodes": [],
      "GET /services": [],
      "GET /tasks": [],
      ...answers,
    });
    const ran = await runProgram(socket, ["compose", ...line.split(" ")], addCommands);
    const sent = seen.findLast(({ url }) => url.endsWith("/deploy"))?.body as
      | StackRequest
      | undefined;
    return { ...ran, spec: sent?.Services?.[0], job: readService(sent?.Services?.[0]) };
  };
}

t.test("the arguments of build hold until the next build", async t => {
  const compose = aProject(t, { ".env": "B=env" });
  const built = async (line: string): Promise<string> => {
    const { error, err } = await compose(line);
    t.equal(error, null, line);
    return `${readFileSync("built", "utf8").trim()}${err.includes("keeps --build-arg A") ? ", told" : ""}`;
  };
  t.equal(await built("build --build-arg A=x=y --build-arg B --build-arg UNSET"), "x=y env");
  t.equal(await built("up --dry-run --build"), "file");
  t.equal(await built("up --dry-run"), "x=y env, told");
  t.equal(await built("run -d app"), "x=y env, told");
  t.equal(await built("run -d --build app"), "file");
  t.equal(await built("up --dry-run"), "file");
  await built("build --build-arg A=2");
  await built("build");
  t.equal(await built("up --dry-run"), "file");
  t.match((await compose("build --build-arg =1")).error?.message, /use NAME=VALUE/);
});

t.test("run --pull always asks the registry, although the service has an image", async t => {
  const compose = aProject(t);
  const pinned = (digit = ""): string => `web:1@sha256:${digit.repeat(64)}`;
  const web = {
    Name: "shop_web",
    Labels: { "swarmd.compose": "true", "com.docker.stack.image": "web:1" },
    TaskTemplate: { ContainerSpec: { Image: pinned("a") } },
  };
  const answers = {
    [STACK]: { ...NO_STACK, specs: [web] },
    "POST /swarmd/v1/images/resolve": {
      Found: { Image: pinned("b"), Platforms: [], Volumes: [] },
    },
  };
  for (const [when, digest] of [
    ["always", "b"],
    ["missing", "a"],
    ["never", "a"],
  ])
    t.equal((await compose(`run -d --pull=${when} web`, answers)).job.image, pinned(digest));
});

t.test("run --name refuses a name until its run has ended", async t => {
  const compose = aProject(t);
  const inState = (State: string) => ({ "GET /tasks": [{ ServiceID: "j", Status: { State } }] });
  const first = await compose("run -d --name once web", inState("running"));
  t.match(first.job.networks, exactly([{ Aliases: exactly(["once"]) }]));
  t.match(first.err, /docker finds this container only as shop_web-run-/);
  const present = {
    "GET /services": [{ ID: "j", Spec: first.spec }],
    "GET /containers/once/json": {},
  };
  t.match(await compose("run -d --name once web", { ...present, ...inState("running") }), {
    error: { message: /already in use.*swarmd service rm shop_web-run-/ },
    spec: undefined,
  });
  t.match(await compose("run -d --name once web", { ...present, ...inState("complete") }), {
    error: null,
    err: /^$/,
  });
  t.match((await compose("run --name a/b web")).error?.message, /invalid container name/);
});

t.test("run -v mounts volumes and the project's data where they are", async t => {
  const compose = aProject(t, { "conf/a": "1" });
  const flags = "-v db:/uploads -v other:/b:ro -v ./uploads/2027:/c -v ./conf:/d:ro";
  const { job, err } = await compose(`run -d ${flags} web`);
  t.match(job, { data: "keep" });
  t.match(
    job.mounts.toSorted((a, b) => String(a.Target).localeCompare(String(b.Target))),
    exactly([
      { Target: "/b", Source: /^other$/, ReadOnly: true },
      { Target: "/c", Source: /^shop_uploads-/ },
      { Target: "/d", Type: "image" },
      { Target: "/uploads", Source: "shop_db" },
    ]),
  );
  t.match(err, /uploads\/2027 is in volume shop_uploads-/);
});

t.test("run -v deploys nothing if a path cannot travel", async t => {
  const compose = aProject(t, { "large/file": "" });
  truncateSync("large/file", FILES_MAX_BYTES + 1);
  for (const [flags, message] of [
    ["-v ./large:/a", /more than 100 MB.*run -T SERVICE COMMAND < INPUT > OUTPUT/],
    ["-d -v ./out:/a", /add :ro, or leave out -d/],
    ["-v /a", /invalid volume/],
    ["-v db:a", /invalid volume/],
  ] as const)
    t.match(await compose(`run ${flags} web`), { error: { message }, spec: undefined }, flags);
});

t.test("the volume of a path stays if its output may not have arrived", async t => {
  const directory = writeProject(t, { "out/": "" });
  const local = { path: join(directory, "out"), shown: "./out", target: "/out", isReadOnly: false };
  for (const hasStarted of [true, false]) {
    const { socket, seen } = await fakeDaemon(t, {
      ...ALL_IMAGES,
      "GET /nodes": [],
      "GET /swarmd/v1/volumes": [{ name: "job-1", nodeId: "n", hostname: "m2" }],
      "DELETE /swarmd/v1/volumes/n/job-1": {},
    });
    const { err, error } = await runProgram(socket, [], (program, context) => {
      program.action(async () => {
        const files = new RunFiles(context);
        await files.send("shop", { Name: "job" }, [local]);
        if (hasStarted) files.expectOutput();
        if (hasStarted) t.equal(await files.fetch("n"), false);
        await files.close();
      });
    });
    t.equal(error, null);
    t.equal(
      seen.some(({ method }) => method === "DELETE"),
      !hasStarted,
    );
    t.equal(
      seen.some(({ url }) => url.endsWith("/volumes/n/job-1/archive")),
      hasStarted,
      "an ended container with secrets cannot be read",
    );
    t.match(err, hasStarted ? /cannot fetch \.\/out.*volume export m2\/job-1 /s : /^$/);
  }
});
