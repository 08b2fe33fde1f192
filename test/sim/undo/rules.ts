import { MS_PER_S } from "../../../src/base/units.ts";
import type { Said } from "./terminal.ts";
import { type Content, DATABASE, type UndoWorld, type Write } from "./world.ts";

/** The rules of a restore. They compare what the command has printed with what the model knows. */

export type Rule =
  "code and data fit" | "no unnamed loss" | "advice works" | "every restore ends" | "backups last";

export function demand(isSo: unknown, rule: Rule, text: string): void {
  if (!isSo) throw new Error(`${rule}: ${text}`);
}

export function writesIn({ last }: Content): readonly Write[] {
  const all: Write[] = [];
  for (let one = last; one !== null; one = one.previous) all.push(one);
  return all;
}

/** NaN if the command has shown no plan. */
export function discardsSince({ output }: Said): number {
  return Date.parse(/discards all writes since (.*?)\. /.exec(output)?.[1] ?? "");
}

export interface Before {
  /** Of the places that the services write. */
  readonly contents: ReadonlyMap<string, Content>;
  /** When the user last began to deploy or to run code. */
  readonly deployedAtMs: number;
}

export function checkRestore(world: UndoWorld, before: Before, line: string, said: Said): void {
  const { isOk, output } = said;
  const sinceMs = discardsSince(said);
  const isOwnChoice = /rollback/.test(line) && !/--at/.test(line);
  for (const [place, content] of before.contents) {
    const now = world.content(place);
    if (Number.isNaN(sinceMs)) {
      demand(now === content, "no unnamed loss", `${place} has changed without a plan`);
      continue;
    }
    const kept = new Set(writesIn(now));
    const lost = writesIn(content).filter(one => !kept.has(one));
    // After an undo, an earlier moment may be on another branch, which the plan must say.
    const isNamed = lost.every(({ atMs }) => atMs >= sinceMs);
    demand(isNamed, "no unnamed loss", `${place} has lost a write from before the plan's time`);
    const isStaying = new RegExp(`^${place} .*keeps its present data`, "m").test(output);
    const backMs = Date.parse(/the data of (\S+ \S+)/.exec(output)?.[1] ?? "");
    demand(
      isStaying || (now.last?.atMs ?? 0) < backMs + MS_PER_S,
      "code and data fit",
      `${place} has not gone back`,
    );
    const isNeedless = ({ version, atMs }: Write): boolean =>
      version === world.version && atMs < before.deployedAtMs;
    demand(
      !isOwnChoice || !lost.some(isNeedless),
      "no unnamed loss",
      `later data of this code was not offered`,
    );
  }
  if (!isOk || Number.isNaN(sinceMs) || output.includes("Still stopped")) return;
  const [{ schema }, { version }] = [world.content(DATABASE), world];
  const text = `version ${version} runs on schema ${schema}`;
  if (schema < version) demand(/Not yet run on this data/.test(output), "code and data fit", text);
  if (schema > version)
    demand(
      /This data has what|this backup is from release/.test(output),
      "code and data fit",
      text,
    );
}
