import type { SiteView } from "../src/model/answers/edge-view.ts";
import { useOwnAnswer } from "./use-answer.ts";
import { useRounds } from "./use-rounds.ts";

const EVERY_MS = 10_000;
const NONE: readonly SiteView[] = [];

/** The host names of services, asked for again and again while somebody looks at the page. */
export function useSites(): readonly SiteView[] {
  return useOwnAnswer("GET /swarmd/v1/edge", {}, useRounds(EVERY_MS)).value?.sites ?? NONE;
}
