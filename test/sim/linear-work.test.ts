import t from "tap";
import type { Person } from "../../src/model/access/person.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { EDGE_ID } from "../../src/model/state/edge.ts";
import { refused } from "../support/control-calls.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { largestAccepted, type WorkByPart, workOf } from "../support/leader-work.ts";
import {
  KEPT_VOLUMES,
  type ListRequest,
  type LongList,
  longLists,
  SHARED_AND_OWN_VOLUMES,
  STATEFUL_VOLUMES,
  specsOf,
} from "../support/long-lists.ts";
import { ProjectCluster, projectSpec } from "../support/project-cluster.ts";
import { countSteps, stepsSoFar } from "../support/work-counter.ts";

/**
 * No request may stop the managers (docs/design/planning.md). Each part of the leader does at most ten
 * times the work for ten times the request, while tasks are pending and when they are placed.
 */

t.setTimeout(NO_TIMEOUT);
t.teardown(countSteps());

/** Ten, and some more because longer lists have longer names. A square would be a hundred. */
const GROWTH_MAX = 15;
/** Parts with less work than this say nothing about growth. */
const STEPS_IGNORED = 2_000;
/** Volumes are rows of the state, and ten thousand of them would take this test minutes. */
const VOLUMES_MAX = 256;

function tooFast(large: WorkByPart, small: WorkByPart | string, of: "total" | "longest"): string[] {
  if (typeof small === "string") return [`the smaller request is refused: ${small}`];
  return [...large].flatMap(([part, work]) => {
    const [before, after] = [small.get(part)?.[of] ?? 0, work[of]].map(Math.round) as [
      number,
      number,
    ];
    return after > GROWTH_MAX * before + STEPS_IGNORED
      ? `${part}: ${before} -> ${after} steps`
      : [];
  });
}

function isOfVolumes(list: LongList): boolean {
  const [spec] = specsOf({ list, entries: 2, replicas: 1, hasTemplates: false });
  return readService(spec).mounts.length === 2;
}

/** The first case goes to the list's limit. The others find what only they have at smaller sizes. */
const CASES = [
  { replicas: 1, hasTemplates: true, atMost: Number.POSITIVE_INFINITY },
  { replicas: 1, hasTemplates: false, atMost: 200 },
  { replicas: 10, hasTemplates: true, atMost: 32 },
  { replicas: 10, hasTemplates: false, atMost: 32 },
];

for (const list of longLists()) {
  t.test(`the work grows linearly with ${list.name}`, async t => {
    let accepted = 0;
    for (const { atMost, ...rest } of CASES) {
      const request = { list, ...rest };
      const most = isOfVolumes(list) ? Math.min(atMost, VOLUMES_MAX) : atMost;
      const largest = await largestAccepted(request, stepsSoFar, most);
      if (typeof largest === "string") continue;
      accepted += 1;
      const { entries, work } = largest;
      const tenth = await workOf({ ...request, entries: Math.ceil(entries / 10) }, stepsSoFar);
      t.strictSame(tooFast(work, tenth, "total"), [], JSON.stringify({ entries, ...rest }));
    }
    t.ok(accepted > 0, "the entries of the test are valid");
  });
}

t.test("no step grows faster than the volumes that two services share", async t => {
  const two = { list: KEPT_VOLUMES, replicas: 1, hasTemplates: false, services: 2, isShared: true };
  const large = await workOf({ ...two, entries: 400 }, stepsSoFar);
  const small = await workOf({ ...two, entries: 40 }, stepsSoFar);
  t.strictSame(typeof large === "string" ? [large] : tooFast(large, small, "longest"), []);
});

t.test("no step grows faster than the number of replicas or services with volumes", async t => {
  const base = { entries: 2, replicas: 1, hasTemplates: true };
  const shapes: readonly (readonly [string, (count: number) => ListRequest])[] = [
    ["replicas", replicas => ({ ...base, list: KEPT_VOLUMES, replicas })],
    ["replicas that share", replicas => ({ ...base, list: SHARED_AND_OWN_VOLUMES, replicas })],
    ["stateful replicas", replicas => ({ ...base, list: STATEFUL_VOLUMES, replicas })],
    ["services", services => ({ ...base, list: KEPT_VOLUMES, services })],
  ];
  for (const [name, requestOf] of shapes) {
    const large = await workOf(requestOf(100), stepsSoFar);
    const small = await workOf(requestOf(10), stepsSoFar);
    t.strictSame(typeof large === "string" ? [large] : tooFast(large, small, "longest"), [], name);
  }
});

const DEPLOYER: Person = { name: "ci", rights: [{ role: "deploy", project: "" }] };

/** Two, and some more because longer lists have longer names. A square would be four. */
const DOUBLING_MAX = 2.2;

/** Deploys a project twice. Both of its services have the list. */
async function deploy(list: LongList, entries: number, person: Person | null) {
  const cluster = new ProjectCluster();
  const authority = { authority: "", authorityRootPem: "", accountKeyPem: "", accountUrl: "" };
  const edge = { id: EDGE_ID, ...authority, email: "", constraints: [], thumbprint: "" };
  cluster.store.put({ op: "create", table: "edge", row: edge });
  const ingress = { Name: "ingress", Driver: "overlay", Ingress: true };
  await cluster.call("network.create", { id: cluster.newId(), spec: ingress });
  cluster.person = person;
  const specs = specsOf({ list, entries, replicas: 1, hasTemplates: false, services: 2 });
  const before = stepsSoFar();
  let answer = "";
  for (const version of ["1", "2"]) {
    const Services = specs.map(spec => {
      const { Name = "", Labels } = projectSpec(spec.Name ?? "", { labels: { version } });
      return { ...spec, Name, Labels: { ...spec.Labels, ...Labels } };
    });
    const OnOneHost = Services.map(({ Name }) => Name);
    const HostPaths = specs.flatMap(spec => readService(spec).mounts.map(one => one.Source ?? ""));
    answer = await refused(cluster.up({}, { Services, OnOneHost, HostPaths }));
  }
  return { steps: stepsSoFar() - before, isAccepted: answer === "done" };
}

async function growthOf(list: LongList, person: Person | null) {
  const small = await deploy(list, 32, person);
  const medium = await deploy(list, 64, person);
  const large = await deploy(list, 128, person);
  // A list above its limit is refused with little work.
  const [first, second] = [Math.abs(medium.steps - small.steps), large.steps - medium.steps];
  const isLinear = second <= DOUBLING_MAX * first + STEPS_IGNORED;
  return { isLinear, isAccepted: small.isAccepted };
}

t.test("the work of a deployment grows linearly, with the checks of a user's key", async t => {
  const faster: string[] = [];
  for (const list of longLists()) {
    // Some lists are only for admins.
    for (const person of [DEPLOYER, null]) {
      const { isLinear, isAccepted } = await growthOf(list, person);
      // The counter also sees work of the process that does not depend on the request.
      if (!isLinear && !(await growthOf(list, person)).isLinear)
        faster.push(`${list.name}, by ${person?.name ?? "an admin"}`);
      if (isAccepted) break;
    }
  }
  t.strictSame(faster, []);
});
