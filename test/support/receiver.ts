import { spawn } from "node:child_process";
import type { AuthorityPlace } from "./acme-authority.ts";
import { until } from "./e2e.ts";

const PORT = 8_099;
const PROGRAM = `
require("http").createServer(async (request, response) => {
  console.log(request.url, await require("stream/consumers").text(request));
  response.end();
}).listen(${PORT}, process.argv[1], () => console.log("/listening"));
`;

export interface Receiver {
  readonly url: string;
  /** The requests that it has got, as `PATH BODY`. */
  readonly requests: () => readonly string[];
}

/** Starts a webhook on the machine of a lab that is outside the cluster. */
export async function startReceiver(
  t: { readonly teardown: (end: () => void) => void },
  place: Omit<AuthorityPlace, "dir">,
): Promise<Receiver> {
  const [program = "", ...args] = place.command([process.execPath, "-e", PROGRAM, place.addr]);
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"] });
  t.teardown(() => child.kill());
  let output = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
  });
  await until("the receiver", () => output.includes("/listening"));
  return { url: `http://${place.addr}:${PORT}`, requests: () => output.split("\n").slice(0, -1) };
}
