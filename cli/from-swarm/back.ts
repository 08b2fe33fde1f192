import {
  AVAILABILITY_LABEL,
  FORMER_ID_LABEL,
  MEMORY_LABEL,
} from "../../src/model/state/old-swarm.ts";
import { type ApiClient, orNull } from "../client.ts";
import { confirm } from "../confirm.ts";
import { CliError } from "../errors.ts";
import { nameOf } from "../hosts/membership.ts";
import { updateNode } from "../node/update.ts";
import type { ApiNode } from "../types.ts";
import { moveContainers } from "./containers.ts";
import { blocker, type Finding, findingsOfStandalone, note } from "./core/findings.ts";
import { holdFor, namesakeIn, type Present, placesOf } from "./core/holds.ts";
import { createdAt } from "./core/slots.ts";
import { findingsOfReturn } from "./core/way-back.ts";
import { removalAdvice } from "./core/words.ts";
import {
  holdService,
  readHeld,
  releaseHeld,
  returnDataLabels,
  startHeld,
} from "./held-services.ts";
import { idsOf, setAvailability, untilStopped } from "./nodes.ts";
import type { Prepared } from "./prepare.ts";
import { readEngine, readSwarm, readWorkload } from "./read.ts";
import {
  memoryOf,
  readProgress,
  report,
  setPhase,
  swarmManager,
  type Takeover,
  tell,
  withAdvice,
} from "./takeover.ts";

const WEB_PORTS = [80, 443];
const NO_BACKUPS = note(
  "the volumes of the swarm's services are not backed up while the swarm runs them",
  "Their backups continue after the next switch",
);

type Return = Omit<Prepared, "copies">;

/** `swarmd up --from-swarm --back`. It works without a host that is down, whose tasks then wait for it. */
export async function returnToSwarm(
  takeover: Takeover,
  allowEmpty: readonly string[],
): Promise<void> {
  const { context, hosts } = takeover;
  const progress = await readProgress(takeover);
  if (progress === null || progress.phase === null || progress.phase === "finishing") {
    throw new CliError("no swarm waits on these hosts: there was no switch, or it was finished");
  }
  const { manager, phase } = progress;
  if (phase === "prepared") return context.out("The swarm runs the services already.\n");
  const old = await readSwarm(swarmManager(takeover));
  const back = { manager, old, choices: { ...memoryOf(progress), allowEmpty } };
  const absent = old.nodes.filter(({ ID }) => !hosts.some(({ swarm }) => swarm.NodeID === ID));
  context.out("swarmd's containers stop, and the swarm starts its own on the same hosts.\n");
  report(takeover, [
    ...(phase === "returning" ? [] : await findingsOf(takeover, back)),
    ...absent.map(ofAbsent),
  ]);
  if (takeover.isDryRun) return;
  if (!takeover.isSure) await confirm(context, "\nReturn to the swarm?");
  // The swarm has run nothing since the switch.
  const seen = phase === "switched" && { seenUntil: old.tasks.map(createdAt).sort().at(-1) ?? "" };
  const kept = { [MEMORY_LABEL]: JSON.stringify({ ...memoryOf(progress), ...seen }) };
  await withAdvice(takeover, "Run the command again to continue", async () => {
    if (phase !== "returning") {
      await setPhase(manager, "holding", kept);
      await holdServices(takeover, back);
      await setPhase(manager, "returning", kept);
    }
    await stopCluster(takeover, back);
    const missing = [
      ...(await startSwarm(takeover, back)),
      ...absent.map(node => `node ${nameOf(node)} is still drained`),
    ];
    if (missing.length > 0) throw new CliError(incomplete(missing, allowEmpty));
    await setPhase(manager, "prepared", kept);
  });
  context.out(
    "\nThe swarm runs the services again. To switch again, run this command without --back.\n",
  );
}

function incomplete(missing: readonly string[], allowEmpty: readonly string[]): string {
  const advice =
    allowEmpty.length === 0
      ? "With --allow-empty SERVICE, replicas whose host is missing start on another one"
      : `Replicas of ${allowEmpty.join(", ")} whose host is missing have started on another one`;
  return (
    `the swarm runs again, but:\n${missing.map(line => `- ${line}\n`).join("")}` +
    `See \`docker service ps\`. ${advice}, without their data.`
  );
}

function ofAbsent(node: ApiNode): Finding {
  return note(
    `node ${nameOf(node)} is not listed or does not answer. It stays drained, and tasks with data there wait`,
    `Run this command again when it is back. ${removalAdvice(node)}`,
  );
}

async function readPresent(manager: ApiClient): Promise<Present> {
  const volumes = await manager.own("GET /swarmd/v1/volumes", {
    query: { all: true, quick: true },
  });
  return { ...(await readWorkload(manager)), volumes };
}

async function findingsOf(
  { hosts }: Takeover,
  { manager, old, choices }: Return,
): Promise<readonly Finding[]> {
  const engines = await Promise.all(hosts.map(host => readEngine(host, "swarmd", old.networks)));
  const ports: readonly unknown[] = (await manager.own("GET /swarmd/v1/edge")).isOn
    ? WEB_PORTS
    : [];
  const { address } = await manager.own("GET /swarmd/v1/bucket");
  return [
    ...(address === "" ? [] : [NO_BACKUPS]),
    ...findingsOfReturn(old, await readPresent(manager), choices),
    ...engines.flatMap(engine => findingsOfStandalone(engine, "swarmd", old.networks)),
    ...old.services
      .filter(({ Endpoint }) =>
        Endpoint?.Ports?.some(({ PublishedPort }) => ports.includes(PublishedPort)),
      )
      .map(({ Spec }) =>
        blocker(`swarmd's proxy has a port that ${Spec.Name} needs`, "Run: swarmd edge off"),
      ),
  ];
}

/** Writes into the swarm's services where their replicas are, while swarmd still knows it. */
async function holdServices(takeover: Takeover, { manager, choices }: Return): Promise<void> {
  for (const { ID } of await manager.get<ApiNode[]>("/nodes"))
    await updateNode(manager, ID, paused);
  const old = await readWorkload(swarmManager(takeover));
  const present = await readPresent(manager);
  await returnDataLabels(takeover, old, present);
  for (const place of placesOf(old, present, choices.allowEmpty)) {
    await holdService(takeover, place.service.ID, holdFor(place, old));
  }
}

function paused(spec: ApiNode["Spec"]): ApiNode["Spec"] {
  const Labels = { [AVAILABILITY_LABEL]: spec.Availability, ...spec.Labels };
  return { ...spec, Labels, Availability: spec.Availability === "drain" ? "drain" : "pause" };
}

/** The copies are removed, because a service keeps its ports while it has no task. */
async function stopCluster(takeover: Takeover, { manager, old }: Return): Promise<void> {
  const present = await readWorkload(manager);
  tell(takeover, "stop the tasks of swarmd");
  await setAvailability(manager, idsOf(present.nodes), "drain");
  for (const { ID } of present.services.filter(service => namesakeIn(old, service))) {
    await orNull(manager.call("DELETE", `/services/${ID}`));
  }
  await untilStopped(
    takeover,
    manager,
    [...present.services, ...old.services],
    host => host.facts.swarmd.nodeId,
  );
}

/** The nodes get the availability that they had in swarmd. Returns what does not run. */
async function startSwarm(
  takeover: Takeover,
  { manager, old, choices }: Return,
): Promise<readonly string[]> {
  const swarm = swarmManager(takeover);
  const labels = (await manager.get<ApiNode[]>("/nodes")).map(({ Spec }) => Spec.Labels ?? {});
  const having = (availability: string): readonly string[] =>
    takeover.hosts
      .map(host => host.swarm.NodeID)
      .filter(id =>
        labels.some(
          label => label[FORMER_ID_LABEL] === id && label[AVAILABILITY_LABEL] === availability,
        ),
      );
  const active = [...having("active"), ...having("pause")];
  const held = await readHeld(takeover, choices.allowEmpty);
  tell(takeover, "start the tasks of the swarm");
  await setAvailability(swarm, active, "active");
  const move = {
    networks: old.networks,
    to: "swarm",
    changesSocket: choices.socket === "swarmd",
  } as const;
  const failures = [
    ...(await startHeld(takeover, held, active)),
    ...(await moveContainers(takeover, move)),
    ...(await releaseHeld(takeover, held, active)),
  ];
  await setAvailability(swarm, having("pause"), "pause");
  return failures;
}
