import { join } from "node:path";
import t, { type Test } from "tap";
import { ApiClient, ApiError } from "../../../cli/client.ts";
import { keepRenewing } from "../../../cli/compose/rehearse.ts";
import { addCommands } from "../../../cli/program.ts";
import type { SiteReport } from "../../../src/model/answers/service-report.ts";
import type { StackRequest } from "../../../src/model/answers/stack-request.ts";
import type { DeployOutcome, ReleaseView } from "../../../src/model/answers/stack-views.ts";
import { FORK_LEASE_MS } from "../../../src/model/forks/fork.ts";
import { conditionOf } from "../../../src/model/state/site-check.ts";
import { aReport, EMPTY_SHOP, NO_CHANGES, NO_STACK } from "../../support/cli-answers.ts";
import { ALL_IMAGES, fakeDaemon, runProgram, type Seen } from "../../support/cli-rig.ts";
import { eventually } from "../../support/eventually.ts";
import { projectSpec, type ServiceForm } from "../../support/project-cluster.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const FILE = `name: shop
services:
  web: { image: "web:2", pull_policy: never }
  migrate: { image: "web:2", pull_policy: never, deploy: { mode: replicated-job } }
  seed: { image: "seed:1", pull_policy: never, deploy: { mode: replicated-job } }
`;
const SOCKET = { bind: "/var/run/docker.sock" };
const FAILURE = { service: "FORK_migrate", reason: "exit code 3", jobs: [] };

interface Scene {
  /** The services that the release changes. */
  readonly changed?: Record<string, ServiceForm>;
  readonly plan?: Partial<DeployOutcome>;
  readonly isNew?: true;
  readonly file?: string;
  /** The status of the site in production, and in the fork before and after the release. */
  readonly statuses?: readonly [number, number, number];
  /** The release of the fork that fails. */
  readonly fails?: 1 | 2;
  readonly isOvertaken?: true;
  readonly answers?: Record<string, unknown>;
}

/** Runs `up` against a daemon in whose routes and answers `FORK` stands for the random name. */
async function up(t: Test, line: string, scene: Scene = {}) {
  const { changed = { migrate: { isJob: true }, web: {} }, statuses = [200, 200, 200] } = scene;
  let [fork, isGone, forkRelease] = ["", false, 1];
  const named = <T>(value: T): T => JSON.parse(JSON.stringify(value).replaceAll("FORK", fork));
  const release = (number: number, more: Partial<ReleaseView> = {}) => ({
    number,
    origin: "compose up",
    by: "",
    changes: [],
    state: "deployed",
    atMs: 0,
    ...more,
  });
  const steps = Object.entries(changed).map(([name, form]) => ({
    name: `shop_${name}`,
    before: projectSpec(name, form),
    after: projectSpec(name, { ...form, image: "web:2" }),
  }));
  const site = (prefix: string, service: string, status: number): SiteReport => ({
    site: `${prefix}shop.test`,
    text: `${prefix}shop.test answers with ${status}`,
    service,
    status,
    condition: conditionOf(status),
    deadlineMs: 60_000,
  });
  const isOfFork = ({ url }: Seen): boolean => url.includes("rehearsal");
  const table: Record<string, unknown> = {
    ...EMPTY_SHOP,
    ...ALL_IMAGES,
    "GET /nodes": [],
    "GET /services": [],
    "GET /tasks": [],
    "GET /swarmd/v1/stacks/shop": () => ({
      ...NO_STACK,
      specs: scene.isNew ? [] : steps.map(({ before }) => before),
      release: release(scene.isOvertaken && isGone ? 8 : 7),
    }),
    "POST /swarmd/v1/stacks/shop/deploy": {
      ...NO_CHANGES,
      release: 8,
      changes: ["web: image"],
      steps,
      canPrepareBackup: true,
      ...scene.plan,
    },
    "GET /swarmd/v1/reports/services": (seen: Seen) =>
      ["migrate", "web"].map(name => aReport(`${isOfFork(seen) ? fork : "shop"}_${name}`)),
    "GET /swarmd/v1/reports/sites": (seen: Seen) => [
      isOfFork(seen)
        ? site(`[${fork}] `, `${fork}_web`, statuses[forkRelease] ?? 0)
        : site("", "shop_web", statuses[0]),
    ],
    "POST /swarmd/v1/forks/FORK": ({ url }: Seen) => {
      fork = /shop_rehearsal-\w+/.exec(url)?.[0] ?? "";
      return { notes: [] };
    },
    "GET /swarmd/v1/forks": () => (isGone ? [] : [{ name: fork, state: "started" }]),
    "GET /swarmd/v1/forks/FORK/lookups": ["api.example.com"],
    "DELETE /swarmd/v1/forks/FORK": () => {
      isGone = true;
      return {};
    },
    "POST /swarmd/v1/stacks/FORK/deploy": () => {
      forkRelease = 2;
      return { ...NO_CHANGES, release: 2 };
    },
    "GET /swarmd/v1/stacks/FORK": () => {
      const failed = { state: "rolled back", failure: FAILURE } as const;
      const own = release(forkRelease, scene.fails === forkRelease ? failed : {});
      return named({ ...NO_STACK, forkOf: "shop", release: own });
    },
    ...scene.answers,
  };
  const keyOf = (route: string | symbol): string =>
    String(route).replace(/shop_rehearsal-\w+/, "FORK");
  const answers = new Proxy(table, {
    has: (_, route) => keyOf(route) in table,
    get: (_, route) => table[keyOf(route)],
  });
  const { socket, seen } = await fakeDaemon(t, answers);
  const file = join(t.testdir({ "compose.yaml": scene.file ?? FILE }), "compose.yaml");
  const ran = await runProgram(
    socket,
    ["compose", "-f", file, "up", ...line.split(" ")],
    addCommands,
  );
  const writes = seen.filter(
    ({ method, url }) => method !== "GET" && !/plan=true|images/.test(url),
  );
  const bodies = writes
    .filter(({ url }) => url.includes("/deploy"))
    .map(({ body }) => body as StackRequest);
  const did = writes
    .map(({ method, url }) => keyOf(`${method} ${url.replace(/^.*v1\/|\?.*/g, "")}`))
    .join(", ");
  return { ...ran, message: ran.error?.message ?? "", did, bodies, writes };
}

const ONLY_FORK = "POST forks/FORK, DELETE forks/FORK";
const REHEARSED = "POST forks/FORK, POST stacks/FORK/deploy, DELETE forks/FORK";
const DEPLOYED = `${REHEARSED}, POST stacks/shop/deploy`;

t.test("production gets the request that has passed, after the fork is gone", async t => {
  const { did, out, bodies, message } = await up(t, "--rehearse");
  t.strictSame([message, did], ["", DEPLOYED]);
  t.match(
    out,
    /\ncopy .* s\nstart .*\njob migrate .*\nservice web .*\nsites .* s\nThe rehearsal has passed\nDeploying/,
  );
  const [rehearsed, deployed] = bodies;
  t.strictSame(
    rehearsed,
    {
      ...deployed,
      Services: deployed?.Services?.filter(({ Name }) => Name !== "shop_seed"),
      Recreate: ["shop_migrate"],
      Rehearses: true,
    },
    "the fork runs only the jobs that production runs",
  );
  t.equal((await up(t, "--rehearse --dry-run")).did, REHEARSED);
});

t.test("a rehearsal without a job says that it has tried no migration", async t => {
  const file = FILE.replace(/ {2}migrate:.*/s, "");
  const { did, out } = await up(t, "--rehearse", { file, changed: { web: {} } });
  t.equal(did, DEPLOYED);
  t.match(out, /no job or hook, so a migration .* was not tried\nThe rehearsal has passed/);
});

t.test("a failure ends the command at once, also with -d", async t => {
  const { did, out, err, error, message } = await up(t, "--rehearse -d", { fails: 2 });
  t.equal(did, REHEARSED);
  t.hasStrict(error, { exitCode: 1 });
  t.match(message, /The rehearsal has failed, and shop is unchanged/);
  t.match(err, /migrate has failed: exit code 3\n.*refused: api\.example\.com/s);
  t.notMatch(out + err, /Returning|has passed|service web|sites/);
});

t.test("a fork that is refused or does not start leaves production alone", async t => {
  const full = Object.assign(new ApiError(409, ""), { toJSON: () => ({ message: "no room" }) });
  const refused = await up(t, "--rehearse", { answers: { "POST /swarmd/v1/forks/FORK": full } });
  t.match(refused, { message: /no room\nThe rehearsal has failed/ });
  const broken = await up(t, "--rehearse", { fails: 1 });
  t.match(broken, { message: /does not start, even without the new release/, err: /api\.example/ });
  t.strictSame([refused.did, broken.did], [ONLY_FORK, ONLY_FORK]);
});

t.test("a fix for a broken production can be rehearsed", async t => {
  const { did, err, out } = await up(t, "--rehearse", { fails: 1, statuses: [500, 500, 200] });
  t.equal(did, DEPLOYED);
  t.match(err, /shop is not working either/);
  t.match(out, /start .* not completed.*has passed\n/s);
});

t.test("a site must answer in the fork as it does in production", async t => {
  for (const status of [500, 404, 0]) {
    const { did, message } = await up(t, "--rehearse", { statuses: [200, status, status] });
    t.equal(did, REHEARSED);
    t.match(message, `shop.test answers with ${status}\nThe rehearsal has failed`);
  }
  for (const status of [500, 503]) {
    const { did, out } = await up(t, "--rehearse", { statuses: [status, status, status] });
    t.equal(did, DEPLOYED);
    t.match(out, new RegExp(`has passed, but .* shop.test answers with ${status}\n`));
  }
});

t.test("a changed service that a fork cannot have is named", async t => {
  const beside = await up(t, "--rehearse", { changed: { web: {}, agent: SOCKET } });
  t.match(beside.out, /has passed, but agent is left out of a fork, because it mounts/);
  t.equal(beside.did, DEPLOYED);
  for (const changed of [
    { agent: SOCKET },
    { web: {}, migrate: { ...SOCKET, isJob: true } },
  ] as const) {
    const { did, message } = await up(t, "--rehearse", { changed });
    t.equal(did, "");
    t.match(message, /^cannot rehearse: \w+ is left out/);
  }
});

t.test("another release in the meantime is not overwritten", async t => {
  const { did, message } = await up(t, "--rehearse", { isOvertaken: true });
  t.equal(did, REHEARSED);
  t.match(message, /shop has got another release meanwhile/);
});

t.test("only a release without data, or without changes, needs no rehearsal", async t => {
  for (const scene of [{ isNew: true }, { plan: { release: 0, steps: [] } }] as const) {
    const { did, out } = await up(t, "--rehearse", scene);
    t.equal(did, "POST stacks/shop/deploy");
    t.match(out, /There is nothing to rehearse/);
  }
  const down = await up(t, "--rehearse", { isNew: true, plan: { volumes: { shop_db: "m1" } } });
  t.equal(down.did, "");
  t.match(down.message, /shop has data, but no services/);
});

t.test("--allow asks first, and flags that cannot be rehearsed are refused", async t => {
  const allow = "--allow api.example.com:443";
  for (const [line, message] of [
    [allow, /--allow needs --rehearse/],
    [`--rehearse ${allow}`, /add --yes/],
    ["--rehearse --allow example.com --yes", /invalid destination/],
    ["--rehearse --no-start", /cannot be used with/],
    ["--rehearse --no-recreate", /cannot be used with/],
  ] as const) {
    const ran = await up(t, line);
    t.match(ran.message, message);
    t.equal(ran.did, "");
  }
  const { writes, out } = await up(t, `--rehearse ${allow} --yes`);
  t.match(out, /copied queues hold real work/);
  t.strictSame(writes[0]?.body, { Of: "shop", IsRehearsal: true, Allow: ["api.example.com:443"] });
});

t.test("the fork is renewed only while the command lives", async t => {
  const { socket, seen } = await fakeDaemon(t, { "POST /swarmd/v1/forks/copy/renew": {} });
  const client = new ApiClient(`unix://${socket}`);
  t.teardown(() => client.close());
  const context = { client: () => client, warn: (line: string) => void t.fail(line) };
  const clock = new VirtualClock();
  {
    using _renewals = keepRenewing(context, "copy", clock);
    clock.advance(FORK_LEASE_MS / 2);
    await eventually(() => seen.length === 2, { what: "two renewals" });
  }
  t.equal(clock.pending, 0);
});
