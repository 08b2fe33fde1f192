import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer, type ServerResponse } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { addBackupCommands } from "../../../cli/commands/backup.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { eventually } from "../../support/eventually.ts";

t.test("two backups to one file do not disturb each other", async t => {
  const dir = mkdtempSync(join(tmpdir(), "backup-"));
  const socket = join(dir, "s");
  const answers: ServerResponse[] = [];
  const server = createServer(({ url }, response) => {
    if (url === "/swarmd/v1/images/savable") return void response.end("[]");
    response.write("begin ");
    answers.push(response);
  });
  await new Promise<void>(done => server.listen(socket, done));
  t.teardown(() => {
    server.close();
    rmSync(dir, { recursive: true });
  });
  const file = join(dir, "file");
  const run = () => runProgram(socket, ["backup", file], addBackupCommands);
  const partial = () => readdirSync(dir).filter(name => name.startsWith("file.")).length;
  const first = run();
  await eventually(() => partial() === 1, { what: "the first backup begins" });
  const second = run();
  await eventually(() => partial() === 2, { what: "the second backup begins" });
  answers[0]?.end("end");
  t.equal((await first).error, null);
  t.equal(readFileSync(file, "utf8"), "begin end", "the unfinished one is not in its place");
  answers[1]?.end("end too");
  t.equal((await second).error, null);
  t.equal(readFileSync(file, "utf8"), "begin end too");
  t.equal(partial(), 0);
});

t.test("a backup names the images that it lacks", async t => {
  const { socket } = await fakeDaemon(t, {
    "GET /swarmd/v1/backup": "state",
    "POST /swarmd/v1/images/savable": ["app:2.swarmd-3f9c21ab77de"],
  });
  const { out } = await runProgram(
    socket,
    ["backup", join(t.testdir(), "file")],
    addBackupCommands,
  );
  t.match(out, /not in it either.*\n {2}docker save -o images.tar app:2.swarmd-3f9c21ab77de\n$/);
});
