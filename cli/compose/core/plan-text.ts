import { groupBy } from "../../../src/base/group-by.ts";
import type { DeployOutcome } from "../../../src/model/answers/stack-views.ts";
import { addressesAt } from "../../../src/model/service/options/publish-address.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { unscoped } from "../../../src/model/state/stack-names.ts";
import { isAnonymousVolume } from "./names.ts";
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
  readonly outcome: DeployOutcome;
  /** Null unless the project is a copy of another one. */
  readonly shares?: Shares | null;
  /** Services of the stack that the file no longer has, and that stay. */
  readonly orphans: readonly string[];
  readonly lostHosts?: readonly string[];
}

/** What `swarmd compose up` prints before it changes anything. */
export function projectPlanText({
  project,
  translation,
  sources,
  outcome,
  orphans,
  shares,
  lostHosts = [],
}: PlanFacts): string {
  const { name } = project;
  const { notes } = translation;
  const missing = notes.paths.filter(({ is }) => is === "missing");
  // Their lines describe an empty volume.
  const copied = notes.paths.filter(({ volume }) =>
    outcome.directories?.some(one => one.volume === volume),
  );
  const sections: readonly (readonly [string, readonly string[]])[] = [
    [
      "Images and files",
      sources.filter(line => !copied.some(({ shown }) => line.startsWith(`${shown}: `))),
    ],
    ["Data", dataLines(translation, outcome)],
    [`Shared with project ${shares?.original}`, shares?.lines ?? []],
    ["Cannot fail over", [...tieLines(notes, outcome), ...lossLine(name, notes, outcome)]],
    ["Stops for each update", noteLines(notes.stopping)],
    ["Open on every address of the hosts, also public ones", portLines(name, translation)],
    [
      "Note",
      [
        ...missing.map(({ shown }) => `${shown} does not exist, so it is an empty directory`),
        ...seedLines(notes),
        ...notes.differences,
        ...outcome.warnings,
        ...orphanLines(name, orphans),
      ],
    ],
    ["No longer served", lostHosts],
    ["Must stop first, for example with docker compose down", outcome.obstacles ?? []],
    ["To move in from docker compose", moveInLines(name, outcome)],
    [
      outcome.takesOver ? "Changes of the stack, which another command has made" : "Changes",
      [...outcome.objects, ...outcome.changes],
    ],
  ];
  const lines = sections.flatMap(([title, own]) =>
    own.length === 0 ? [] : [`${title}:`, ...own.map(line => `  ${line}`)],
  );
  const isSame = outcome.objects.length + outcome.changes.length === 0;
  return `${[headline(project), ...lines, ...(isSame ? ["No changes"] : [])].join("\n")}\n`;
}

/** In place of a plan without changes: only what needs the user's attention. */
export function unchangedText({
  project,
  translation,
  sources,
  outcome,
  orphans,
}: PlanFacts): string {
  const lines = [
    ...sources.filter(line => line.includes(KEEPS_IMAGE)),
    ...seedLines(translation.notes),
    ...outcome.warnings,
    ...orphanLines(project.name, orphans),
  ];
  return `${[headline(project), ...lines.map(line => `  ${line}`), "No changes"].join("\n")}\n`;
}

function headline({ name, files, envFiles }: PlanFacts["project"]): string {
  const variables = envFiles.length === 0 ? "" : `, with the variables of ${envFiles.join(", ")}`;
  return `Project ${name}, from ${files.join(", ")}${variables}`;
}

function moveInLines(
  stack: string,
  { directories = [], obstacles = [] }: DeployOutcome,
): readonly string[] {
  const hosts = [...new Set(directories.map(({ host }) => host))];
  if (hosts.length === 0 || obstacles.length === 0) return [];
  return [
    "1. While the site runs, send the images and copy the data: swarmd compose up --no-start",
    `2. On ${hosts.join(" and ")}, stop the site: docker compose -p ${stack} stop`,
    "3. Copy the last changes, and start: swarmd compose up",
  ];
}

function seedLines({ paths }: Notes): readonly string[] {
  return paths
    .filter(({ is }) => is === "seeded")
    .map(
      ({ shown }) =>
        `${shown} is data, because git ignores it, so no deployment updates it. For build output, add :ro`,
    );
}

function orphanLines(stack: string, orphans: readonly string[]): readonly string[] {
  return orphans.map(
    one => `${unscoped(stack, one)} is not in the file, and stays: --remove-orphans removes it`,
  );
}

function dataLines({ notes, localData }: Translation, outcome: DeployOutcome): readonly string[] {
  const volumes = Object.entries(outcome.volumes).map(([volume, host]) => {
    const path = notes.paths.find(one => one.volume === volume);
    const named = path === undefined ? volume : `${path.shown} is volume ${volume}`;
    const old = outcome.directories?.find(one => one.volume === volume);
    if (old !== undefined) return `${named}: gets ${old.path} of ${old.host}`;
    const isUnsent =
      localData.some(one => one.volume === volume) ||
      (path !== undefined && path.is !== "filled" && host !== "");
    const files =
      path !== undefined && path.is !== "kept" && !isUnsent ? ", with the project's files" : "";
    return `${named}${files}: ${host === "" ? "new" : `on ${host}`}${isUnsent ? ", nothing is sent" : ""}`;
  });
  return [...volumes, ...outcome.newPaths.map(path => `${path}: new directory on ${outcome.host}`)];
}

function tieLines({ data, tied, paths }: Notes, { host }: DeployOutcome): readonly string[] {
  const byData = data
    .filter(
      ({ service, volumes }) => volumes.length > 0 && !tied.some(one => one.service === service),
    )
    .map(({ service, volumes }) => {
      const filled = paths.filter(
        ({ is, volume }) => is === "filled" && volumes.includes(volume ?? ""),
      );
      const shown = filled.map(one => one.shown).join(", ");
      const why =
        filled.length === volumes.length
          ? `may write to ${shown}. If it only reads, add :ro`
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
function lossLine(stack: string, { data, tied }: Notes, outcome: DeployOutcome): readonly string[] {
  const free = data.filter(
    ({ service, volumes }) => volumes.length > 0 && !tied.some(one => one.service === service),
  );
  const homes = free.flatMap(({ volumes }) =>
    volumes.flatMap(
      name =>
        outcome.directories?.find(one => one.volume === name)?.host ?? outcome.volumes[name] ?? [],
    ),
  );
  const known = [...new Set([...homes, outcome.host])].filter(Boolean).sort();
  const hosts = [...known, ...(homes.includes("") ? ["the host of its new volumes"] : [])];
  if (hosts.length === 0) return [];
  const names = free.map(one => one.service).join(", ");
  const cure = `. To fail over, add the label swarmd.data=standby to ${names}`;
  return [`${stack} cannot lose ${hosts.join(" or ")}${free.length > 0 ? cure : ""}`];
}

function noteLines(notes: readonly ServiceNote[]): readonly string[] {
  return [...groupBy(notes, ({ why }) => why)].map(
    ([why, same]) => `${same.map(({ service }) => service).join(", ")}: ${why}`,
  );
}

function portLines(stack: string, { request }: Translation): readonly string[] {
  return (request.Services ?? []).flatMap(spec => {
    const { name, ports, publishAddresses } = readService(spec);
    const open = ports
      .filter(({ PublishedPort }) => addressesAt(publishAddresses, PublishedPort).length === 0)
      .map(({ PublishedPort, TargetPort, Protocol }) => {
        const port = PublishedPort || `a free port for ${TargetPort}`;
        return Protocol === "tcp" ? `${port}` : `${port}/${Protocol}`;
      });
    return open.length === 0 ? [] : `${unscoped(stack, name)}: ${open.join(", ")}`;
  });
}
