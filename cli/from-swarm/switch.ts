import { MS_PER_S } from "../../src/base/units.ts";
import {
  AVAILABILITY_LABEL,
  FORMER_ID_LABEL,
  MEMORY_LABEL,
  SERVICES_LABEL,
  specsById,
} from "../../src/model/state/old-swarm.ts";
import { fingerprint } from "../../src/system/fingerprint.ts";
import type { ApiClient } from "../client.ts";
import { confirm } from "../confirm.ts";
import { withClient } from "../context.ts";
import { CliError } from "../errors.ts";
import { follow } from "../follow.ts";
import { untilReady } from "../hosts/check.ts";
import { TIMEOUT_MS, until } from "../hosts/until.ts";
import { updateNode } from "../node/update.ts";
import { serviceReports } from "../outcome/reports.ts";
import { awaitOutcome } from "../outcome/wait.ts";
import { authHeader } from "../stack/requests/service-image.ts";
import type { ApiNode, ApiService, ApiTask } from "../types.ts";
import { moveContainers } from "./containers.ts";
import { serviceCopies } from "./copy.ts";
import { byService, isLive, pastTasks, type Replica, replicasOf } from "./core/slots.ts";
import { type Choices, movedServices, settingsOf } from "./core/swarm.ts";
import { findingsOfNodes } from "./form.ts";
import { findImages } from "./images.ts";
import { idsOf, setAvailability, untilStopped, type WantedTasks } from "./nodes.ts";
import { type Prepared, type PrepareOptions, prepare } from "./prepare.ts";
import { readSwarm, readWorkload } from "./read.ts";
import {
  memoryOf,
  type Progress,
  readProgress,
  report,
  requireAll,
  setPhase,
  swarmManager,
  type Takeover,
  tell,
  withAdvice,
} from "./takeover.ts";

const CHOICE = "Run the command again to continue, or add --back to return to the swarm";
const WAY_BACK = "See `swarmd status`. To return to the swarm, add --back";

/** `swarmd up --from-swarm`. Each step can be repeated (docs/design/from-swarm.md). */
export async function switchToSwarmd(takeover: Takeover, options: PrepareOptions): Promise<void> {
  const { context } = takeover;
  const progress = await readProgress(takeover);
  const phase = progress?.phase;
  // A switch that has begun names its missing hosts itself, with the ways out.
  if (phase !== "switching") requireAll(takeover);
  if (phase === "holding" || phase === "returning" || phase === "finishing") {
    throw new CliError(
      `an earlier command is not complete: add ${phase === "finishing" ? "--finish" : "--back"}`,
    );
  }
  if (progress?.phase === "switched") {
    // The last run may have ended because some of them did not start.
    const wanted = takeover.isDryRun
      ? []
      : await countReplicas(progress.manager, replica => replica.isAlive);
    await withAdvice(takeover, WAY_BACK, () => awaitServices(takeover, progress.manager, wanted));
    return context.out(`swarmd runs the services already.\n${nextSteps(options)}`);
  }
  const isResumed = progress !== null && phase === "switching";
  if (isResumed) checkSameChoices(memoryOf(progress), options.choices);
  const prepared = await (isResumed ? resume(takeover, progress) : prepare(takeover, options));
  if (prepared === null) return;
  const { old, manager, choices } = prepared;
  const { seenUntil } = memoryOf(progress);
  const labels = {
    [SERVICES_LABEL]: fingerprint(specsById(old.services)),
    [MEMORY_LABEL]: JSON.stringify({ ...choices, seenUntil }),
  };
  await setPhase(manager, "switching", labels);
  const wanted = await withAdvice(takeover, CHOICE, async () => {
    await stopSwarm(takeover, prepared, seenUntil);
    // A replica that was failing has brought a failed task along.
    const sound = await patiently(takeover, () =>
      countReplicas(manager, replica => replica.isSound),
    );
    await startCluster(takeover, prepared);
    await patiently(takeover, () => setPhase(manager, "switched", labels));
    return sound.filter(({ id }) => old.services.some(({ ID }) => ID === id));
  });
  await withAdvice(takeover, WAY_BACK, () => awaitServices(takeover, manager, wanted));
  context.out(`\nswarmd runs the services now.\n${nextSteps(options)}`);
}

/** All tasks start at once, which can cost small hosts their leader while the services are down. */
function patiently<T>({ context }: Takeover, step: () => Promise<T>): Promise<T> {
  return follow(context, { afterwards: "" }, step);
}

/** Waits until each service works as well as in the swarm. */
async function awaitServices(
  takeover: Takeover,
  manager: ApiClient,
  wanted: readonly WantedTasks[],
): Promise<void> {
  const counts = new Map(wanted.map(({ id, running }) => [id, running]));
  const services = [...counts.keys()];
  const reports = await patiently(takeover, () => serviceReports(manager, { services }));
  const inSwarm = reports.map(({ loopedAtMs: _, ...report }) => {
    const running = counts.get(report.id) ?? 0;
    return { ...report, running, missing: Math.max(0, report.running + report.missing - running) };
  });
  await awaitOutcome(
    withClient(takeover.context, manager),
    { kind: "takeover", services, before: { services: inSwarm } },
    { afterwards: "", timeout: `${TIMEOUT_MS / MS_PER_S}s` },
  );
}

function nextSteps({ contextName }: PrepareOptions): string {
  return (
    `The cluster is the Docker context '${contextName}': swarmd status\n` +
    "Deploy there from now on, also from CI. On a host: DOCKER_HOST=unix:///run/swarmd/swarmd.sock\n" +
    "The swarm waits. Add --back to return to it, or --finish to end it.\n"
  );
}

/** The choices of a switch that has begun cannot change, and must not silently replace these. */
export function checkSameChoices(earlier: Choices, given: Choices): void {
  const flagsOf = ({ socket, without, allowEmpty }: Choices): readonly string[] => [
    ...(socket === null ? [] : [`--socket ${socket}`]),
    ...without.map(name => `--without ${name}`),
    ...allowEmpty.map(name => `--allow-empty ${name}`),
  ];
  const other = flagsOf(given).find(flag => !flagsOf(earlier).includes(flag));
  if (other === undefined) return;
  throw new CliError(
    `an earlier switch is not complete, and did not have ${other}. ` +
      "Leave that out to continue it, or add --back, and then switch again",
  );
}

/** Continues with the choices of the interrupted run, and without a new plan: services may be down. */
async function resume(takeover: Takeover, progress: Progress): Promise<Prepared | null> {
  const { manager, labels } = progress;
  const old = await readSwarm(swarmManager(takeover));
  takeover.context.out("An earlier switch is not complete.\n");
  await withAdvice(takeover, CHOICE, async () =>
    report(takeover, findingsOfNodes(takeover, old, progress)),
  );
  if (fingerprint(specsById(old.services)) !== labels[SERVICES_LABEL]) {
    throw new CliError(
      "the swarm's services have changed since: add --back, and then switch again",
    );
  }
  if (takeover.isDryRun) return null;
  if (!takeover.isSure) await confirm(takeover.context, "Continue it?");
  const choices = memoryOf(progress);
  const copied = new Set((await manager.get<ApiService[]>("/services")).map(({ ID }) => ID));
  const missing = movedServices(old, choices).filter(({ ID }) => !copied.has(ID));
  const copies = await serviceCopies(
    { old, manager, choices },
    missing,
    await findImages(takeover, missing),
  );
  return { old, manager, choices, copies };
}

/**
 * All nodes are paused before the first is drained, or tasks would move to other hosts. The services are
 * copied in between, while the swarm's tasks still show where they run.
 */
async function stopSwarm(takeover: Takeover, prepared: Prepared, seenUntil: string): Promise<void> {
  const swarm = swarmManager(takeover);
  const { old } = prepared;
  tell(takeover, "stop the tasks of the swarm");
  await setAvailability(
    swarm,
    idsOf(old.nodes.filter(({ Spec }) => Spec.Availability === "active")),
    "pause",
  );
  await copyServices(takeover, prepared, seenUntil);
  await setAvailability(swarm, idsOf(old.nodes), "drain");
  await untilStopped(takeover, swarm, old.services, host => host.swarm.NodeID);
}

async function copyServices(
  takeover: Takeover,
  { manager, copies }: Prepared,
  seenUntil: string,
): Promise<void> {
  const { context } = takeover;
  const nodes = await manager.get<ApiNode[]>("/nodes");
  const newIds = new Map(nodes.map(({ ID, Spec }) => [Spec.Labels?.[FORMER_ID_LABEL] ?? ID, ID]));
  const tasks = byService(await swarmManager(takeover).get<ApiTask[]>("/tasks"));
  for (const { service, spec, auth } of copies) {
    const { ID: id, Endpoint } = service;
    const { name } = settingsOf(service);
    const body = {
      Spec: spec,
      Ports: Endpoint?.Ports ?? [],
      Tasks: pastTasks(service, tasks.get(id) ?? [], { newIds, seenUntil }),
    };
    const headers = authHeader(auth);
    const route = "PUT /swarmd/v1/from-swarm/services/{id}";
    const { Warnings } = await manager.own(route, { params: { id }, body, headers });
    for (const warning of Warnings)
      context.warn(warning.includes(name) ? warning : `${name}: ${warning}`);
  }
}

async function startCluster(
  takeover: Takeover,
  { old, manager, choices }: Prepared,
): Promise<void> {
  const { context } = takeover;
  const nodes = (await patiently(takeover, () => manager.get<ApiNode[]>("/nodes"))).filter(
    ({ Spec }) => Spec.Labels?.[AVAILABILITY_LABEL],
  );
  const having = (availability: string): readonly string[] =>
    idsOf(nodes.filter(({ Spec }) => Spec.Labels?.[AVAILABILITY_LABEL] === availability));
  await untilReady(context, manager, idsOf(nodes));
  tell(takeover, "start the tasks of swarmd");
  // A node that was paused gets the tasks that it had.
  await patiently(takeover, () =>
    setAvailability(manager, [...having("active"), ...having("pause")], "active"),
  );
  await untilAssigned(takeover, manager, having("pause"));
  for (const { ID } of nodes)
    await patiently(takeover, () => updateNode(manager, ID, withItsAvailability));
  const move = {
    networks: old.networks,
    to: "swarmd",
    changesSocket: choices.socket === "swarmd",
  } as const;
  const failures = await moveContainers(takeover, move);
  if (failures.length > 0)
    throw new CliError(`the services run on swarmd, but not ${failures.join("\n")}`);
}

function withItsAvailability(spec: ApiNode["Spec"]): ApiNode["Spec"] {
  const { [AVAILABILITY_LABEL]: Availability = spec.Availability, ...Labels } = spec.Labels ?? {};
  return { ...spec, Availability, Labels };
}

function untilAssigned(
  { context }: Takeover,
  manager: ApiClient,
  ids: readonly string[],
): Promise<void> {
  return until(context, async () => {
    const tasks = ids.length === 0 ? [] : await manager.get<ApiTask[]>("/tasks");
    const waiting = tasks.filter(isLive).find(({ NodeID = "", Status }) => {
      return ids.includes(NodeID) && ["new", "pending"].includes(Status.State);
    });
    return waiting === undefined ? "" : `a task must get its node: ${waiting.Status.Err}`;
  });
}

/** Leaves out jobs and scheduled runs, which end by themselves. */
async function countReplicas(
  manager: ApiClient,
  counts: (replica: Replica) => boolean,
): Promise<readonly WantedTasks[]> {
  const { services, tasks } = await readWorkload(manager);
  const ofService = byService(tasks);
  return services
    .filter(service => !settingsOf(service).isJob && settingsOf(service).schedule === null)
    .map(service => {
      const { length } = replicasOf(service, ofService.get(service.ID) ?? []).filter(counts);
      return { id: service.ID, name: service.Spec.Name, running: length };
    });
}
