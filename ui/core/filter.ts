import { matcher } from "../../src/model/text/search.ts";

/** Whether one of the texts contains each word of the filter. */
export function matches(filter: string, ...texts: readonly string[]): boolean {
  return matcher(filter)(texts.join("\n"));
}
