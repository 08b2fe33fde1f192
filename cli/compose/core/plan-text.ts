import { fnvHash } from "../../../src/base/hash.ts";
import type { DeployOutcome } from "../../../src/model/answers/stack-views.ts";
import { isAnonymousVolume } from "../../../src/model/service/anonymous-volumes.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { unscoped } from "../../../src/model/state/stack-names.ts";
import { composeCommand } from "../../../src/model/text/compose-commands.ts";
import { reusedVolumeLines } from "./anonymous-volumes.ts";
import type { Notes, ServiceNote } from "./notes.ts";
import type { Project } from "./project.ts";
import type { Shares } from "./shares.ts";
import type { Translation } from "./translate.ts";

/** Begins the line of a service that does not get the image which the user may expect. */
export const KEEPS_IMAGE = "keeps its image";

const FOR_CACHES = ". For a cache, add the label swarmd.data=disposable";

export interface PlanFacts {
  readonly project: Pick<Project, "name" | "files" | "envFiles">;
  readonly translation: Translation;
  /** What is built and sent. */
  readonly sources: readonly string[];
  /** Those of the sources that only say that all is as usual. */
  readonly routine: readonly string[];
  readonly outcome: DeployOutcome;
  /** Null unless the project is a copy of another one. */
  readonly shares?: Shares | null;
  /** Services of the stack that the file no longer has, and that stay. */
  readonly orphans: readonly string[];
  readonly lostHosts: readonly string[];
  /** A standby needs other hosts. */
  readonly isOneHost: boolean;
  /** The volumes of paths that the user seems to have reset on this machine. */
  readonly reset?: readonly string[];
}

/** A line that holds for release after release, and is printed only while its topic is new. */
interface Advice {
  readonly text: string;
  readonly topic: string;
  /** Printed although its topic is known. */
  readonly isUrgent?: boolean;
}

type Line = string | Advice;
type Section = readonly [title: string, lines: readonly Line[]];

function advice(text: string): Advice {
  return { text, topic: text };
}

function fingerprint({ topic }: Advice): string {
  return fnvHash(topic).toString(36);
}

/** What the release records, so that the next plan knows what is new. */
export function adviceOf(facts: PlanFacts): readonly string[] {
  return sectionsOf(facts).flatMap(([, lines]) =>
    lines.flatMap(line => (typeof line === "string" ? [] : fingerprint(line))),
  );
}

/** What `swarmd compose up` prints before it changes anything. `isWhole`: also what is not new. */
export function planText(facts: PlanFacts, isWhole: boolean): string {
  const { project, outcome, sources } = facts;
  const told = isWhole ? undefined : outcome.advice;
  const untold = (lines: readonly Line[]): readonly string[] =>
    lines.flatMap(line => {
      if (typeof line === "string") return `  ${line}`;
      return line.isUrgent || !told?.includes(fingerprint(line)) ? `  ${line.text}` : [];
    });
  const isSame = outcome.objects.length + outcome.changes.length === 0;
  const lines =
    isSame && !isWhole && !outcome.obstacles?.length
      ? untold([...sources.filter(line => line.includes(KEEPS_IMAGE)), ...warningLines(facts)])
      : sectionsOf(facts).flatMap(([title, own]) =>
          untold(own).length === 0 ? [] : [`${title}:`, ...untold(own)],
        );
  return `${[headline(project, outcome), ...lines, ...(isSame ? ["No changes"] : [])].join("\n")}\n`;
}

/** docker compose runs each job again with every `up`. */
export function skippedJobsText({ project, translation, outcome }: PlanFacts): string {
  const { steps, finished = [] } = outcome;
  const jobs = (translation.request.Services ?? [])
    .map(readService)
    .filter(({ name, isJob, schedule }) => (isJob && schedule === null) || finished.includes(name))
    .filter(({ name }) => steps?.every(step => step.name !== name))
    .map(({ name }) => unscoped(project.name, name));
  if (jobs.length === 0) return "";
  return `Unchanged jobs are not run again. To repeat them: swarmd compose restart ${jobs.join(" ")}\n`;
}

function sectionsOf(facts: PlanFacts): readonly Section[] {
  const { project, translation, sources, routine, outcome, shares, lostHosts, isOneHost } = facts;
  const { name } = project;
  const { notes } = translation;
  const missing = notes.paths
    .filter(({ is }) => is === "missing")
    .map(({ shown }) => `${shown} does not exist, so it is an empty directory`);
  // Their lines describe an empty volume.
  const copied = notes.paths.filter(({ volume }) =>
    outcome.directories.some(directory => directory.volume === volume),
  );
  // The seal of a fork takes away what these sections are about.
  const unlessFork = (...sections: readonly Section[]): readonly Section[] =>
    outcome.forkOf === undefined ? sections : [];
  return [
    [
      "Images and files",
      sources
        .filter(line => !copied.some(({ shown }) => line.startsWith(`${shown}: `)))
        // The topic is the path or the services, because the size changes with each release.
        .map(text => ({
          text,
          topic: text.replace(/: .*/, ""),
          isUrgent: !routine.includes(text),
        })),
    ],
    ["Data", [...dataLines(translation, outcome), ...keptPathLines(facts)]],
    ...unlessFork(
      [`Shared with project ${shares?.original}`, shares?.lines.map(advice) ?? []],
      [
        "Cannot fail over",
        [
          ...tieLines(notes, outcome).map(advice),
          ...(isOneHost ? [] : lossLine(name, notes, outcome)),
        ],
      ],
    ),
    ["Stops for each update", stopLines(notes).map(advice)],
    ["Open on every address of the hosts, also public ones", outcome.openPorts.map(advice)],
    [
      "Note",
      [
        ...[...missing, ...notes.differences, ...hiddenImageLines(name, outcome)].map(advice),
        ...warningLines(facts),
      ],
    ],
    ...unlessFork(["No longer served", lostHosts]),
    ["Must stop first", outcome.obstacles ?? []],
    ["To move in from docker compose", moveInLines(name, outcome)],
    ["Containers of docker compose", retiredLines(name, outcome)],
    [
      outcome.takesOver ? "Changes of the stack, which another command has made" : "Changes",
      [...outcome.objects, ...outcome.changes],
    ],
  ];
}

function hiddenImageLines(stack: string, outcome: DeployOutcome): readonly string[] {
  return (outcome.steps ?? []).flatMap(({ name, before, after }) =>
    after === null || readService(before ?? {}).image === readService(after).image
      ? []
      : reusedVolumeLines(unscoped(stack, name), after, outcome),
  );
}

function warningLines({ project, outcome, orphans }: PlanFacts): readonly Line[] {
  return [
    ...outcome.warnings.map(line =>
      outcome.standingWarnings.includes(line) ? advice(line) : line,
    ),
    ...orphanLines(project.name, orphans),
  ];
}

function stopLines({ stopping }: Notes): readonly string[] {
  const hints = stopping
    .filter(({ mayStartFirst }) => mayStartFirst)
    .map(
      ({ service }) =>
        `Clients of ${service} wait meanwhile. If two of its containers can use the volumes at once, ` +
        "as with uploads but not with a database such as SQLite, this avoids the wait: " +
        "deploy: {update_config: {order: start-first}}",
    );
  return [...noteLines(stopping), ...hints];
}

function headline(
  { name, files, envFiles }: PlanFacts["project"],
  { forkOf }: DeployOutcome,
): string {
  const fork = forkOf === undefined ? "" : `, a sealed fork of ${forkOf}`;
  const variables = envFiles.length === 0 ? "" : `, with the variables of ${envFiles.join(", ")}`;
  return `Project ${name}${fork}, from ${files.join(", ")}${variables}`;
}

function moveInLines(
  stack: string,
  { directories, retired = [], obstacles = [] }: DeployOutcome,
): readonly string[] {
  const hosts = [...new Set([...directories, ...retired].map(({ host }) => host))];
  if (hosts.length === 0 || obstacles.length === 0) return [];
  return [
    "1. While the site runs, send the images and copy the data: swarmd compose up --no-start",
    `2. On ${hosts.join(" and ")}, stop the site: docker compose -p ${stack} stop`,
    "3. Copy the last changes, and start: swarmd compose up",
  ];
}

/** Only a new container gets the name and the restart policy of the file back. */
function retiredLines(
  stack: string,
  { retired = [], directories }: DeployOutcome,
): readonly string[] {
  if (retired.length === 0) return [];
  const places = retired.map(
    ({ host, directory }) => `on ${host}${directory && ` in ${directory}`}`,
  );
  const loss =
    "To keep later writes to copied directories, copy them back first: swarmd volume export";
  return [
    ...retired.map(
      ({ name, host, newName }) =>
        `${name} on ${host} stays as ${newName}, without a restart policy`,
    ),
    `The way back: ${composeCommand(stack, "down")}, and then ${[...new Set(places)].join(" and ")}: ` +
      `docker compose -p ${stack} up -d --force-recreate`,
    ...(directories.length > 0 ? [loss] : []),
  ];
}

function orphanLines(stack: string, orphans: readonly string[]): readonly string[] {
  return orphans.map(
    orphan =>
      `${unscoped(stack, orphan)} is not in the file, and stays: --remove-orphans removes it`,
  );
}

function dataLines({ notes, localData }: Translation, outcome: DeployOutcome): readonly Line[] {
  const volumes = Object.entries(outcome.volumes).map(([volume, host]) => {
    const path = notes.paths.find(note => note.volume === volume);
    const named = path === undefined ? volume : `${path.shown} is volume ${volume}`;
    const old = outcome.directories.find(directory => directory.volume === volume);
    if (old !== undefined) return `${named}: gets ${old.path} of ${old.host}`;
    const isUnsent =
      localData.some(data => data.volume === volume) ||
      (path !== undefined && path.is !== "filled" && host !== "");
    const files =
      path !== undefined && path.is !== "kept" && !isUnsent ? ", with the project's files" : "";
    const place = host === "" ? "new" : `on ${host}`;
    const text = `${named}${files}: ${place}${isUnsent ? ", nothing is sent" : ""}`;
    // A volume that is new for the second time has lost its data.
    return { text, topic: named, isUrgent: host === "" };
  });
  return [...volumes, ...outcome.newPaths.map(path => `${path}: new directory on ${outcome.host}`)];
}

function keptPathLines({ project, translation, outcome, reset }: PlanFacts): readonly string[] {
  const { name: stack } = project;
  const paths = translation.notes.paths.filter(({ volume }) => reset?.includes(volume ?? ""));
  const { volumes, directories, steps = [] } = outcome;
  const isNew = (service: string): boolean =>
    steps.some(({ name, before }) => before === null && unscoped(stack, name) === service);
  const lines = paths.flatMap(({ shown, volume, services }) => {
    const host = volumes[volume ?? ""];
    if (
      !host ||
      !services.every(isNew) ||
      directories.some(directory => directory.volume === volume)
    )
      return [];
    return (
      `${shown} keeps its data on ${host}, even if you have deleted it here. To delete that too: ` +
      `${composeCommand(stack, "down")} && swarmd volume rm ${host}/${volume}`
    );
  });
  return [...new Set(lines)];
}

function tieLines({ data, tied, paths }: Notes, { host }: DeployOutcome): readonly string[] {
  const byData = data
    .filter(
      ({ service, volumes }) => volumes.length > 0 && !tied.some(note => note.service === service),
    )
    .map(({ service, volumes }) => {
      const filled = paths.filter(
        ({ is, volume }) => is === "filled" && volumes.includes(volume ?? ""),
      );
      const shown = filled.map(note => note.shown).join(", ");
      const why = volumes.every(name => filled.some(note => note.volume === name))
        ? `${shown} can be written to. If no service writes there, add :ro to each mount`
        : `data in ${volumes.join(", ")}${volumes.every(isAnonymousVolume) ? FOR_CACHES : ""}`;
      return { service, why };
    });
  const byHost = tied.map(({ service, why }) => ({
    service,
    why: `${why}, so it stays on ${host}`,
  }));
  return noteLines([...byHost, ...byData]);
}

/** The hosts that the project needs. New volumes go to the others if they can, so they may add none. */
function lossLine(stack: string, { data, tied }: Notes, outcome: DeployOutcome): readonly Advice[] {
  const free = data.filter(
    ({ service, volumes }) => volumes.length > 0 && !tied.some(note => note.service === service),
  );
  const homes = free.flatMap(({ volumes }) =>
    volumes.flatMap(
      name =>
        outcome.directories.find(directory => directory.volume === name)?.host ??
        outcome.volumes[name] ??
        [],
    ),
  );
  const known = [...new Set([...homes, outcome.host])].filter(Boolean).sort();
  const hosts = [...known, ...(homes.includes("") ? ["the host of its new volumes"] : [])];
  if (hosts.length === 0) return [];
  const names = free.map(entry => entry.service).join(", ");
  const cure = `. To fail over, add the label swarmd.data=standby to ${names}`;
  const text = `${stack} cannot lose ${hosts.join(" or ")}${free.length > 0 ? cure : ""}`;
  // The topic omits the hosts, so the advice is not repeated when new volumes get one.
  return [{ text, topic: cure }];
}

function noteLines(notes: readonly ServiceNote[]): readonly string[] {
  return [...Map.groupBy(notes, ({ why }) => why)].map(
    ([why, same]) => `${same.map(({ service }) => service).join(", ")}: ${why}`,
  );
}
