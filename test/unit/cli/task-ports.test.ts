import t from "tap";
import { printTasks } from "../../../cli/tasks.ts";
import type { ApiTask } from "../../../cli/types.ts";
import { PUBLISH_ADDRESS_LABEL } from "../../../src/model/service/options/publish-address.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";

t.test("a list of tasks shows the addresses of host ports", async t => {
  const port = (PublishedPort: number, TargetPort: number) =>
    ({ PublishedPort, TargetPort, Protocol: "tcp", PublishMode: "host" }) as const;
  const Spec = {
    Name: "db",
    Labels: { [PUBLISH_ADDRESS_LABEL]: "5432=127.0.0.1,:6379=::1" },
    EndpointSpec: { Ports: [port(5432, 5432), port(0, 6379), port(8080, 80)] },
  };
  const { socket } = await fakeDaemon(t, {
    "GET /services": [{ ID: "s", Spec }],
    "GET /nodes": [],
  });
  const time = new Date(0).toISOString();
  const Ports = [port(5432, 5432), port(32768, 6379), port(8080, 80)];
  const task: ApiTask = {
    ID: "t",
    Version: { Index: 1 },
    CreatedAt: time,
    UpdatedAt: time,
    ServiceID: "s",
    Spec: {},
    DesiredState: "running",
    Status: { Timestamp: time, State: "running", PortStatus: { Ports } },
  };
  for (const resolve of [true, false]) {
    const { out } = await runProgram(socket, ["ps"], (program, context) => {
      const flags = { resolve, trunc: true, format: "{{.Ports}}" };
      program.command("ps").action(() => printTasks(context, [task], flags));
    });
    t.equal(out, "127.0.0.1:5432->5432/tcp,[::1]:32768->6379/tcp,*:8080->80/tcp\n");
  }
});
