import t, { type Test } from "tap";
import { pathMemory } from "../../../cli/compose/core/path-memory.ts";
import { sourcesOf, translate } from "../../../cli/compose/core/translate.ts";
import type { StackRequest } from "../../../src/model/answers/stack-request.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { movesOf } from "../../../src/model/harms/left-data.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { ProjectCluster } from "../../support/project-cluster.ts";
import { FROM_DISK, inspectPath, readIn, writeProject } from "../../support/project-files.ts";

/** The image `web` declares the volume /state. */
async function requestOf(
  t: Test,
  services: object,
  deployed: readonly ServiceSpec[] = [],
): Promise<StackRequest> {
  const file = { services, volumes: { data: {}, more: {} }, networks: { back: {} } };
  const files = { "compose.yaml": JSON.stringify(file), labels: "swarmd.cron=@daily\nteam=a" };
  const project = await readIn(writeProject(t, files));
  const memory = pathMemory(deployed, []);
  const ready = sourcesOf(project, inspectPath, undefined, memory).images.map(
    ({ name }) =>
      [name, { image: name, platforms: [], volumes: name === "web" ? ["/state"] : [] }] as const,
  );
  return translate(project, inspectPath, new Map(ready), FROM_DISK, memory).request;
}

async function hookOf(t: Test, web: object) {
  const { Services = [] } = await requestOf(t, { web: { image: "web", ...web } });
  const named = (name: string) => readService(Services.find(({ Name }) => Name === name));
  return { hook: named("shop_web-pre-start"), service: named("shop_web") };
}

const CONTAINER = {
  user: "1000",
  working_dir: "/app",
  entrypoint: ["/init"],
  hostname: "broker",
  read_only: true,
  cap_drop: ["ALL"],
  dns: ["10.0.0.2"],
  extra_hosts: ["old:10.0.0.3"],
  tmpfs: ["/tmp"],
  mem_limit: "64m",
  environment: { A: "1", B: "1" },
  volumes: ["data:/data", "./uploads:/uploads", "/cache"],
};
const OF_A_SERVICE = {
  command: "serve",
  ports: ["8080:80"],
  restart: "always",
  healthcheck: { test: "true" },
  labels: { "swarmd.ready": "tcp://:80" },
  networks: { default: { aliases: ["api"] } },
};

t.test("a hook has the container of its service, and gets none of its requests", async t => {
  const web = { ...CONTAINER, ...OF_A_SERVICE, pre_start: [{ command: "migrate" }] };
  const { hook, service } = await hookOf(t, web);
  const { Healthcheck: _, ...container } = service.container;
  const byTarget = ({ mounts }: typeof hook) =>
    Object.fromEntries(mounts.map(({ Target, Source }) => [Target, Source]));
  t.strictSame({ ...hook.container, Mounts: [] }, { ...container, Args: ["migrate"], Mounts: [] });
  t.strictSame(byTarget(hook), byTarget(service));
  t.strictSame(Object.keys(byTarget(hook)).sort(), ["/cache", "/data", "/state", "/uploads"]);
  t.strictSame(hook.hostOptions, service.hostOptions);
  t.strictSame(
    hook.networks.map(({ Aliases }) => Aliases),
    [["web-pre-start"]],
  );
  t.strictSame([hook.ports, hook.checks.ready, hook.preStartOf], [[], undefined, "shop_web"]);
});

t.test("the keys of a hook are merged over those of its service", async t => {
  const own = { image: "tool", user: "0", entrypoint: "sh -c", environment: ["B=2"] };
  const pre_start = [{ ...own, volumes: ["more:/data"], networks: ["back"], cap_drop: ["MKNOD"] }];
  const { hook } = await hookOf(t, { ...CONTAINER, label_file: "labels", scale: 2, pre_start });
  const { Image, User, Dir, Command, Env, Labels } = hook.container;
  t.strictSame([Image, User, Dir, Command], ["tool", "0", "/app", ["sh", "-c"]]);
  t.strictSame([Env, Labels?.["team"], hook.schedule], [["A=1", "B=2"], "a", null]);
  t.strictSame(hook.networks.map(({ Target }) => Target).sort(), ["shop_back", "shop_default"]);
  const sourceAt = (path: string) => hook.mounts.find(({ Target }) => Target === path)?.Source;
  t.equal(sourceAt("/data"), "shop_more");
  t.match(sourceAt("/state"), /^shop_web-state-\w+-1$/, "that of the first replica");
});

t.test("a hook that 0.8 has deployed runs again only with a change", async t => {
  const web = { image: "web", ...CONTAINER, ...OF_A_SERVICE, ports: [] };
  const { environment, volumes } = web;
  const as08 = {
    "web-pre-start": { image: "web", command: "migrate", environment, volumes },
    web: {
      ...web,
      depends_on: { "web-pre-start": { condition: "service_completed_successfully" } },
    },
  };
  const cluster = new ProjectCluster();
  const up = async (services: object, isPlan = true): Promise<readonly string[]> => {
    const deployed = [...cluster.store.view.table("services").all()].map(({ spec }) => spec);
    const request = await requestOf(t, services, deployed);
    const args = { name: "shop", id: cluster.newId(), request, isPlan, takesOver: false };
    const { changes, harms = [] } = await cluster.call("stack.deploy", args);
    return [...changes.map(line => line.replace(/:.*/, "")), ...harms.map(({ kind }) => kind)];
  };
  await up(as08, false);
  cluster.pass();
  const withHook = (hook: object, more: object = {}) => ({
    web: { ...web, ...more, pre_start: [{ command: "migrate", ...hook }] },
  });
  t.strictSame(await up(withHook({}), false), []);
  t.strictSame(await up(withHook({ command: "other" })), ["web-pre-start"]);
  t.strictSame(await up(withHook({ user: "0" })), ["web-pre-start"]);
  for (const edit of [{ extra_hosts: ["db:10.0.0.9"] }, { volumes: ["more:/added"] }])
    t.strictSame(await up(withHook(edit)), ["web-pre-start"]);
  t.strictSame(await up(withHook({}, { cap_drop: [] }), false), ["web-pre-start", "web"]);
  cluster.pass();
  t.strictSame(await up(withHook({}, { cap_drop: [] })), []);
});

t.test("a hook shares what its service says of their data", async t => {
  const labels = { "swarmd.data": "disposable", "swarmd.data.leave": "data" };
  for (const place of [{ labels }, { deploy: { labels } }]) {
    const { hook } = await hookOf(t, { ...place, pre_start: [{ command: "migrate" }] });
    t.strictSame([hook.data, hook.leftData], ["disposable", ["data"]]);
  }
});

t.test("a hook is not refused for following the mounts of its service", async t => {
  const specsWith = async (volume: string) => {
    const web = { image: "web", volumes: [`${volume}:/d`], pre_start: [{ command: "migrate" }] };
    return (await requestOf(t, { web })).Services ?? [];
  };
  const moves = movesOf({ before: await specsWith("data"), after: await specsWith("more") });
  t.strictSame(
    moves.map(({ service }) => service),
    ["shop_web"],
  );
});
