import type { Series } from "../../src/model/answers/history-views.ts";

/** The first step in which one of the series has a value; 0 if none has any. */
export function firstStep(all: readonly Series[]): number {
  const firsts = all
    .flatMap(({ figures }) => Object.values(figures))
    .map(values => values.findIndex(value => value !== null))
    .filter(step => step >= 0);
  return firsts.length === 0 ? 0 : Math.min(...firsts);
}
