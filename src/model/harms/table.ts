import type { Harm, HarmKind } from "../answers/harm.ts";
import type { DeployOutcome, OldDirectory } from "../answers/stack-views.ts";
import { DATA_LABEL } from "../service/options/data.ts";
import { LEAVE_LABEL } from "../service/options/left-data.ts";
import { secondWriter } from "../service/second-writer.ts";
import type { ReleaseFiles } from "../state/release-rows.ts";
import { composeCommand } from "../text/compose-commands.ts";
import {
  emptied,
  type FileKind,
  isFileInput,
  lostInputs,
  otherFiles,
  type Reading,
} from "./inputs.ts";
import { databasesInContainers, type Move } from "./left-data.ts";
import { losesAllHosts, lostHosts } from "./lost-hosts.ts";
import { emptiedPaths, type MissingPath } from "./missing-paths.ts";
import type { Specs } from "./specs.ts";

/**
 * The harmful changes that a deployment is refused for, each with its test, its message and its consent.
 * The rows are grouped by the facts that they need, because those decide who can run the test.
 */

interface Row<Facts, Found> extends Pick<Harm, "flag"> {
  /** Returns what it has found. A consent in the file makes it find nothing. */
  test(facts: Facts): readonly Found[];
  message(found: Found, facts: Facts): string;
  consent?(found: Found, facts: Facts): string;
  question?(found: Found, facts: Facts): string;
}

type Finder<Facts> = (facts: Facts) => readonly Harm[];

function row<Facts, Found>(kind: HarmKind, cells: Row<Facts, Found>): Finder<Facts> {
  const { test, message, consent, flag, question } = cells;
  return facts =>
    test(facts).map(found => ({
      kind,
      message: message(found, facts),
      consent: consent?.(found, facts) ?? "",
      ...(flag && { flag }),
      ...(question && { question: question(found, facts) }),
    }));
}

function table<Facts>(...rows: readonly Finder<Facts>[]): Finder<Facts> {
  return facts => rows.flatMap(find => find(facts));
}

/** A list as one finding. */
function together<T>(items: readonly T[]): readonly (readonly T[])[] {
  return items.length > 0 ? [items] : [];
}

export interface ServiceFacts extends Specs {
  /** The moves of `movesOf` that lead from data to none, as the hosts have said. */
  readonly emptyMoves: readonly Move[];
}

/** The leader decides these for every client, also for those that update one service at a time. */
export const harmsOfServices = table<ServiceFacts>(
  row("left-data", {
    test: ({ emptyMoves }) => emptyMoves,
    message: ({ service, from, to }) =>
      `${service} would no longer see its data in ${from.shown}: ` +
      (from.source === to.source
        ? `its database would be in ${to.shown}`
        : `${to.mount.Target} would be ${to.shown}, which has none`),
    consent: ({ service, from }) =>
      `To keep using the data, keep ${from.shown} in the file. To leave it behind, ` +
      `give ${service} the label ${LEAVE_LABEL}=${from.shown}`,
    question: ({ from }) => `Leave the data in ${from.shown} behind?`,
  }),
  row("database-in-container", {
    test: databasesInContainers,
    message: ({ service, directory }) =>
      `${service} would lose its database with each new container, ` +
      `because no volume is mounted at ${directory}`,
    consent: ({ service }) =>
      `Mount a volume there. If that is intended, give ${service} the label ${DATA_LABEL}=disposable`,
  }),
);

/** The kinds that `harmsOfServices` finds. */
export const SERVICE_HARMS: readonly HarmKind[] = ["left-data", "database-in-container"];

export interface ProjectFacts extends Specs {
  readonly stack: string;
  /** Whether the deployment takes the stack from another command. */
  readonly isForeign: boolean;
  /** The deployed services that stay, although the file lacks them. */
  readonly orphans: readonly string[];
  /** Descriptions of other programs' containers that use the project's data. */
  readonly blockers: readonly string[];
  /** Containers of docker compose that start by themselves, and that the user may not change. */
  readonly returning: readonly Record<"name" | "host", string>[];
  /** The data of docker compose that the client has not copied into its volumes. */
  readonly uncopied: readonly OldDirectory[];
  /** The deployed networks that the file now calls `internal`. */
  readonly openNetworks: readonly string[];
}

/** The leader decides these for the deployment of a whole project. */
export const harmsOfProject = table<ProjectFacts>(
  row("volume-in-use", {
    test: ({ blockers }) => blockers.slice(0, 1),
    message: (blocker, { stack }) =>
      `${blocker}. Stop it first, for example with docker compose -p ${stack} stop`,
    consent: () => "To send images and files while it still runs: swarmd compose up --no-start",
  }),
  row("returning-container", {
    test: ({ returning }) => returning,
    message: ({ name, host }) =>
      `container ${name} on ${host} has this project's data, and a reboot would start it again`,
    consent: ({ name, host }) =>
      `Let an admin deploy, or run on ${host}: docker update --restart=no ${name}`,
  }),
  row("uncopied-directory", {
    test: ({ uncopied }) => uncopied,
    message: ({ volume, path, host }) =>
      `volume ${volume} would start empty, but its data is in ${path} on ${host}`,
    consent: () =>
      "To take it over from docker compose, run swarmd compose up with the cluster's version of swarmd",
  }),
  row("second-writer", {
    test: ({ before, after, orphans }) => [secondWriter(after, before, orphans) ?? []].flat(),
    message: clash => `${clash}, which is not in the file`,
    consent: () =>
      "If it is the same service with a new name, add --remove-orphans. To run both, put both in the file",
  }),
  row("foreign-stack", {
    test: ({ isForeign, stack }) => (isForeign ? [stack] : []),
    message: stack => `stack ${stack} was not made by swarmd compose`,
    consent: () => "Check the changes, and add --take-over",
    flag: "takeOver",
    question: stack => `Take over stack ${stack}?`,
  }),
  row("open-network", {
    test: ({ openNetworks }) => openNetworks,
    message: name => `network ${name} would keep its way out, although the file now says internal`,
    consent: (_, { stack }) =>
      `Give it a new name in the file, or remove it first: ${composeCommand(stack, "down")}`,
  }),
  row("lost-sites", {
    test: facts => (losesAllHosts(facts) ? [lostHosts(facts)] : []),
    message: (hosts, { stack }) =>
      `project ${stack} would lose all its host names: ${hosts.join(", ")}. ` +
      "If this is another site, give it its own name with -p or COMPOSE_PROJECT_NAME",
    consent: (_, { stack }) => `To change ${stack} anyway, add --yes`,
    flag: "yes",
    question: (_, { stack }) => `Change ${stack} anyway?`,
  }),
);

export interface FileFacts {
  readonly stack: string;
  readonly reading: Reading;
  /** Of the current release. STORED(0.8): its releases have no record. */
  readonly recorded: ReleaseFiles | undefined;
  /** The names of these files, and the user's command with the flags that choose them. */
  show(files: ReleaseFiles, kinds: readonly FileKind[]): Record<"names" | "command", string>;
}

/** The command decides this as soon as it has read the project, before it builds anything. */
export const harmsOfFiles = table<FileFacts>(
  row("other-files", {
    test: ({ reading, recorded }) =>
      (recorded ? together(otherFiles(reading, recorded)) : []).map(kinds => ({
        kinds,
        was: recorded ?? reading.chosen,
      })),
    message: ({ kinds, was }, { stack, reading, show }) =>
      `${stack} was deployed with ${show(was, kinds).names}, ` +
      `but this command would use ${show(reading.chosen, kinds).names}`,
    consent: ({ kinds, was }, { reading, show }) =>
      `To keep the files:  ${show(was, kinds).command}\n` +
      `To change them:     ${show(reading.chosen, kinds).command}`,
  }),
);

export interface StackFileFacts extends Specs {
  /** The variables that the file uses without a default, and that the caller has not set. */
  readonly unset: readonly string[];
}

/** `stack deploy` decides this, because only the client fills in variables. */
export const harmsOfStackFile = table<StackFileFacts>(
  row("lost-variables", {
    test: facts => together(emptied({ missing: facts.unset, unset: facts.unset }, facts)),
    message: lost => `a deployed variable would lose its value without ${lost.join(", ")}`,
    consent: () => "Export it first. If it should be empty, export it as NAME=",
  }),
);

export interface CheckoutFacts extends Specs {
  readonly reading: Reading;
  readonly plan: DeployOutcome;
  readonly missingPaths: readonly MissingPath[];
  /** These need the project's files or the containers. Each has the lines of its message and consent. */
  readonly withheldEdits: readonly string[];
  readonly unsentData: readonly string[];
  readonly anonymousData: readonly string[];
}

/** The command decides these, because they need its checkout, or concern what it copies by itself. */
export const harmsOfCheckout = table<CheckoutFacts>(
  row("lost-variables", {
    test: facts => together(lostInputs(facts.reading, facts.plan.inputs, facts)),
    message: lost =>
      lost.some(isFileInput)
        ? `the last release had the variables of ${lost.join()}, which this checkout lacks`
        : `the last release had a value for ${lost.join(", ")}, which this checkout lacks`,
    consent: lost =>
      lost.some(isFileInput)
        ? "Copy that file here. To deploy without its variables, create it empty"
        : "Copy .env here, add --env-file, or set the variables. To do without them, " +
          `write into .env: ${lost.map(name => `${name}=`).join(" and ")}`,
  }),
  row("missing-path", {
    test: facts => emptiedPaths(facts.missingPaths, facts),
    message: ({ shown, services }) =>
      `${shown} does not exist here, so ${services.join(", ")} would lose the deployed files`,
    consent: () =>
      "Build or copy it first. If you no longer need it, remove the mount or create it empty",
  }),
  row("withheld-edit", { test: ({ withheldEdits }) => withheldEdits, message: line => line }),
  row("unsent-data", { test: ({ unsentData }) => unsentData, message: line => line }),
  row("anonymous-data", { test: ({ anonymousData }) => anonymousData, message: line => line }),
  // Both the volume and the directory may have writes that the other lacks, so the user decides.
  row("newer-directory", {
    test: ({ plan: { directories, volumes } }) =>
      directories.filter(({ volume }) => volumes[volume] !== "").slice(0, 1),
    message: ({ path, host, volume }) =>
      `docker compose has run on ${path} of ${host} since volume ${volume} got its data.`,
    consent: () =>
      "To copy the directories again, add --take-over. The volumes' present data is set aside.\n" +
      "To continue with the volumes, rename the directories",
    flag: "takeOver",
  }),
);
