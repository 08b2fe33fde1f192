import {
  FIGURES,
  figureText,
  type Measured,
  SUBJECTS_MAX,
  type SubjectKind,
  type SubjectRows,
  subjectKey,
} from "../../../../model/node/figures.ts";
import type { IncidentKind, Occurrence } from "../../../../model/node/incidents.ts";

interface Rule {
  readonly kind: IncidentKind;
  /** A value is unusual if it is at least this, and `factor` times the usual one. */
  readonly least: number;
  readonly factor: number;
  readonly text: (name: string, value: string) => string;
}

/** By the kind of the subject and the name of the figure. */
const RULES: Readonly<Record<SubjectKind, Readonly<Record<string, Rule>>>> = {
  site: {
    errors: { kind: "errors", least: 3, factor: 4, text: name => `${name} failed` },
    p95: {
      kind: "slow",
      least: 500,
      factor: 4,
      text: (name, value) => `${name} was slow: 5 % of the requests took ${value} or more`,
    },
  },
  service: {
    cpu: {
      kind: "load",
      least: 50,
      factor: 4,
      text: (name, value) => `${name} used ${value} of a core`,
    },
    memory: {
      kind: "load",
      least: 200,
      factor: 2,
      text: (name, value) => `${name} used ${value} of memory`,
    },
  },
  host: {
    cpu: {
      kind: "load",
      least: 90,
      factor: 1.5,
      text: (name, value) => `The CPU of ${name} was ${value} busy`,
    },
    stolen: {
      kind: "load",
      least: 10,
      factor: 2,
      text: (name, value) => `${value} of the CPU time of ${name} was stolen`,
    },
    diskWait: {
      kind: "load",
      least: 20,
      factor: 2,
      text: (name, value) => `${name} waited for its disk ${value} of the time`,
    },
  },
  proxy: {},
};

/**
 * Each minute moves the average by 1/N of its distance from the value, with these N. So unusual values move
 * it much more slowly than usual ones, and a long incident does not soon count as usual.
 */
const MINUTES = { usual: 30, unusual: 2_000 };
const REMEMBERED_MAX = 2 * SUBJECTS_MAX;

/**
 * Finds the figures of a minute, such as a service's CPU use, that are far above their usual value. The
 * usual value is a moving average. `NodeHistory` records the results as incidents.
 */
export class Unusual {
  /**
   * The usual values of each subject, in the order of `FIGURES`. The least recently seen subject comes
   * first.
   */
  readonly #usual = new Map<string, (number | undefined)[]>();

  /**
   * Takes the usual values from earlier rows. It uses the lower quartile, because daemons often restart
   * amid trouble.
   */
  learn(subject: SubjectRows): void {
    const usual = FIGURES[subject.kind].map((_, i) => {
      const values = subject.rows.flatMap(row => row[i + 1] ?? []).sort((a, b) => a - b);
      return values[Math.floor(values.length / 4)];
    });
    this.#usual.set(subjectKey(subject), usual);
  }

  find(measured: Measured): readonly Occurrence[] {
    const { kind, owner, values, slowPaths } = measured;
    const key = subjectKey(measured);
    const usuals = this.#usualOf(key);
    const found: Occurrence[] = [];
    FIGURES[kind].forEach(({ name, unit }, i) => {
      const rule = RULES[kind][name];
      const value = values[i] ?? null;
      if (rule === undefined || value === null) return;
      const known = usuals[i];
      // Without an average yet, a value is compared with 0, so only `least` decides. Memory (in MiB) is the
      // exception: its first value counts as usual, because any amount may be normal.
      const usual = known ?? (unit === "MiB" ? value : 0);
      const isUnusual = value >= Math.max(rule.least, rule.factor * usual);
      // Moves the average towards the value, or starts it with the first value that is not unusual.
      if (known !== undefined)
        usuals[i] = usual + (value - usual) / MINUTES[isUnusual ? "unusual" : "usual"];
      else if (!isUnusual) usuals[i] = value;
      if (!isUnusual) return;
      const text = rule.text(measured.name, figureText(value, unit));
      // A count, which has no unit, is shown without its usual value.
      const detail = [
        ...(known === undefined || unit === "" ? [] : [`usually ${figureText(known, unit)}`]),
        ...(rule.kind === "slow" && slowPaths ? [`slowest at ${slowPaths}`] : []),
      ].join("; ");
      found.push({
        topic: `${name}/${key}`,
        kind: rule.kind,
        text,
        detail,
        owner,
        amount: Math.round(value),
      });
    });
    return found;
  }

  #usualOf(key: string): (number | undefined)[] {
    const usual = this.#usual.get(key) ?? [];
    this.#usual.delete(key);
    this.#usual.set(key, usual);
    if (this.#usual.size > REMEMBERED_MAX) {
      const [oldest = ""] = this.#usual.keys();
      this.#usual.delete(oldest);
    }
    return usual;
  }
}
