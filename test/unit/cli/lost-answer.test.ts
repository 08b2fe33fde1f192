import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { changeEach } from "../../../cli/changes.ts";
import { ApiClient } from "../../../cli/client.ts";
import { faultText } from "../../../cli/errors.ts";
import { runProgram } from "../../support/cli-rig.ts";

t.test("a change whose answer is lost is not reported as undone", async t => {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-socket-"));
  const socket = join(dir, "api.sock");
  const server = createServer(request => request.socket.destroy()).listen(socket);
  await once(server, "listening");
  const client = new ApiClient(`unix://${socket}`);
  t.teardown(() => {
    client.close();
    server.close();
    rmSync(dir, { recursive: true });
  });
  t.match(await client.post("/restore").catch(faultText), /lost.*\n.*may have carried out/);
  t.match(await client.get("/info").catch(faultText), /lost.*node is down$/);
  const { error } = await runProgram(socket, ["scale"], (program, context) => {
    program
      .command("scale")
      .action(() => changeEach(context, ["web"], () => client.post("/update")));
  });
  t.match(error?.message, /^web: .*\n.*may have carried out/, "also for one of several objects");
});
