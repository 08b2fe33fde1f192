import { spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { Readable, Writable } from "node:stream";
import { text } from "node:stream/consumers";
import * as fc from "fast-check";
import t from "tap";
import { againIfOutdated } from "../../../cli/changes.ts";
import { ApiError, filtersQuery } from "../../../cli/client.ts";
import { addNodeCommands } from "../../../cli/commands/node.ts";
import { addObjectCommands } from "../../../cli/commands/objects.ts";
import { addServiceWriteCommands } from "../../../cli/commands/service-write.ts";
import { splitStreams } from "../../../cli/container/frames.ts";
import { formatPorts, formatReplicas } from "../../../cli/format/columns.ts";
import { humanDuration } from "../../../cli/format/human.ts";
import { formatTable } from "../../../cli/format/table.ts";
import { compileTemplate } from "../../../cli/format/template.ts";
import { newContext, newProgram } from "../../../cli/program.ts";
import {
  parseBytes,
  parseCommand,
  parseCpus,
  parseDuration,
  parseFileReference,
  parsePublish,
  parseUlimit,
  splitCommand,
} from "../../../cli/service/parse.ts";
import { parseMount } from "../../../cli/service/parse-mount.ts";
import type { ApiService } from "../../../cli/types.ts";
import type { PortConfig } from "../../../src/model/api/service-spec.ts";
import { fakeDaemon, type Ran, runProgram } from "../../support/cli-rig.ts";
import { assertProperty } from "../../support/properties.ts";

t.test("values of flags", async t => {
  t.equal(parseDuration("d", "1m30s"), 90e9);
  t.equal(parseDuration("d", "500ms"), 5e8);
  t.equal(parseDuration("d", "0"), 0);
  t.throws(() => parseDuration("restart-delay", "5"), /invalid argument "5" for "--restart-delay"/);
  t.throws(() => parseDuration("d", "1x"), /unknown unit "x" in duration/);
  t.equal(parseBytes("m", "64M"), 64 * 1024 ** 2);
  t.equal(parseBytes("m", "1.5GiB"), 1.5 * 1024 ** 3);
  t.throws(() => parseBytes("limit-memory", "lots"), /invalid size: 'lots'/);
  t.equal(parseCpus("c", "0.5"), 5e8);
  t.equal(parseCpus("c", "0.33333333333333"), 333_333_333);
  t.throws(() => parseCpus("limit-cpu", "NaN"), /rational number/);
  t.throws(() => parseCpus("limit-cpu", ""), /rational number/);
  t.strictSame(parseUlimit("ulimit", "nofile=10:20"), { Name: "nofile", Soft: 10, Hard: 20 });
});

t.test("ports", async t => {
  const web = { Protocol: "tcp", PublishMode: "ingress", TargetPort: 80, PublishedPort: 8080 };
  t.strictSame(parsePublish("publish", "8080:80"), [{ port: web, address: "" }]);
  t.strictSame(parsePublish("publish", "127.0.0.1:8080:80"), [{ port: web, address: "127.0.0.1" }]);
  t.strictSame(parsePublish("publish", "[::1]:8080:80"), [{ port: web, address: "::1" }]);
  const dns = { Protocol: "udp", PublishMode: "host", TargetPort: 53, PublishedPort: 53 };
  const long = "published=53,target=53,protocol=udp,mode=host";
  t.strictSame(parsePublish("publish", long), [{ port: dns, address: "" }]);
  t.strictSame(parsePublish("publish", `${long},host_ip=10.0.0.1`), [
    { port: dns, address: "10.0.0.1" },
  ]);
  t.equal(parsePublish("publish", "8000-8002:80-82").length, 3);
  t.throws(() => parsePublish("publish", "70000:80"), /invalid port '70000'/);
  t.throws(() => parsePublish("publish", "127.0.0.300:80:80"), /invalid IP address: 127.0.0.300/);
  t.throws(() => parsePublish("publish", "published=80"), /missing mandatory field "target"/);
  t.throws(() => parsePublish("publish", "8000-8001:80"), /differ in length/);
});

t.test("mounts and files", async t => {
  t.strictSame(parseMount("mount", "type=bind,src=/a,dst=/b,ro,bind-propagation=rslave"), {
    Type: "bind",
    Source: "/a",
    Target: "/b",
    ReadOnly: true,
    BindOptions: { Propagation: "rslave" },
  });
  t.strictSame(parseMount("mount", "type=tmpfs,target=/t,tmpfs-size=1m,tmpfs-mode=0700"), {
    Type: "tmpfs",
    Target: "/t",
    TmpfsOptions: { SizeBytes: 1048576, Mode: 0o700 },
  });
  t.strictSame(parseMount("mount", "type=image,src=app:1,dst=/a,image-subpath=etc"), {
    Type: "image",
    Source: "app:1",
    Target: "/a",
    ImageOptions: { Subpath: "etc" },
  });
  t.match(parseMount("mount", "type=bind,src=/a,dst=/a,ro,bind-recursive=readonly"), {
    BindOptions: { ReadOnlyForceRecursive: true },
  });
  t.throws(() => parseMount("mount", "type=bind,src=/a,dst=/a,bind-recursive=x"), /recursive: 'x'/);
  t.throws(() => parseMount("mount", "type=bind,src=/a"), /target is required/);
  t.throws(() => parseMount("mount", "type=nfs,target=/a"), /invalid mount type 'nfs'/);
  t.throws(() => parseMount("mount", "targte=/a"), /unexpected key 'targte'/);
  t.strictSame(parseFileReference("secret", "source=s,target=x,mode=0400,uid=7"), {
    source: "s",
    file: { UID: "7", GID: "0", Mode: 0o400, Name: "x" },
  });
  t.equal(parseFileReference("config", "c").file.Name, "/c");
});

t.test("command lines are split like in a shell", async t => {
  t.strictSame(splitCommand(`sh -c "echo 'a b'" plain`), ["sh", "-c", "echo 'a b'", "plain"]);
  t.strictSame(splitCommand(`a='x y' b\\`), ["a=x y", "b\\"]);
  t.strictSame(splitCommand("a\\d+ # ''"), ["a\\d+", "#", ""]);
  t.throws(() => parseCommand("args", "it's"), /"it's" for "--args" flag: .*closing quote/);
});

t.test("templates", async t => {
  const data = { ID: "x", Spec: { Name: "web", Labels: { a: "1" } }, List: ["p", "q"], Zero: 0 };
  const show = (source: string): string => compileTemplate(source)(data);
  t.equal(show("{{.ID}} {{.Spec.Name}}"), "x web");
  t.equal(show("{{json .Spec.Labels}}"), '{"a":"1"}');
  t.equal(show("{{.Spec.Name | upper}}"), "WEB");
  t.equal(show('{{join .List ", "}}'), "p, q");
  t.equal(show("{{range .List}}[{{.}}]{{end}}"), "[p][q]");
  t.equal(show('{{if .Zero}}yes{{else}}no{{end}}{{index .Spec.Labels "a"}}'), "no1");
  t.equal(show("{{.Missing}}"), "<no value>");
  t.equal(show("{{.spec.name}}"), "web", "the case of letters does not matter");
  t.equal(
    show('{{pad .ID 1 2}}|{{truncate .Spec.Name 2}}|{{index (split "a/b" "/") 1}}'),
    " x  |we|b",
  );
  t.equal(show('{{with .Spec}}{{printf "%-5s|" .Name}}{{end}}'), "web  |");
  t.throws(() => compileTemplate("{{.ID"), /unclosed action/);
  t.throws(() => show("{{bogus .ID}}"), /function "bogus" not defined/);
  t.throws(() => compileTemplate("{{if .ID}}x"), /unexpected EOF/);
});

t.test("names of users cannot control a terminal or fake a row", async t => {
  const evil = "w1\x1b[2J\u009b1A\u202e\r\n0uni6d4ibk  m9  Ready";
  const node = {
    ID: "n1",
    Spec: { Role: "worker", Availability: "active", Labels: { a: "\x07b" } },
    Status: { State: "ready", Message: "one\x1b[31m\ntwo" },
    Description: { Hostname: evil },
    CreatedAt: "2026-01-01T00:00:00Z",
  };
  const { socket } = await fakeDaemon(t, {
    "GET /nodes": [node],
    "GET /nodes/n1": node,
    "GET /info": { Swarm: { NodeID: "n1" } },
  });
  const run = async (...args: string[]): Promise<string> => {
    const { out, error } = await runProgram(socket, args, addNodeCommands);
    t.equal(error, null);
    return out;
  };
  const harmless = (text: string): boolean => !/[\p{Bidi_Control}]|(?!\n|\t)\p{Cc}/u.test(text);
  const table = await run("node", "ls");
  t.equal(
    table.trim().split("\n").length,
    2,
    "the table has one line of titles and one for the node",
  );
  t.match(table, /w1\\u001b\[2J\\u009b1A\\u202e\\u000d\\n0uni/);
  for (const args of [["ls"], ["inspect", "n1"], ["inspect", "--pretty", "n1"]]) {
    t.ok(harmless(await run("node", ...args)), args.join(" "));
  }
  t.equal((await run("node", "ls", "--format", "{{.Hostname}}")).split("\n").length, 2);
  const [read] = JSON.parse(await run("node", "inspect", "n1"));
  t.equal(read.Description.Hostname, evil, "JSON contains the name as it is");
});

t.test("a closed pipe is not a failure", async t => {
  const main = resolve(import.meta.dirname, "../../../cli/main.ts");
  const child = spawn(process.execPath, [main, "completion", "bash"], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  child.stdout.destroy();
  const [said, [code]] = await Promise.all([text(child.stderr), once(child, "close")]);
  t.strictSame([code, said], [0, ""]);
});

t.test("without a reader, a command still does its work and names failures", async t => {
  const daemon = await fakeDaemon(t, { "DELETE /services/a": {}, "DELETE /services/c": {} });
  const main = resolve(import.meta.dirname, "../../../cli/main.ts");
  const words = ["-H", `unix://${daemon.socket}`, "service", "rm", "a", "b", "c"];
  const child = spawn(process.execPath, [main, ...words], {
    stdio: ["ignore", "pipe", "pipe"],
  });
  child.stdout.destroy();
  const [said, [code]] = await Promise.all([text(child.stderr), once(child, "close")]);
  t.strictSame(
    daemon.seen.map(({ url }) => url),
    ["/_ping", "/services/a", "/services/b", "/services/c"],
  );
  t.match(said, /no such thing: \/services\/b/);
  t.equal(code, 1);
});

t.test("Ctrl-C leaves out what has not begun, and names it", async t => {
  const interrupted = new AbortController();
  const daemon = await fakeDaemon(t, {
    "DELETE /services/a": () => {
      interrupted.abort();
      return {};
    },
  });
  const { error } = await runProgram(
    daemon.socket,
    ["service", "rm", "a", "b"],
    (program, context) =>
      addServiceWriteCommands(program.command("service"), {
        ...context,
        interrupt: interrupted.signal,
      }),
  );
  t.equal(error?.message, "interrupted before b");
  t.equal(daemon.seen.length, 1);
});

t.test("tables and words", async t => {
  t.equal(
    formatTable(
      ["ID", "NAME"],
      [
        ["1", "a"],
        ["22222", ""],
      ],
    ),
    "ID      NAME\n1       a\n22222\n",
  );
  t.equal(humanDuration(500), "Less than a second");
  t.equal(humanDuration(61_000), "About a minute");
  t.equal(humanDuration(3 * 86_400_000), "3 days");
  await assertProperty(
    fc.property(fc.nat(10 ** 12), ms => {
      t.notMatch(humanDuration(ms), /NaN|undefined|-/);
    }),
    { numRuns: 200 },
  );
  t.equal(
    formatPorts([
      { PublishedPort: 80, TargetPort: 8080, Protocol: "tcp", PublishMode: "ingress" },
      { PublishedPort: 81, TargetPort: 81, Protocol: "tcp", PublishMode: "host" },
    ]),
    "*:80->8080/tcp",
  );
  const db: PortConfig = { PublishedPort: 5432, TargetPort: 5432 };
  const labels = { "swarmd.publish.address": "127.0.0.1,::1" };
  t.equal(formatPorts([db], labels), "127.0.0.1:5432->5432/tcp, [::1]:5432->5432/tcp");
  const job = {
    Spec: { Mode: { ReplicatedJob: { TotalCompletions: 5 } } },
    ServiceStatus: { RunningTasks: 1, DesiredTasks: 2, CompletedTasks: 3 },
  } as unknown as ApiService;
  t.equal(formatReplicas(job), "1/2 (3/5 completed)");
});

t.test("filters", async t => {
  t.equal(filtersQuery([]), undefined);
  t.equal(filtersQuery(["name=a", "name=b"]), '{"name":{"a":true,"b":true}}');
  t.throws(() => filtersQuery(["oops"]), /use --filter key=value/);
});

function runService(socket: string, args: readonly string[]): Promise<Ran> {
  return runProgram(socket, ["service", ...args], (program, context) => {
    addServiceWriteCommands(program.command("service").exitOverride(), context);
  });
}

t.test("a secret from standard input remains unchanged", async t => {
  const daemon = await fakeDaemon(t, { "POST /secrets/create": { ID: "id1" } });
  const bytes = Uint8Array.from([0, 0xff, 0xfe, 0x80, 0x0a]);
  for (const args of [["key"], ["key", "-"]]) {
    const words = ["secret", "create", ...args];
    const ran = await runProgram(daemon.socket, words, addObjectCommands, bytes);
    t.equal(ran.error, null);
    t.match(daemon.seen.pop()?.body, { Data: Buffer.from(bytes).toString("base64") });
  }
});

t.test("service create sends the values of its flags", async t => {
  const daemon = await fakeDaemon(t, {
    "POST /services/create": { ID: "id1", Warnings: ["careful"] },
  });
  const ran = await runService(daemon.socket, [
    ...["create", "-d", "--name", "web", "--replicas", "3", "-e", "A=1", "-l", "x=y"],
    ...["--constraint", "node.role==worker", "--limit-memory", "64m", "--reserve-cpu", "0.5"],
    ...["--update-order", "start-first", "--update-parallelism", "2", "--restart-delay", "1s"],
    ...["-p", "8080:80", "--health-cmd", "true", "--health-interval", "2s", "--no-resolve-image"],
    ...["--cap-add", "net_admin", "--init", "busybox:latest", "sleep", "-x", "100"],
  ]);
  t.equal(ran.error, null);
  t.equal(ran.out, "id1\n");
  t.equal(ran.err, "careful\n");
  t.strictSame(daemon.seen[0]?.body, {
    Name: "web",
    Labels: { x: "y" },
    Mode: { Replicated: { Replicas: 3 } },
    TaskTemplate: {
      ContainerSpec: {
        Image: "busybox:latest",
        Args: ["sleep", "-x", "100"],
        Healthcheck: { Test: ["CMD-SHELL", "true"], Interval: 2e9 },
        Init: true,
        Env: ["A=1"],
        CapabilityAdd: ["CAP_NET_ADMIN"],
        CapabilityDrop: [],
      },
      Resources: {
        Limits: { MemoryBytes: 64 * 1024 ** 2 },
        Reservations: { NanoCPUs: 5e8 },
      },
      RestartPolicy: { Delay: 1e9 },
      Placement: { Constraints: ["node.role==worker"] },
    },
    UpdateConfig: {
      Order: "start-first",
      Parallelism: 2,
      Delay: 0,
      Monitor: 5e9,
      FailureAction: "pause",
      MaxFailureRatio: 0,
    },
    EndpointSpec: {
      Ports: [{ Protocol: "tcp", PublishMode: "ingress", TargetPort: 80, PublishedPort: 8080 }],
    },
  });
});

t.test("service update removes a secret by its id", async t => {
  const Secrets = [
    { SecretID: "id-old", SecretName: "old", File: { Name: "pw" } },
    { SecretID: "id-kept", SecretName: "kept", File: { Name: "kept" } },
  ];
  const Spec = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "a", Secrets } } };
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec },
    "GET /secrets": [{ ID: "id-new", Spec: { Name: "new" } }],
    "POST /services/id1/update": { Warnings: null },
  });
  const words = ["--secret-rm", "id-old", "--secret-add", "source=new,target=pw", "web"];
  const ran = await runService(daemon.socket, ["update", "-d", ...words]);
  t.equal(ran.error, null);
  const sent = daemon.seen.at(-1)?.body as typeof Spec;
  const names = sent.TaskTemplate.ContainerSpec.Secrets.map(secret => secret.SecretName);
  t.strictSame(names, ["kept", "new"]);
});

t.test("another logging driver does not get the options of the old one", async t => {
  const LogDriver = { Name: "json-file", Options: { "max-size": "10m" } };
  const Spec = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "a" }, LogDriver } };
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec },
    "POST /services/id1/update": {},
  });
  const after = async (...flags: string[]): Promise<unknown> => {
    await runService(daemon.socket, ["update", "-d", ...flags, "web"]);
    const sent = daemon.seen.at(-1)?.body as typeof Spec;
    return sent.TaskTemplate.LogDriver;
  };
  t.strictSame(await after("--log-driver", "journald"), { Name: "journald" });
  t.strictSame(await after("--log-opt", "tag=x", "--log-driver", "journald"), {
    Name: "journald",
    Options: { tag: "x" },
  });
  t.strictSame(await after("--log-opt", "max-file=2"), {
    ...LogDriver,
    Options: { "max-file": "2" },
  });
});

t.test("a config that is added again replaces that of docker", async t => {
  const Configs = [{ ConfigID: "id1", ConfigName: "app", File: { Name: "app", Mode: 0o444 } }];
  const Spec = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "a", Configs } } };
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec },
    "GET /configs": [{ ID: "id1", Spec: { Name: "app" } }],
    "POST /services/id1/update": {},
  });
  await runService(daemon.socket, ["update", "-d", "--config-add", "app", "web"]);
  const sent = daemon.seen.at(-1)?.body as typeof Spec;
  t.strictSame(
    sent.TaskTemplate.ContainerSpec.Configs.map(({ File }) => File.Name),
    ["/app"],
  );
});

t.test("service update changes lists by docker's rules", async t => {
  const container = {
    Image: "a",
    Hosts: ["10.0.0.1 db db.local", "10.0.0.2 db"],
    Secrets: [{ SecretID: "id-key", SecretName: "key", File: { Name: "key" } }],
  };
  const port = { Protocol: "tcp", PublishMode: "ingress", TargetPort: 80, PublishedPort: 8080 };
  const Spec = {
    Name: "web",
    EndpointSpec: { Ports: [port] },
    TaskTemplate: { ContainerSpec: container },
  };
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec },
    "GET /secrets": [{ ID: "id-key", Spec: { Name: "key" } }],
    "POST /services/id1/update": { Warnings: null },
  });
  const after = async (...flags: string[]): Promise<typeof Spec> => {
    const ran = await runService(daemon.socket, ["update", "-d", ...flags, "web"]);
    t.equal(ran.error, null);
    return daemon.seen.at(-1)?.body as typeof Spec;
  };
  const hosts = async (...flags: string[]): Promise<readonly string[]> =>
    (await after(...flags)).TaskTemplate.ContainerSpec.Hosts;
  t.strictSame(
    await hosts("--host-rm", "db"),
    ["10.0.0.1 db.local"],
    "--host-rm removes every address of the name",
  );
  t.strictSame(await hosts("--host-rm", "db:10.0.0.2"), ["10.0.0.1 db db.local"]);
  t.strictSame(await hosts("--host-add", "six:fd00::1"), [...container.Hosts, "fd00::1 six"]);
  const { EndpointSpec } = await after("--publish-add", "8080:80");
  t.strictSame(EndpointSpec.Ports, [port], "a port that is already published is not added twice");
  const more = await after("--publish-add", "8081:80");
  t.strictSame(more.EndpointSpec.Ports, [port, { ...port, PublishedPort: 8081 }]);
  t.strictSame((await after("--publish-rm", "80")).EndpointSpec.Ports, []);
  const twice = await after("--secret-add", "source=key,target=copy");
  const files = twice.TaskTemplate.ContainerSpec.Secrets.map(({ File }) => File.Name);
  t.strictSame(files, ["key", "copy"], "one secret can be mounted as two files");
});

t.test("published ports answer at the named addresses of the hosts", async t => {
  const label = "swarmd.publish.address";
  const port = { Protocol: "tcp", PublishMode: "ingress", TargetPort: 80, PublishedPort: 8080 };
  const Spec = {
    Name: "web",
    Labels: { [label]: "10.0.0.0/24,8080=::1" },
    EndpointSpec: { Ports: [port] },
    TaskTemplate: { ContainerSpec: { Image: "a" } },
  };
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec },
    "POST /services/id1/update": { Warnings: null },
    "POST /services/create": { ID: "id1" },
  });
  const sent = (): Partial<typeof Spec> => daemon.seen.at(-1)?.body ?? {};
  const addresses = async (...words: string[]): Promise<string | undefined> => {
    const ran = await runService(daemon.socket, words);
    t.equal(ran.error, null);
    return sent().Labels?.[label];
  };
  const create = async (...flags: string[]): Promise<string | undefined> =>
    addresses("create", "-d", ...flags, "a");
  const update = async (...flags: string[]): Promise<string | undefined> =>
    addresses("update", "-d", ...flags, "web");
  t.equal(await create("-p", "127.0.0.1:8080:80", "-p", "443:443"), "8080=127.0.0.1");
  t.equal(await create("-p", "0.0.0.0:8080:80"), "8080=0.0.0.0,8080=::");
  const both = ["-p", "127.0.0.1:8080:80", "-p", "[::1]:8080:80"];
  t.equal(await create(...both), "8080=127.0.0.1,8080=::1");
  t.strictSame(sent().EndpointSpec?.Ports, [port], "a port that is given twice is published once");
  const general = ["--label", `${label}=10.0.0.1`, "-p", "127.0.0.1:8080:80"];
  t.equal(await create(...general), "10.0.0.1,8080=127.0.0.1");
  t.equal(await update("--publish-add", "127.0.0.1:8080:80"), "10.0.0.0/24,8080=127.0.0.1");
  t.equal(
    await update("--publish-add", "8080:80"),
    "10.0.0.0/24,8080=::1",
    "a port that was limited to an address stays limited",
  );
  t.equal(await update("--publish-rm", "80"), "10.0.0.0/24", "removing a port removes its address");
});

t.test("--publish-rm removes ports of one mode, as in docker", async t => {
  const ingress = { Protocol: "tcp", PublishMode: "ingress", TargetPort: 80, PublishedPort: 80 };
  const host = { ...ingress, PublishMode: "host", PublishedPort: 8080 };
  // Clients may leave out the usual protocol and mode.
  const short = { TargetPort: 81, PublishedPort: 81 };
  const Spec = { Name: "web", EndpointSpec: { Ports: [ingress, host, short] } };
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec },
    "POST /services/id1/update": { Warnings: null },
  });
  const after = async (port: string): Promise<readonly [ports: unknown, warnings: string]> => {
    const ran = await runService(daemon.socket, ["update", "-d", "--publish-rm", port, "web"]);
    t.equal(ran.error, null);
    const sent = daemon.seen.at(-1)?.body as typeof Spec | undefined;
    return [sent?.EndpointSpec.Ports, ran.err];
  };
  const [left, warnings] = await after("80");
  t.strictSame(left, [host, short]);
  t.match(warnings, /port 80\/tcp stays published on its hosts: --publish-rm target=80,/);
  t.strictSame(await after("target=80,mode=host"), [[ingress, short], ""]);
  t.strictSame(await after("81"), [[ingress, host], ""]);
});

t.test("service update changes only what it is told", async t => {
  const Spec = {
    Name: "web",
    Labels: { keep: "1", drop: "1" },
    Mode: { Replicated: { Replicas: 2 } },
    TaskTemplate: { ContainerSpec: { Image: "a:1", Env: ["A=1", "B=2"] }, ForceUpdate: 4 },
  };
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec },
    "POST /services/id1/update": { Warnings: null },
  });
  const ran = await runService(daemon.socket, [
    ...[
      "update",
      "-d",
      "--image",
      "a:2",
      "--env-add",
      "B=3",
      "--env-rm",
      "A",
      "--label-rm",
      "drop",
    ],
    ...["--replicas", "5", "--force", "web"],
  ]);
  t.equal(ran.error, null);
  const write = daemon.seen.find(({ method }) => method === "POST");
  t.equal(write?.url, "/services/id1/update?version=7&registryAuthFrom=spec&ownImage=true");
  t.strictSame(write?.body, {
    Name: "web",
    Labels: { keep: "1" },
    Mode: { Replicated: { Replicas: 5 } },
    TaskTemplate: { ContainerSpec: { Image: "a:2", Env: ["B=3"] }, ForceUpdate: 5 },
  });
});

t.test("for a service that is named twice, the last scale counts", async t => {
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec: { Mode: { Replicated: {} } } },
    "POST /services/id1/update": {},
  });
  const ran = await runService(daemon.socket, ["scale", "-d", "web=1", "web=3"]);
  t.strictSame([ran.error, ran.out], [null, "web scaled to 3\n"]);
});

t.test("scale refuses a number for a service that follows its load, except 0", async t => {
  const Spec = {
    Name: "web",
    Labels: { "swarmd.scale": "2..10" },
    Mode: { Replicated: { Replicas: 4 } },
  };
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec },
    "POST /services/id1/update": {},
  });
  const refused = await runService(daemon.socket, ["scale", "-d", "web=7"]);
  t.match(`${refused.error} ${refused.err}`, /follow its load: change label swarmd.scale/);
  t.equal(refused.out, "");
  t.equal((await runService(daemon.socket, ["scale", "-d", "web=0"])).out, "web scaled to 0\n");
});

t.test("errors name the wrong flag", async t => {
  const daemon = await fakeDaemon(t, {
    "GET /services/all": { ID: "id1", Version: { Index: 7 }, Spec: { Mode: { Global: {} } } },
  });
  const cases: readonly (readonly [readonly string[], RegExp])[] = [
    [["create", "--mode", "often", "a"], /Unknown mode: often/],
    [["create", "--stop-grace-period", "-1s", "a"], /invalid duration "-1s"/],
    [
      ["create", "--mode", "global", "--replicas", "2", "a"],
      /replicas can only be used with replicated/,
    ],
    [["create", "--max-concurrent", "2", "a"], /max-concurrent can only be used/],
    [["create", "--bogus", "a"], /unknown option '--bogus'/],
    [["create"], /missing required argument 'image'/],
    [["create", "--update-order", "random", "a"], /must be one of start-first, stop-first/],
    [["create", "--no-healthcheck", "--health-cmd", "x", "a"], /--no-healthcheck conflicts/],
    [["scale", "web"], /use SERVICE=REPLICAS/],
    [["scale", "web=-1"], /"web=-1": .* a non-negative integer/],
    [["update", "--rollback", "--image", "a:2", "web"], /may not be combined with --rollback/],
    [["update", "--rollback", "--read-only", "web"], /may not be combined with --rollback/],
    [["rm", "one", "two"], /no such thing[\s\S]*no such thing/],
    [["scale", "all=2"], /^all: scale can only be used with replicated/],
  ];
  for (const [args, expected] of cases) {
    const { error } = await runService(daemon.socket, args);
    t.match(error?.message ?? "no error", expected, args.join(" "));
  }
  const gone = await runService("/nonexistent/socket", ["rm", "x"]);
  t.match(
    gone.error?.message,
    /Cannot connect to the swarmd daemon at unix:\/\/\/nonexistent\/socket/,
  );
});

t.test("a change starts again, once, if another client wrote in between", async t => {
  const outdated = new ApiError(500, "rpc error: code = Unknown desc = update out of sequence");
  const failing = (errors: readonly Error[]): { tries: number; change: () => Promise<string> } => {
    const run = {
      tries: 0,
      change: async () => {
        const error = errors[run.tries++];
        if (error !== undefined) throw error;
        return "written";
      },
    };
    return run;
  };
  t.equal(await againIfOutdated(failing([outdated]).change), "written");
  await t.rejects(againIfOutdated(failing([outdated, outdated]).change), outdated);
  const refused = failing([new ApiError(400, "invalid name")]);
  await t.rejects(againIfOutdated(refused.change), { message: /invalid name/ });
  t.equal(refused.tries, 1);
});

t.test("the output of a command in a container ends when its reader has gone", async t => {
  const size = 100_000;
  const header = Buffer.from([1, 0, 0, 0, 0, 0, 0, 0]);
  header.writeUInt32BE(size, 4);
  const source = Readable.from([Buffer.concat([header, Buffer.alloc(size)])]);
  const closed = new Writable({ write: (_chunk, _encoding, done) => done(new Error("EPIPE")) });
  const output = splitStreams(source, { stdout: closed, stderr: closed });
  await t.rejects(output, { message: "EPIPE" });
});

t.test("output that ends in the middle of a frame is an error", async t => {
  const source = Readable.from([Buffer.from([1, 0, 0, 0, 0, 0, 0, 9, 65])]);
  const to = new Writable({ write: (_chunk, _encoding, done) => done() });
  await t.rejects(splitStreams(source, { stdout: to, stderr: to }), { message: /incomplete/ });
});

t.test("a missing file is named in docker's words", async t => {
  const words = ["config", "create", "a", "/nonexistent/file"];
  const { error } = await runProgram("/none", words, addObjectCommands);
  t.match(error?.message, /: open \/nonexistent\/file: no such file or directory$/);
});

t.test("an error inside a stream of logs is not a line of a log", async t => {
  const parts = [
    [1, "a line\n"],
    [3, "Error grabbing logs: node n2 is not available\n"],
  ] as const;
  const source = Readable.from(
    parts.map(([stream, line]) => {
      const header = Buffer.alloc(8);
      header[0] = stream;
      header.writeUInt32BE(line.length, 4);
      return Buffer.concat([header, Buffer.from(line)]);
    }),
  );
  const written: string[] = [];
  const to = new Writable({
    write: (chunk, _encoding, done) => {
      written.push(String(chunk));
      done();
    },
  });
  await t.rejects(splitStreams(source, { stdout: to, stderr: to }), {
    message: "error from daemon in stream: Error grabbing logs: node n2 is not available",
  });
  t.strictSame(written, ["a line\n"]);
});

t.test("a command may send many requests at once", async t => {
  const { signal } = new AbortController();
  const context = newContext(newProgram(), signal);
  t.teardown(() => context.close());
  const warnings: string[] = [];
  const add = (warning: Error): number => warnings.push(warning.message);
  process.on("warning", add);
  t.teardown(() => process.off("warning", add));
  for (let i = 0; i < 20; i += 1) signal.addEventListener("abort", () => undefined);
  await new Promise<void>(resolve => process.nextTick(resolve));
  t.strictSame(warnings, [], "commands print no warning of Node.js");
});
