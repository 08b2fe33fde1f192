import type { IncomingMessage } from "node:http";
import { KIB } from "../../base/units.ts";
import { PHP } from "../../model/service/known-programs.ts";

/** How much of a page is searched. If an error comes later than this, the page counts as working. */
const SEARCHED_CHARS = 16 * KIB;

/** Whether a response with status 200 is a PHP error page. Reads the body only if PHP has sent it. */
export async function showsPhpError(answer: IncomingMessage): Promise<boolean> {
  const { statusCode, headers } = answer;
  if (statusCode !== 200 || !String(headers["x-powered-by"]).startsWith(PHP.errorPage.poweredBy))
    return false;
  let text = "";
  for await (const part of answer.setEncoding("latin1")) {
    text += part;
    if (text.length >= SEARCHED_CHARS) break;
  }
  return PHP.errorPage.text.test(text.slice(0, SEARCHED_CHARS));
}
