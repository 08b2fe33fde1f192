import type { Readable } from "node:stream";
import type { NamedSpec } from "../../src/model/api/service-spec.ts";
import { type ApiClient, ApiError, orNull } from "../client.ts";
import { frames } from "../container/frames.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { shortId } from "../format/human.ts";
import { visibleCell } from "../format/visible.ts";
import { sinceSeconds } from "../since.ts";
import { newestTask, taskName } from "../tasks.ts";
import type { ApiNode, ApiService, ApiTask } from "../types.ts";
import { byteString, LogOutput } from "./log-output.ts";
import { usage } from "./parse.ts";

export interface LogFlags {
  readonly details?: boolean;
  readonly follow?: boolean;
  readonly resolve: boolean;
  readonly taskIds: boolean;
  readonly trunc: boolean;
  readonly raw?: boolean;
  readonly since?: string;
  readonly until?: string;
  readonly tail: string;
  readonly timestamps?: boolean;
  /** The ids of tasks whose lines are left out. */
  readonly withoutTasks?: ReadonlySet<string>;
  /** Tasks whose names need not be looked up, by id. */
  readonly knownTasks?: ReadonlyMap<string, { readonly name: string; readonly host: string }>;
  /** What tasks have written to standard error goes to standard output too. */
  readonly isOneStream?: boolean;
}

const PREFIX = "com.docker.swarm.";

export function tailQuery(tail: string): string {
  if (tail === "all" || /^\d{1,9}$/.test(tail)) return tail;
  throw usage("tail", tail, 'must be a non-negative integer or "all"');
}

/**
 * The labels of lines, with names of tasks such as `web.1.abc123@w1`. It pads the names, so that the lines
 * begin in one column.
 */
class Labels {
  readonly #client: ApiClient;
  readonly #flags: LogFlags;
  /** By task id. */
  readonly #names = new Map<string, string>();
  /** By the details of a line. */
  readonly #labels = new Map<string, string | null>();
  #width = 0;

  constructor(client: ApiClient, flags: LogFlags) {
    this.#client = client;
    this.#flags = flags;
  }

  /** What `find` has returned for these details, unless the width has changed since. */
  known(details: string): string | null | undefined {
    return this.#labels.get(details);
  }

  /** The label of lines with these details, as a byte string. Null if such lines are left out. */
  async find(details: string): Promise<string | null> {
    const text = await this.#textOf(parseDetails(details));
    const label = text && Buffer.from(text).toString("latin1");
    this.#labels.set(details, label);
    return label;
  }

  async #textOf(details: ReadonlyMap<string, string>): Promise<string | null> {
    const flags = this.#flags;
    const taskId = details.get(`${PREFIX}task.id`) ?? "";
    if (flags.withoutTasks?.has(taskId) === true) return null;
    if (flags.raw === true) return "";
    const nodeId = details.get(`${PREFIX}node.id`) ?? "";
    const name = this.#names.get(taskId) ?? (await this.#resolve(taskId, nodeId));
    this.#names.set(taskId, name);
    if (name.length > this.#width) {
      this.#width = name.length;
      this.#labels.clear();
    }
    const own = [...details].filter(([key]) => flags.details === true && !key.startsWith(PREFIX));
    const extra = own.map(([key, value]) => `${key}=${value}`).join(",");
    return `${visibleCell(name.padEnd(this.#width))}    | ${extra && `${extra} `}`;
  }

  async #resolve(taskId: string, nodeId: string): Promise<string> {
    const id = this.#flags.trunc ? shortId(taskId) : taskId;
    if (!this.#flags.resolve) return `${id}@${nodeId}`;
    const known = this.#flags.knownTasks?.get(taskId);
    if (known !== undefined) return `${known.name}@${known.host}`;
    try {
      const task = await this.#client.get<ApiTask>(`/tasks/${taskId}`);
      const service = await this.#client.get<ApiService>(`/services/${task.ServiceID}`);
      const node = await this.#client.get<ApiNode>(`/nodes/${nodeId}`);
      const name = taskName(service.Spec.Name, task);
      return `${name}${this.#flags.taskIds ? `.${id}` : ""}@${node.Description?.Hostname ?? nodeId}`;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return `${id}@${nodeId}`;
    }
  }
}

/** Reads `key=value,key=value`. */
function parseDetails(text: string): ReadonlyMap<string, string> {
  const details = new Map<string, string>();
  for (const word of text.split(",")) {
    const [key = "", value = ""] = word.split("=");
    details.set(decodeURIComponent(key), decodeURIComponent(value));
  }
  return details;
}

export interface Source {
  /** The path of the service or task in the API. */
  readonly path: string;
  /** Whether the log is the output of a terminal, which has no frames. Older APIs do not say it. */
  readonly isTerminal: boolean;
  /** Its name, if it is a service. */
  readonly service?: string | undefined;
}

/** Finds a service or a task by id or name. Tasks have names such as `web.2`. */
export async function findSource(client: ApiClient, ref: string): Promise<Source | null> {
  const service = await orNull(client.get<ApiService>(`/services/${encodeURIComponent(ref)}`));
  if (service !== null) return sourceOf(service.Spec, ref);
  const task =
    (await orNull(client.get<ApiTask>(`/tasks/${encodeURIComponent(ref)}`))) ??
    (await newestTask(client, ref));
  return task && { path: `/tasks/${task.ID}`, isTerminal: hasTerminal(task.Spec) };
}

export function sourceOf({ Name, TaskTemplate }: NamedSpec, ref = Name): Source {
  const path = `/services/${encodeURIComponent(ref)}`;
  return { path, isTerminal: hasTerminal(TaskTemplate), service: Name };
}

export function noSource(ref: string): CliError {
  return new CliError(`no such task or service: ${ref}. To list tasks: swarmd ps`);
}

function hasTerminal(task: ApiTask["Spec"] | undefined): boolean {
  return task?.ContainerSpec?.TTY === true;
}

/** `service logs`. */
export async function printLogs(context: CliContext, ref: string, flags: LogFlags): Promise<void> {
  const source = await findSource(context.client(), ref);
  if (source === null) throw noSource(ref);
  await printSource(context, source, flags);
}

/** Requests the log at once, and prints it after `turn`. */
export async function printSource(
  context: CliContext,
  source: Source,
  flags: LogFlags,
  turn?: Promise<void>,
): Promise<void> {
  const client = context.client();
  const { path, isTerminal } = source;
  // Only the details of a line name its task.
  const raw = (flags.raw === true && flags.withoutTasks === undefined) || isTerminal;
  const query = {
    stdout: 1,
    stderr: 1,
    details: raw && flags.details !== true ? undefined : 1,
    "swarmd-brief": raw ? undefined : 1,
    follow: flags.follow === true ? 1 : undefined,
    timestamps: flags.timestamps === true ? 1 : undefined,
    tail: tailQuery(flags.tail),
    since: sinceSeconds(context, flags.since),
    "swarmd-until": sinceSeconds(context, flags.until, "until"),
  };
  const response = await client.open("GET", `${path}/logs`, {
    query,
    signal: context.signal,
    ownConnection: flags.follow === true || turn !== undefined,
  });
  await turn;
  const output = new LogOutput(context, flags);
  try {
    if (isTerminal) await printTerminal(response, output);
    else await printFrames(response, output, raw ? null : new Labels(client, flags), flags);
  } catch (error) {
    if (!context.signal.aborted) throw error;
  }
}

/**
 * Prints the output of services with a terminal as it is. Names of tasks would end up inside lines,
 * because such a stream does not mark where a line of a task begins.
 */
async function printTerminal(response: Readable, output: LogOutput): Promise<void> {
  for await (const chunk of response) {
    output.add(byteString(chunk as Buffer), false);
    await output.flush();
  }
}

/**
 * A line arrives as `[TIME ]DETAILS TEXT`. With `labels`, a label replaces its details. Empty details are
 * those of the line before.
 */
async function printFrames(
  response: Readable,
  output: LogOutput,
  labels: Labels | null,
  flags: LogFlags,
): Promise<void> {
  let label: string | null = "";
  for await (const batch of frames(response)) {
    for (const { stderr, data } of batch) {
      const line = byteString(data);
      if (labels === null) {
        output.add(line, stderr);
        continue;
      }
      const start = flags.timestamps === true ? line.indexOf(" ") + 1 : 0;
      const space = line.indexOf(" ", start);
      const end = space < 0 ? line.length : space;
      if (end > start) {
        const details = line.slice(start, end);
        const known = labels.known(details);
        label = known === undefined ? await labels.find(details) : known;
      }
      if (label !== null) output.add(line.slice(0, start) + label + line.slice(end + 1), stderr);
    }
    await output.flush();
  }
}
