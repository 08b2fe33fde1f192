import { existsSync, readFileSync } from "node:fs";
import { rename, writeFile } from "node:fs/promises";
import { errorMessage } from "../../../src/base/errors.ts";
import { MS_PER_S } from "../../../src/base/units.ts";
import { type FiguresBySide, Sides } from "./sides.ts";

/** Saves the figures after each part, so that a failure or Ctrl-C loses only the part that runs. */
export class Results {
  figures: FiguresBySide;
  readonly failed: string[] = [];
  readonly #file: string;
  readonly #tell: (line: string) => void;

  constructor(file: string, tell: (line: string) => void) {
    this.#file = file;
    this.#tell = tell;
    this.figures = existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : {};
  }

  /** Returns whether the part has succeeded. Otherwise none of its figures count. */
  async measure(name: string, part: (sides: Sides) => Promise<void>): Promise<boolean> {
    const sides = new Sides(this.#tell);
    const sinceMs = performance.now();
    try {
      await part(sides);
    } catch (error) {
      this.failed.push(name);
      this.#tell(`part ${name} failed: ${errorMessage(error)}`);
      return false;
    }
    this.figures = sides.addedTo(this.figures);
    await writeFile(`${this.#file}.new`, JSON.stringify(this.figures));
    await rename(`${this.#file}.new`, this.#file);
    this.#tell(`part ${name} took ${((performance.now() - sinceMs) / MS_PER_S).toFixed(0)} s`);
    return true;
  }
}
