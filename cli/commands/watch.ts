import type { Command } from "commander";
import { collect } from "../argv.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE } from "../errors.ts";
import { compileTemplate } from "../format/template.ts";
import { sinceSeconds } from "../since.ts";
import { followBackups } from "../watch/backups.ts";
import {
  type ClusterEvent,
  eventOf,
  formatEvent,
  matchesEvent,
  shortEvent,
} from "../watch/events.ts";
import { followCluster } from "../watch/follow.ts";
import { pastEvents } from "../watch/past.ts";
import { runTop, type TopFlags } from "../watch/top.ts";

interface EventFlags {
  readonly filter: readonly string[];
  readonly format?: string;
  readonly json?: boolean;
  readonly since?: string;
}

const TYPES = ["node", "service", "task", "network", "secret", "config", "backup"];
const FILTERS = ["type", "event", ...TYPES, "name"];

function parseFilters(words: readonly string[]): ReadonlyMap<string, readonly string[]> {
  const filters = new Map<string, string[]>();
  for (const word of words) {
    const [, key = "", value = ""] = /^([a-z]+)=(.+)$/.exec(word) ?? [];
    if (!FILTERS.includes(key)) {
      const text = `invalid filter '${word}': use ${FILTERS.join("=, ")}=`;
      throw new CliError(text, EXIT_USAGE);
    }
    if (key === "type" && !TYPES.includes(value)) {
      throw new CliError(`invalid type '${value}': use ${TYPES.join(", ")}`, EXIT_USAGE);
    }
    filters.getOrInsert(key, []).push(value);
  }
  return filters;
}

function printerOf(context: CliContext, flags: EventFlags): (event: ClusterEvent) => void {
  if (flags.json === true || flags.format === "json") {
    return event => context.out(`${JSON.stringify(event)}\n`);
  }
  if (flags.format === undefined) {
    const format = context.stdoutIsTty ? shortEvent : formatEvent;
    return event => context.out(`${format(event)}\n`);
  }
  const print = compileTemplate(flags.format);
  return event => context.out(`${print(event)}\n`);
}

async function events(context: CliContext, flags: EventFlags): Promise<void> {
  const filters = parseFilters(flags.filter);
  const print = printerOf(context, flags);
  const tell = (event: ClusterEvent | null): void => {
    if (event !== null && matchesEvent(event, filters)) print(event);
  };
  let since = sinceSeconds(context, flags.since);
  const { picture, changes } = followCluster(context);
  let stopBackups: (() => void) | undefined;
  try {
    for await (const change of changes) {
      if (since !== undefined && picture.isWhole) {
        for (const event of await pastEvents(context, picture, since)) tell(event);
        since = undefined;
      }
      if (picture.isWhole) stopBackups ??= followBackups(context, tell);
      if (change !== null) tell(eventOf(picture, change));
    }
  } finally {
    stopBackups?.();
  }
}

/** Commands that follow the cluster as it changes. */
export function addWatchCommands(program: Command, context: CliContext): void {
  program
    .command("events")
    .description("Stream the cluster's events, including each state change of a task")
    .option(
      "-f, --filter <key=value>",
      "type=task, event=failed, service=web, …; repeatable",
      collect,
      [],
    )
    .option("--since <time>", "show events since timestamp or relative (e.g. 10m)")
    .option("--format <template>", "'json' or a Go template")
    .option("--json", "one JSON object per line")
    .action((flags: EventFlags) => events(context, flags));
  program
    .command("top")
    .description("Show hosts, services, tasks and events, live")
    .option("--once", "print once")
    .option("--json", "print once, as JSON")
    .action((flags: TopFlags) => runTop(context, flags));
}
