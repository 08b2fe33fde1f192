import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import t from "tap";
import { buildSwarmd } from "../support/build.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { WITHOUT_SSH, withFakeSsh } from "../support/fake-ssh.ts";

/**
 * Each command that starts a program or keeps a connection fails here, while its standard input and the
 * daemon's connections stay open.
 */

t.setTimeout(NO_TIMEOUT);
const PATIENCE_MS = 60_000;

function node(name: string, Role: string): object {
  const Spec = { Role, Availability: "active", Labels: { "swarmd.ssh": name } };
  return { ID: name, Version: { Index: 1 }, Spec, Status: { State: "ready" } };
}

const FOLDER_STAT = Buffer.from(JSON.stringify({ name: "tmp", mode: 2 ** 31 })).toString("base64");
const ANSWERS: Readonly<Record<string, unknown>> = {
  "GET /_ping": "OK",
  "GET /info": { Swarm: { NodeID: "m1" } },
  "GET /swarm": { ID: "c", Spec: {} },
  "GET /services": [],
  "GET /nodes": [node("m1", "manager")],
  "GET /nodes/m1": node("m1", "manager"),
  "GET /nodes/w1": node("w1", "worker"),
  "GET /nodes/guest": node("guest", "worker"),
  "GET /nodes/away": node("away", "worker"),
  "GET /swarmd/v1/volumes": [],
  "GET /swarmd/v1/bucket": { address: "/mnt", isPaused: false, backups: [] },
  "POST /swarmd/v1/nodes/w1/prepare-drain": { lack: "" },
  "HEAD /containers/web.1/archive": "",
  "POST /containers/web.1/exec": { Id: "e" },
};

/** Refuses without reading the request, and keeps the connection. */
function answer(request: string, response: ServerResponse): void {
  if (request === "GET /swarmd/v1/backup") {
    response.write("a backup without an end");
    return;
  }
  const known = ANSWERS[request];
  const headers = { Swarm: "active/manager", "X-Docker-Container-Path-Stat": FOLDER_STAT };
  response.writeHead(known === undefined ? 403 : 200, headers);
  response.end(JSON.stringify(known ?? { message: `refused: ${request}` }));
}

const FAILURES: readonly (readonly [command: string, error: RegExp])[] = [
  ["host rm m1", /only manager/],
  ["host rm w1", /connection was lost/],
  ["host rm guest", /sudo is missing/],
  ["host rm away", /No route to host/],
  ["up --yes guest away", /no host can be used/],
  ["image push app:2", /refused: POST \/images\/load/],
  ["cp - web.1:/tmp", /refused: PUT/],
  ["cp LARGE web.1:/tmp", /refused: PUT/],
  ["cp web.1:/tmp -", /refused: GET/],
  ["exec -i web.1 sh", /refused: POST \/exec/],
  ["forward web.1 80", /refused: POST/],
  ["backup /no/such/folder/file", /ENOENT/],
  ["restore LARGE", /refused: POST/],
  ["compose -p shop logs -f", /refused: GET/],
  ["compose -p shop run web sh", /refused: GET/],
  ["logs -f web", /refused: GET/],
  ["events", /refused: GET/],
  ["stats", /refused: GET/],
];

t.test("commands end after a failure", { skip: WITHOUT_SSH }, async t => {
  const program = await buildSwarmd();
  withFakeSsh(t);
  const folder = mkdtempSync(join(tmpdir(), "swarmd-end-"));
  const [socket, large] = [join(folder, "s"), join(folder, "large")];
  writeFileSync(large, Buffer.alloc(10_000_000));
  const daemon = createServer({ keepAliveTimeout: 0 }, ({ method, url = "" }, response) =>
    answer(`${method} ${url.split("?")[0]}`, response),
  );
  await once(daemon.listen(socket), "listening");
  t.teardown(() => {
    daemon.close().closeAllConnections();
    rmSync(folder, { recursive: true });
  });
  const { NODE_OPTIONS: _, ...inherited } = process.env;
  const docker = `#!/bin/sh\n[ "$1" != save ] || { trap '' TERM; exec cat /dev/zero; }\necho '[{}]'\n`;
  writeFileSync(join(folder, "docker"), docker, { mode: 0o755 });
  const env = { ...inherited, DOCKER_CONFIG: folder, PATH: `${folder}:${inherited["PATH"]}` };
  const run = async (host: string, command: string): Promise<unknown> => {
    const words = command.split(" ").map(word => (word === "LARGE" ? large : word));
    const child = spawn(process.execPath, [program, "-H", host, ...words], {
      env,
      timeout: PATIENCE_MS,
    });
    child.stdin.write("input without an end");
    const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, "exit")]);
    return { code, stderr };
  };
  for (const [command, stderr] of FAILURES) {
    t.match(await run(`unix://${socket}`, command), { code: 1, stderr }, command);
  }
  t.match(await run(`ssh://m1${socket}`, "secret ls"), { code: 1, stderr: /refused: GET/ });
  t.match(await run("ssh://m1/no.sock", "service ls"), { code: 1, stderr: /nothing answers/ });
});
