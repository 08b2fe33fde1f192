import { readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { LabError } from "./errors.ts";

export type LabMode = "cluster" | "bare" | "engines-only";

/** What `up` was asked for, kept in `lab.json` for the commands after it. */
export interface LabConfig {
  readonly managers: number;
  readonly workers: number;
  readonly mode: LabMode;
  /** What the hosts run: a script for Node.js, or an installed swarmd. */
  readonly swarmdBin: string;
  readonly engineArgs: readonly string[];
  readonly daemonArgs: readonly string[];
  /** The hosts' own network. */
  readonly network: string;
  /** The Debian release whose Engine the hosts run; absent: this machine's. */
  readonly engine?: string;
  /** The same for single hosts, by their names. */
  readonly engines?: Readonly<Record<string, string>>;
  /** Whether each host's API socket stays open while swarmd restarts. */
  readonly holdsSocket?: boolean;
  /** Whether a registry stands in for Docker Hub. */
  readonly hasRegistry: boolean;
}

export interface LabContext {
  /** The lab's folder, an absolute path without symbolic links. */
  readonly dir: string;
  readonly config: LabConfig;
}

export function configPath(dir: string): string {
  return join(dir, "lab.json");
}

export function imagesPath(dir: string): string {
  return join(dir, "images.tar");
}

/** The Debian release whose Engine the host runs; undefined: this machine's. */
export function engineOf({ engine, engines }: LabConfig, host: string): string | undefined {
  return engines?.[host] ?? engine;
}

/** Holds the `swarmd` command that `exec` finds first. */
export function binPath(dir: string): string {
  return join(dir, "bin");
}

export async function saveConfig(dir: string, config: LabConfig): Promise<void> {
  await saveJson(configPath(dir), config);
}

/** Others may read the file meanwhile: they never see a part of it. */
export async function saveJson(path: string, value: object): Promise<void> {
  await writeFile(`${path}.new`, `${JSON.stringify(value, null, 2)}\n`);
  await rename(`${path}.new`, path);
}

/** Null when there is no lab. Throws when its configuration is damaged. */
export function loadConfig(dir: string): LabConfig | null {
  const path = configPath(dir);
  const text = readIfThere(path);
  if (text === null) return null;
  try {
    const value: unknown = JSON.parse(text);
    if (isConfig(value)) return value;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw new LabError(`${path} is damaged: run \`npm run lab -- down\``);
}

export function readIfThere(path: string): string | null {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return null;
    throw error;
  }
}

function isConfig(value: unknown): value is LabConfig {
  if (typeof value !== "object" || value === null) return false;
  const fields = value as Partial<LabConfig>;
  return (
    typeof fields.managers === "number" &&
    typeof fields.workers === "number" &&
    typeof fields.mode === "string" &&
    typeof fields.network === "string" &&
    typeof fields.swarmdBin === "string" &&
    Array.isArray(fields.engineArgs) &&
    Array.isArray(fields.daemonArgs)
  );
}
