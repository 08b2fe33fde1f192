import type { Argument, Command, Option } from "commander";
import { STACK_LABEL } from "../src/model/state/stack-names.ts";
import { isNamed } from "./argv.ts";
import { type ApiClient, filtersQuery } from "./client.ts";
import type { ProjectFlags } from "./compose/open.ts";
import type { CliContext } from "./context.ts";
import { taskName } from "./tasks.ts";
import type { ApiNode, ApiService, ApiTask } from "./types.ts";

/** Values of flags that accept only these. */
const VALUES: Readonly<Record<string, readonly string[]>> = {
  "--availability": ["active", "pause", "drain"],
  "--role": ["worker", "manager"],
  "--mode": ["replicated", "global", "replicated-job", "global-job"],
  "--endpoint-mode": ["vip", "dnsrr"],
  "--restart-condition": ["none", "on-failure", "any"],
  "--update-order": ["start-first", "stop-first"],
  "--rollback-order": ["start-first", "stop-first"],
  "--update-failure-action": ["pause", "continue", "rollback"],
  "--rollback-failure-action": ["pause", "continue"],
  "--resolve-image": ["always", "changed", "never"],
  "--format": ["table", "json"],
};

/** A shell waits for the answer, so a daemon that does not answer soon is not waited for. */
const TIMEOUT_MS = 2_000;

function inTime(): { readonly signal: AbortSignal } {
  return { signal: AbortSignal.timeout(TIMEOUT_MS) };
}

function read<T>(client: ApiClient, path: string, filter: readonly string[] = []): Promise<T> {
  const query = { filters: filtersQuery(filter) };
  return client.call<T>("GET", path, { query, ...inTime() });
}

type Names = (client: ApiClient) => Promise<readonly string[]>;

interface Named {
  readonly Name?: string;
  readonly Spec?: { readonly Name?: string };
}

const namesAt =
  (path: string): Names =>
  async client => {
    const objects = await read<readonly Named[]>(client, path);
    return objects.map(({ Name, Spec }) => Spec?.Name ?? Name ?? "");
  };

const services = namesAt("/services");

async function nodes(client: ApiClient): Promise<readonly string[]> {
  const all = await read<readonly ApiNode[]>(client, "/nodes");
  return all.map(({ ID, Description }) => Description?.Hostname ?? ID);
}

async function stacks(client: ApiClient): Promise<readonly string[]> {
  const all = await read<readonly ApiService[]>(client, "/services", [`label=${STACK_LABEL}`]);
  return all.flatMap(({ Spec }) => Spec.Labels?.[STACK_LABEL] ?? []);
}

async function tasks(client: ApiClient): Promise<readonly string[]> {
  const own = await read<readonly ApiTask[]>(client, "/tasks", ["desired-state=running"]);
  const all = await read<readonly ApiService[]>(client, "/services");
  const names = new Map(all.map(({ ID, Spec }) => [ID, Spec.Name]));
  return own.map(task => taskName(names.get(task.ServiceID) ?? task.ServiceID, task));
}

/** Names by the word that the help has for an argument, or for the value of a flag. */
const NAMES: Readonly<Record<string, Names>> = {
  service: services,
  "service|task": services,
  "service=replicas": async client => (await services(client)).map(name => `${name}=`),
  task: tasks,
  replica: tasks,
  job: async client => (await client.own("GET /swarmd/v1/cron", inTime())).map(({ name }) => name),
  node: nodes,
  stack: stacks,
  project: stacks,
  person: async client => {
    return (await client.own("GET /swarmd/v1/access", inTime())).map(({ name }) => name);
  },
  network: namesAt("/networks"),
  secret: namesAt("/secrets"),
  config: namesAt("/configs"),
};

/** The compose file's names come only for volumes that exist. */
async function volumes(context: CliContext, withNode: boolean): Promise<readonly string[]> {
  const { fileNamesOfVolumes } = await import("./compose/completion.ts");
  const input = { query: { all: true, quick: true }, ...inTime() };
  const all = await context.client().own("GET /swarmd/v1/volumes", input);
  const ofFile = await fileNamesOfVolumes(context);
  return all.flatMap(({ name, hostname }) =>
    [name, ...ofFile.filter(([, full]) => full === name).map(([own]) => own)].map(word =>
      withNode ? `${hostname}/${word}` : word,
    ),
  );
}

/** Null if the word stands for no names. */
async function namesFor(
  context: CliContext,
  { command, project }: Position,
  word: string,
): Promise<readonly string[] | null> {
  if (word === "volume" || word === "node/volume") return volumes(context, word !== "volume");
  if (command.parent?.name() !== "compose" || !word.startsWith("service"))
    return NAMES[word]?.(context.client()) ?? null;
  const { serviceNames } = await import("./compose/completion.ts");
  const names = await serviceNames(context, project, command.name(), inTime().signal);
  return word === "service" ? names : names.map(name => `${name}=`);
}

interface Position {
  readonly expected: Argument | Option | null;
  readonly command: Command;
  /** What the words say about a compose project. */
  readonly project: ProjectFlags;
}

function projectOf(values: readonly (readonly [flag: string, value: string])[]): ProjectFlags {
  const all = (flag: string): readonly string[] =>
    values.filter(([word]) => word === flag).map(([, value]) => value);
  const [name, directory] = [all("--project-name").at(-1), all("--project-directory").at(-1)];
  return {
    file: all("--file"),
    envFile: all("--env-file"),
    profile: all("--profile"),
    ...(name !== undefined && { projectName: name }),
    ...(directory !== undefined && { projectDirectory: directory }),
  };
}

/** Finds out what the last of these words is: an argument, the value of a flag, or neither. */
function positionAt(program: Command, words: readonly string[]): Position {
  let command = program;
  let place = 0;
  let flag: Option | undefined;
  const values: [flag: string, value: string][] = [];
  for (const word of words.slice(0, -1)) {
    if (flag !== undefined) {
      if (command.name() === "compose") values.push([flag.long ?? "", word]);
      flag = undefined;
    } else if (word.startsWith("-")) {
      flag = command.options.find(({ long, short, required }) => {
        return required && (long === word || short === word);
      });
    } else {
      const next = command.commands.find(child => isNamed(child, word));
      if (next === undefined) place += 1;
      else command = next;
    }
  }
  const { registeredArguments: all } = command;
  const last = all.at(-1);
  const expected = flag ?? all[place] ?? (last?.variadic === true ? last : null);
  return { expected, command, project: projectOf(values) };
}

/**
 * Returns the names and values that may stand at the last of these words; null if a file or any
 * text may.
 */
export async function candidates(
  program: Command,
  context: CliContext,
  words: readonly string[],
): Promise<readonly string[] | null> {
  const position = positionAt(program, words);
  const { expected } = position;
  if (expected === null) return [];
  if (expected.argChoices !== undefined) return expected.argChoices;
  const isFlag = "long" in expected;
  const values = isFlag ? VALUES[expected.long ?? ""] : undefined;
  if (values !== undefined) return values;
  const word = isFlag ? (/<(.+)>/.exec(expected.flags)?.[1] ?? "") : expected.name();
  const names = await namesFor(context, position, word);
  return names && [...new Set(names)].sort();
}
