import { createHash } from "node:crypto";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import type { Facts } from "./core/facts.ts";
import type { History } from "./core/history.ts";

/** What `docker compose` did in each scenario. A step lists only the facts that have changed. */

/** `scripts/bootstrap.sh` installs this version. */
export const COMPOSE_VERSION = "5.5.1";
export const RECORDINGS = join(import.meta.dirname, "recorded");

interface Recording {
  /** Of the scenario and the version of `docker compose`. */
  readonly digest: string;
  readonly steps: readonly {
    readonly command: string;
    /** Null: the fact is gone. */
    readonly changes: Readonly<Record<string, string | null>>;
  }[];
}

/** Null if the scenario is new, or has changed. */
export function readRecording(scenario: History): Facts[] | null {
  if (!existsSync(pathOf(scenario))) return null;
  const { digest, steps }: Recording = parse(readFileSync(pathOf(scenario), "utf8"));
  if (digest !== digestOf(scenario)) return null;
  const facts = new Map<string, string>();
  return steps.map(({ changes }) => {
    for (const [key, value] of Object.entries(changes)) {
      if (value === null) facts.delete(key);
      else facts.set(key, value);
    }
    return Object.fromEntries(facts);
  });
}

export function writeRecording(scenario: History, recorded: readonly Facts[]): void {
  if (recorded.length < scenario.steps.length)
    throw new Error(`docker compose cannot take step ${recorded.length + 1} of ${scenario.name}`);
  const steps = scenario.steps.map(({ command }, index) => {
    const [before = {}, now = {}] = [recorded[index - 1], recorded[index]];
    const keys = Object.keys({ ...before, ...now }).filter(key => before[key] !== now[key]);
    return {
      command,
      changes: Object.fromEntries(keys.sort().map(key => [key, now[key] ?? null])),
    };
  });
  const recording: Recording = { digest: digestOf(scenario), steps };
  writeFileSync(pathOf(scenario), stringify(recording, { lineWidth: 0 }));
}

function pathOf({ name }: History): string {
  return join(RECORDINGS, `${name}.yaml`);
}

function digestOf({ steps }: History): string {
  const input = JSON.stringify([COMPOSE_VERSION, steps]);
  return createHash("sha256").update(input).digest("hex").slice(0, 16);
}
