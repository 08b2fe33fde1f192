import type { IncomingMessage } from "node:http";
import { KIB } from "../../base/units.ts";

/**
 * Without a php.ini, as in Docker's images, PHP prints a fatal error into the page, and leaves the status
 * at 200.
 */

const FATAL_ERROR = /<br \/>\n<b>(?:Fatal|Parse) error<\/b>: {2}/;
/** A page that gets further than this has begun to work. */
const SEARCHED_CHARS = 16 * KIB;

/** Reads the beginning of the body, but only that of a successful response of PHP. */
export async function showsPhpError(answer: IncomingMessage): Promise<boolean> {
  const { statusCode, headers } = answer;
  if (statusCode !== 200 || !String(headers["x-powered-by"]).startsWith("PHP/")) return false;
  let text = "";
  for await (const part of answer.setEncoding("latin1")) {
    text += part;
    if (text.length >= SEARCHED_CHARS) break;
  }
  return FATAL_ERROR.test(text.slice(0, SEARCHED_CHARS));
}
