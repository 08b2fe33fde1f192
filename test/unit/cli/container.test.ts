import { once } from "node:events";
import { lstatSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { pack } from "tar-fs";
import { ApiError } from "../../../cli/client.ts";
import { addContainerCommands } from "../../../cli/commands/container.ts";
import { addServiceReadCommands } from "../../../cli/commands/service-read.ts";
import { faultText } from "../../../cli/errors.ts";
import { tarEntries } from "../../../src/images/tar-entries.ts";
import { fakeDaemon, inTurn, runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { FakeEngine } from "../../support/fake-engine.ts";

t.test("cp reports why the container cannot be reached", async t => {
  const folder = mkdtempSync(join(tmpdir(), "swarmd-copy-"));
  const socket = join(folder, "s");
  const server = createServer((_request, response) => {
    response.writeHead(503).end(JSON.stringify({ message: "node w1 is down" }));
  });
  await new Promise<void>(resolve => server.listen(socket, resolve));
  t.teardown(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  const { error } = await runProgram(socket, ["cp", "web.1:/a", folder], addContainerCommands);
  t.match(error, { message: "Error response from daemon: node w1 is down" });
});

t.test("cp keeps hard links in a folder that gets another name", async t => {
  const folder = mkdtempSync(join(tmpdir(), "swarmd-copy-"));
  mkdirSync(join(folder, "lib"));
  writeFileSync(join(folder, "lib", "a"), "text");
  writeFileSync(join(folder, "lib", "b"), "");
  const stat = Buffer.from(JSON.stringify({ name: "lib", mode: 2 ** 31 })).toString("base64");
  const withLink = <H extends { readonly name: string }>(header: H): H =>
    header.name === "lib/b" ? { ...header, type: "link", linkname: "lib/a" } : header;
  const server = createServer(({ method }, response) => {
    response.setHeader("X-Docker-Container-Path-Stat", stat);
    if (method === "HEAD") response.end();
    // A hard link must come after its file.
    else pack(folder, { entries: ["lib/a", "lib"], map: withLink }).pipe(response);
  });
  await new Promise<void>(resolve => server.listen(join(folder, "s"), resolve));
  t.teardown(() => {
    server.close();
    rmSync(folder, { recursive: true });
  });
  mkdirSync(join(folder, "out"));
  const target = join(folder, "out", "copy");
  const args = ["cp", "web.1:/usr/lib", target];
  const { error } = await runProgram(join(folder, "s"), args, addContainerCommands);
  t.equal(error, null);
  t.equal(readFileSync(join(target, "b"), "utf8"), "text");
});

const ROOT_LINK = ["/bin", "/lib", "/sbin"].find(path => lstatSync(path).isSymbolicLink()) ?? "";

t.test(
  "cp sends a path that is directly below the root directory",
  { skip: ROOT_LINK === "" && "/ has no link" },
  async t => {
    const socket = join(mkdtempSync(join(tmpdir(), "swarmd-copy-")), "s");
    const stat = Buffer.from(JSON.stringify({ name: "to", mode: 2 ** 31 })).toString("base64");
    const names: string[] = [];
    const server = createServer(async (request, response) => {
      for await (const { header } of tarEntries(request)) names.push(header.name);
      response.writeHead(200, { "X-Docker-Container-Path-Stat": stat }).end();
    });
    await once(server.listen(socket), "listening");
    t.teardown(() => server.close());
    const { error } = await runProgram(
      socket,
      ["cp", ROOT_LINK, "web.1:/to"],
      addContainerCommands,
    );
    t.strictSame([error, names], [null, [ROOT_LINK.slice(1)]]);
  },
);

t.test("cp reports a broken connection", async t => {
  const error = Object.assign(new Error("aborted"), { code: "ECONNRESET" });
  t.match(faultText(error), /^the connection was lost \(aborted\)/);
  t.equal(faultText(new Error("no room")), "no room");
});

t.test("exec takes variables as docker does", async t => {
  const daemon = await fakeDaemon(t, {
    "POST /containers/web.1/exec": { Id: "e1" },
    "POST /exec/e1/start": {},
  });
  const file = join(daemon.socket, "..", "env");
  writeFileSync(file, "# one a line\nA=file\nB='2'\n");
  process.env["OWN_VALUE"] = "mine";
  const variables = ["-e", "A=1", "-e", "OWN_VALUE", "-e", "NOT_SET_ANYWHERE", "--env-file", file];
  const args = ["exec", "-d", ...variables, "web.1", "env"];
  const { error, err } = await runProgram(daemon.socket, args, addContainerCommands);
  t.equal(error, null);
  t.match(err, /quotes, .* are part of the value, .* not in docker compose: B \(line 3\)/);
  t.match(daemon.seen[0]?.body, { Env: exactly(["A=file", "B='2'", "A=1", "OWN_VALUE=mine"]) });
});

t.test("a date in logs --since begins in the user's own time zone", async t => {
  const daemon = await fakeDaemon(t, { "GET /services/web": { Spec: { TaskTemplate: {} } } });
  const zone = process.env["TZ"];
  process.env["TZ"] = "Etc/GMT-1";
  t.teardown(() => {
    if (zone === undefined) delete process.env["TZ"];
    else process.env["TZ"] = zone;
  });
  for (const since of ["2026-12-24", "2026-12-24T00:00:00Z"]) {
    await runProgram(daemon.socket, ["logs", "--since", since, "web"], addServiceReadCommands);
  }
  const asked = daemon.seen.filter(({ url }) => url.startsWith("/services/web/logs"));
  const times = asked.map(({ url }) => new URL(url, "http://d").searchParams.get("since"));
  t.strictSame(times, ["1798066800", "1798070400"]);
});

t.test("logs of a service with a terminal are printed as they are", async t => {
  const daemon = new FakeEngine();
  daemon.json("GET /services/web", { Spec: { TaskTemplate: { ContainerSpec: { TTY: true } } } });
  daemon.on("GET /services/web/logs", (request, response) => {
    const details = request.url?.includes("details=1") ? "com.docker.swarm.task.id=t " : "";
    response.end(`${details}{"long":\r\n${details}"line"}\r\n`);
  });
  await daemon.start();
  t.teardown(() => daemon.close());
  for (const flags of [[], ["--raw"]]) {
    const args = ["logs", ...flags, "web"];
    const { out, error } = await runProgram(daemon.socketPath, args, addServiceReadCommands);
    t.equal(error, null);
    t.equal(out, '{"long":\r\n"line"}\r\n');
  }
});

t.test("exec waits for the end of a short pause", async t => {
  const message = "Container web.1 is paused, unpause the container before exec";
  // The fake daemon sends the enumerable fields of an error.
  const paused = Object.defineProperty(new ApiError(409, message), "message", { enumerable: true });
  const exec = async (answer: unknown) => {
    const answers = { "POST /containers/web.1/exec": answer, "POST /exec/e1/start": {} };
    const { socket } = await fakeDaemon(t, answers);
    return (await runProgram(socket, ["exec", "-d", "web.1", "true"], addContainerCommands)).error;
  };
  t.equal(await exec(inTurn(paused, { Id: "e1" })), null);
  t.match((await exec(paused))?.message, /is paused/);
});
