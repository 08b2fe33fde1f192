import { Agent, request } from "node:https";
import type { SiteVisit } from "./site-bursts.ts";

/** Sends POST requests to names that come and go, by each host. Prints a line of JSON for each answer. */

const { addrs, names } = JSON.parse(process.argv[2] ?? "") as Record<"addrs" | "names", string[]>;
const PAUSE_MS = 20;
const TIMEOUT_MS = 30_000;
/** The program closes the connection of one request in so many without an answer. */
const ABORT_EVERY = 10;
let count = 0;

function post(host: string, name: string, agent: Agent): Promise<string> {
  count += 1;
  const path = `/${count % ABORT_EVERY === 0 ? "abort" : "order"}/${process.pid}-${count}`;
  const options = { host, path, agent, servername: name, headers: { Host: name } };
  return new Promise(resolve => {
    const asked = request({ ...options, method: "POST", rejectUnauthorized: false }).end("x");
    asked.setTimeout(TIMEOUT_MS, () => asked.destroy());
    asked.on("error", () => resolve(""));
    asked.on("response", response => {
      let text = "";
      response.on("data", chunk => (text += chunk));
      response.on("error", () => resolve(""));
      response.on("end", () => resolve(response.statusCode === 200 ? text : ""));
    });
  });
}

async function keepPosting(addr: string, name: string): Promise<never> {
  const agent = new Agent({ keepAlive: true });
  for (;;) {
    const startedMs = Date.now();
    const [service = ""] = (await post(addr, name, agent)).split("\n");
    const visit: SiteVisit = { addr, name, service, startedMs, endedMs: Date.now() };
    console.log(JSON.stringify(visit));
    await new Promise(done => setTimeout(done, PAUSE_MS * names.length));
  }
}

for (const addr of addrs) for (const name of names) void keepPosting(addr, name);
