/** The search of the web UI. The daemon applies it to logs too, so that the page gets only the results. */

/** Control sequences of terminals, such as colours. */
const ESCAPES = /\p{Cc}\[[0-9;?]*[ -/]*[@-~]/gu;

/** The text of a log line, without colours. */
export function plainText(text: string): string {
  return text.trimEnd().replace(ESCAPES, "");
}

/** Returns a test whether a text contains each word of the search, in any case. */
export function matcher(search: string): (text: string) => boolean {
  const words = [...new Set(search.toLowerCase().split(/\s+/))];
  return text => {
    const lowerCase = text.toLowerCase();
    return words.every(word => lowerCase.includes(word));
  };
}
