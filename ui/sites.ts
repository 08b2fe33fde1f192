import { useEffect, useState } from "preact/hooks";
import type { SiteView } from "../src/model/answers/edge-view.ts";
import { useOwnAnswer } from "./use-answer.ts";

const EVERY_MS = 10_000;
const NONE: readonly SiteView[] = [];

/** The host names of services, asked for again and again while somebody looks at the page. */
export function useSites(): readonly SiteView[] {
  const [round, setRound] = useState(0);
  useEffect(() => {
    const next = (): void => setRound(before => (document.hidden ? before : before + 1));
    const timer = setInterval(next, EVERY_MS);
    return () => clearInterval(timer);
  }, []);
  return useOwnAnswer("GET /swarmd/v1/edge", {}, round).value?.sites ?? NONE;
}
