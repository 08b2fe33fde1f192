import { execFile } from "node:child_process";
import { createSocket } from "node:dgram";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { NEW_EVERY_MS, PATIENCE_MS, pageOf, type Visit } from "./visitors.ts";

/**
 * The visitors' machine. It serves the browsers' page, visits with curl, and
 * prints each visit as a line of JSON. Its argument is the resolver of each door as JSON.
 */

const resolvers: Readonly<Record<string, string>> = JSON.parse(process.argv[2] ?? "");
const doors = Object.keys(resolvers);

function report(visit: Visit): void {
  process.stdout.write(`${JSON.stringify(visit)}\n`);
}

// Like a home router without a cache. So one browser can use both resolvers.
const router = createSocket("udp4").bind(53, "127.0.0.1");
router.on("message", (query, from) => {
  const door = doors.find(one => query.includes(one));
  const upstream = createSocket("udp4");
  const timer = setTimeout(() => upstream.close(), 2 * PATIENCE_MS);
  upstream.once("message", answer => {
    router.send(answer, from.port, from.address);
    clearTimeout(timer);
    upstream.close();
  });
  upstream.send(query, 53, resolvers[door ?? doors[0] ?? ""]);
});

createServer(async (request, response) => {
  if (request.method === "POST") JSON.parse(await text(request)).forEach(report);
  const page = pageOf(request.url?.slice(1) ?? "", doors);
  response.writeHead(200, { "Content-Type": "text/html" }).end(page);
}).listen(80, "127.0.0.1");

setInterval(() => {
  for (const door of doors) {
    const startMs = Date.now();
    const url = `http://curl${startMs}.${door}.example.com/`;
    execFile("curl", ["-sf", "-m", String(PATIENCE_MS / 1_000), "-X", "POST", url], error =>
      report({
        client: "curl",
        door,
        kind: "new",
        startMs,
        endMs: Date.now(),
        isGood: error === null,
      }),
    );
  }
}, NEW_EVERY_MS);
