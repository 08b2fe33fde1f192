import t, { type Test } from "tap";
import { formatWrapped } from "../../../cli/format/table.ts";
import { addCommands } from "../../../cli/program.ts";
import { fakeDaemon, type Ran, runProgram } from "../../support/cli-rig.ts";

const node = (id: string, root: string) => ({
  ID: id,
  Spec: { Availability: "active" },
  Status: { State: "ready" },
  Description: { Hostname: `host-${id}`, TLSInfo: { TrustRoot: root } },
});

/** Runs a command at a terminal of this width, or without one. */
async function run(socket: string, columns: number | null, ...args: string[]): Promise<Ran> {
  return runProgram(socket, args, (program, context) => {
    const terminal = columns === null ? {} : { stdoutIsTty: true, columns };
    return addCommands(program, { ...context, ...terminal });
  });
}

const daemonOf = (t: Test, err: string, Message = "", DesiredState = "running") => {
  const Status = { State: "pending", Err: err, Message, Timestamp: "1970-01-01T00:00:00Z" };
  const task = (ID: string, CreatedAt: string) => ({
    ID,
    ServiceID: "s1",
    Slot: 1,
    DesiredState,
    CreatedAt,
    Status,
    Spec: { ContainerSpec: { Image: "app:1" } },
  });
  return fakeDaemon(t, {
    "GET /services": [{ ID: "s1", Spec: { Name: "web" } }],
    "GET /nodes": [node("n1", "new"), node("n2", "old")],
    "GET /info": { Swarm: { NodeID: "n1", Cluster: { TLSInfo: { TrustRoot: "new" } } } },
    "GET /tasks": [task("t2", "1970-01-02T00:00:00Z"), task("t1", "1970-01-01T00:00:00Z")],
  });
};

t.test("templates and --format json have docker's fields", async t => {
  const { socket } = await daemonOf(t, "");
  const out = async (...args: string[]): Promise<string> => (await run(socket, null, ...args)).out;
  t.equal(await out("node", "ls", "--format", "{{.ID}}{{if .Self}} me{{end}}"), "n1 me\nn2\n");
  t.equal(await out("node", "ls", "--format", "{{.TLSStatus}}"), "Ready\nNeeds Rotation\n");
  const [first = ""] = (await out("node", "ls", "--format", "json")).split("\n");
  t.match(JSON.parse(first), { ID: "n1", Self: true, TLSStatus: "Ready", Hostname: "host-n1" });
  t.equal(await out("ps", "--format", "{{.Name}}"), "web.1\nweb.1\n");
  t.equal(await out("ps", "--format", "table {{.Name}}"), "NAME\nweb.1\n \\_ web.1\n");
  const { error } = await run(socket, null, "node", "ls", "--format", "{{.Hostnme}}");
  t.match(error, { exitCode: 2, message: /there is no field \.Hostnme: use \.ID, \.Self, / });
});

t.test("a pipe gets each row in one line, with the whole reason", async t => {
  const reason = "no suitable node (insufficient resources on 2 nodes)";
  const { socket } = await daemonOf(t, reason);
  const table = (await run(socket, null, "node", "ls")).out;
  t.match(
    table,
    /^ID +HOSTNAME +STATUS +AVAILABILITY +MANAGER STATUS +ENGINE VERSION\nn1 \* +host-n1/,
  );
  const tasks = (await run(socket, null, "ps")).out;
  t.equal(tasks.match(/^\S+ .*$/gm)?.filter(line => line.includes(`"${reason}"`)).length, 2);
  const [own = ""] = (await run(socket, null, "node", "ls", "--json")).out.split("\n");
  t.match(JSON.parse(own), { ID: "n1", Self: true });
  const [task = ""] = (await run(socket, null, "ps", "--json")).out.split("\n");
  t.match(JSON.parse(task), { Name: "web.1", Error: `"${reason}"` });
});

t.test("the table of tasks shows a routine wait, which is not an error for scripts", async t => {
  const wait = "waits for its restart delay";
  const ps = async (message: string, desired: string, ...args: string[]): Promise<string> =>
    (await run((await daemonOf(t, "", message, desired)).socket, null, "ps", ...args)).out;
  t.match(await ps(wait, "ready"), `"${wait}"`);
  t.equal(await ps(wait, "ready", "--format", "{{.Error}}"), "\n\n");
  t.notMatch(await ps(wait, "shutdown"), wait);
  t.notMatch(await ps("pending task scheduling", "ready"), "scheduling");
});

t.test("a terminal shows the whole reason", async t => {
  const reason = "no suitable node (insufficient resources on 2 nodes): 900 GiB memory asked";
  const { socket } = await daemonOf(t, reason);
  for (const columns of [80, 130, 250]) {
    const { out } = await run(socket, columns, "ps");
    const lines = out.trimEnd().split("\n");
    t.notOk(out.includes("…"));
    if (columns > 80)
      t.strictSame(
        lines.filter(line => line.length >= columns),
        [],
      );
    t.equal(
      lines.length,
      columns === 250 ? 3 : columns === 130 ? 7 : 5,
      `the number of lines in a terminal of ${columns} columns`,
    );
  }
  const { out } = await run(socket, 80, "ps");
  t.ok(
    out.includes(`\n   "${reason}"\n`),
    "the whole reason is below the row if there is no room beside it",
  );
});

t.test("a reason is wrapped in its column", async t => {
  const rows = [
    ["a", "one two three four five six seven eight", "80"],
    ["b", "", "81"],
  ];
  const lines = ["NAME   ERROR                         PORTS"];
  lines.push("a      one two three four five six   80", "       seven eight");
  lines.push("b                                    81");
  const table = formatWrapped(["NAME", "ERROR", "PORTS"], rows, { at: 1, width: 46 });
  t.equal(table, `${lines.join("\n")}\n`);
});

t.test("--filter selects stacks by name, and refuses what it does not know", async t => {
  const Labels = (stack: string) => ({ "com.docker.stack.namespace": stack });
  const services = ["shop", "shop", "shop2", "blog"].map((stack, i) => ({
    ID: `s${i}`,
    Spec: { Name: `${stack}_${i}`, Labels: Labels(stack) },
  }));
  const { socket } = await fakeDaemon(t, { "GET /services": services });
  const names = async (...filters: string[]): Promise<string> =>
    (await run(socket, null, "stack", "ls", "-q", ...filters.flatMap(word => ["-f", word]))).out;
  t.equal(await names("name=shop"), "shop\nshop2\n");
  t.equal(await names("name=shop2", "name=blog"), "blog\nshop2\n");
  const { error } = await run(socket, null, "stack", "ls", "--filter", "label=a");
  t.match(error, { exitCode: 2, message: "invalid filter 'label=a': use name=" });
});

t.test("a terminal may be narrower than the indentation", async t => {
  const table = formatWrapped(["NAME", "ERROR"], [["web.1", "no"]], { at: 1, width: 2 });
  t.match(table, /^web\.1\n +n\n +o\n$/m);
});
