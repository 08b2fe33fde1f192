import {
  FIGURES,
  figureText,
  type Measured,
  SUBJECTS_MAX,
  type SubjectRows,
  subjectKey,
} from "../../model/node/figures.ts";
import type { IncidentKind, Occurrence } from "../../model/node/incidents.ts";

interface Rule {
  readonly kind: IncidentKind;
  /** A value is unusual if it is at least this, and `factor` times the usual one. */
  readonly least: number;
  readonly factor: number;
  readonly text: (name: string, value: string) => string;
}

/** By the kind of the subject and the name of the figure. */
const RULES: Readonly<Record<string, Rule>> = {
  "site errors": { kind: "errors", least: 3, factor: 4, text: name => `${name} failed` },
  "site p95": {
    kind: "slow",
    least: 500,
    factor: 4,
    text: (name, value) => `${name} was slow: 5 % of the requests took ${value} or more`,
  },
  "service cpu": {
    kind: "load",
    least: 50,
    factor: 4,
    text: (name, value) => `${name} used ${value} of a core`,
  },
  "service memory": {
    kind: "load",
    least: 200,
    factor: 2,
    text: (name, value) => `${name} used ${value} of memory`,
  },
  "host cpu": {
    kind: "load",
    least: 90,
    factor: 1.5,
    text: (name, value) => `The CPU of ${name} was ${value} busy`,
  },
  "host stolen": {
    kind: "load",
    least: 10,
    factor: 2,
    text: (name, value) => `${value} of the CPU time of ${name} was stolen`,
  },
  "host diskWait": {
    kind: "load",
    least: 20,
    factor: 2,
    text: (name, value) => `${name} waited for its disk ${value} of the time`,
  },
};

/** The usual value follows the last half hour. An unusual one becomes usual only after many hours. */
const MINUTES = { usual: 30, unusual: 2_000 };
const REMEMBERED_MAX = 4 * SUBJECTS_MAX;

/** Finds the figures of a minute that stand out. */
export class Unusual {
  /** The one that was seen longest ago comes first. */
  readonly #usual = new Map<string, number>();

  /** Takes the usual values from earlier rows. A low one, because a daemon often restarts amid trouble. */
  learn(subject: SubjectRows): void {
    FIGURES[subject.kind].forEach(({ name }, i) => {
      const values = subject.rows.flatMap(row => row[i + 1] ?? []).sort((a, b) => a - b);
      const usual = values[Math.floor(values.length / 4)];
      if (usual !== undefined && RULES[`${subject.kind} ${name}`])
        this.#usual.set(`${name}/${subjectKey(subject)}`, usual);
    });
  }

  in(measured: Measured): readonly Occurrence[] {
    return FIGURES[measured.kind].flatMap(({ name, unit }, i) => {
      const [rule, value = null] = [RULES[`${measured.kind} ${name}`], measured.values[i]];
      if (rule === undefined || value === null) return [];
      const topic = `${name}/${subjectKey(measured)}`;
      const known = this.#usual.get(topic);
      // Any amount of memory may be normal.
      const usual = known ?? (unit === "MiB" ? value : 0);
      const isUnusual = value >= Math.max(rule.least, rule.factor * usual);
      if (known !== undefined)
        this.#remember(topic, usual + (value - usual) / MINUTES[isUnusual ? "unusual" : "usual"]);
      else if (!isUnusual) this.#remember(topic, value);
      if (!isUnusual) return [];
      const text = rule.text(measured.name, figureText(value, unit));
      const detail = known === undefined || unit === "" ? "" : `usually ${figureText(known, unit)}`;
      return {
        topic,
        kind: rule.kind,
        text,
        detail,
        owner: measured.owner,
        amount: Math.round(value),
      };
    });
  }

  #remember(topic: string, value: number): void {
    this.#usual.delete(topic);
    this.#usual.set(topic, value);
    if (this.#usual.size <= REMEMBERED_MAX) return;
    const [oldest = ""] = this.#usual.keys();
    this.#usual.delete(oldest);
  }
}
