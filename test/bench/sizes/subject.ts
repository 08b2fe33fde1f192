import type { Page } from "playwright-core";
import type { Scene } from "./scene.ts";

/** The form of the rows of `npm run bench -- sizes`. scene.ts lists what their scripts can use. */

export type Side = "own" | "plain";

/** A script of bash for both sides, or one for each. */
export type Script = string | Readonly<Partial<Record<Side, string>>>;

/** Opens a page of the web UI, such as `#/services`, and resolves when it shows the right data. */
export type Visit = (open: (route: string) => Promise<Page>, scene: Scene) => Promise<unknown>;

export interface Row {
  readonly work: string;
  /** The plain tool for the same job. Absent if there is none, and then only swarmd's side runs. */
  readonly beside?: string;
  readonly before?: Script;
  /** What is timed. Its output goes to the file `out`. */
  readonly run?: Script;
  /** Replaces swarmd's side of `run` and `check`. */
  readonly visit?: Visit;
  /** Fails unless the result is right. */
  readonly check?: Script;
  /** swarmd's side of `run` is not timed, but prints the seconds of something that has happened. */
  readonly printsSeconds?: true;
  /** A stricter limit than the usual one, for the large size. */
  readonly goalS?: (plainS: number) => number;
}

/** Rows that run in turn on one project. */
export interface Subject {
  readonly name: string;
  readonly sizes: readonly [usual: number, large: number];
  readonly unit: string;
  /** Where the containers run, if not on m1 with the commands. */
  readonly host?: "m2";
  /** The scripts get a tree with as many files as the size says. */
  readonly hasFiles?: true;
  readonly hasBucket?: true;
  /** It runs only if `--only` names it. */
  readonly isExtra?: true;
  /** The compose file. */
  readonly project: (scene: Scene) => object;
  readonly prepare?: (scene: Scene) => Promise<unknown>;
  /** Removes what `compose down` leaves. */
  readonly cleanUp?: Script;
  readonly rows: readonly Row[];
}

/** Ends when the containers have started, on both sides. */
export const START = "$COMPOSE up -d";
/** swarmd also waits for the monitor period. After `START`, that keeps a release out of the next row. */
export const UP = `${START} --wait`;

/** A service that idles on the subject's host. */
export function idle({ host }: Scene, fields: object = {}): object {
  const deploy = { placement: { constraints: [`node.hostname==${host.name}`] } };
  return { image: "swarmd/app:1", restart: "always", deploy, ...fields };
}

export function named<T>(
  prefix: string,
  count: number,
  make: (name: string) => T,
): Record<string, T> {
  const names = Array.from({ length: count }, (_, i) => `${prefix}${i + 1}`);
  return Object.fromEntries(names.map(name => [name, make(name)]));
}
