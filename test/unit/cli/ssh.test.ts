import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir, userInfo } from "node:os";
import { dirname, join } from "node:path";
import t from "tap";
import { ApiClient } from "../../../cli/client.ts";
import { hostOf, routeTo } from "../../../cli/hosts/routes.ts";
import { parseSshHost, sshUrl } from "../../../cli/ssh/address.ts";
import { SshConnection } from "../../../cli/ssh/connection.ts";
import type { ApiNode } from "../../../cli/types.ts";
import { eventually } from "../../support/eventually.ts";
import { ask, FakeEngine } from "../../support/fake-engine.ts";
import { WITHOUT_SSH as skip, withFakeSsh } from "../../support/fake-ssh.ts";

t.test("an ssh address has a user, a port and a socket", async t => {
  const socket = "/run/swarmd/swarmd.sock";
  t.strictSame(parseSshHost("ssh://m1"), { user: "", host: "m1", port: "", socket });
  t.strictSame(parseSshHost("ssh://ann@m1:2222/tmp/d.sock"), {
    user: "ann",
    host: "m1",
    port: "2222",
    socket: "/tmp/d.sock",
  });
  const far = "ssh://root@m1:22/tmp/d.sock?via=ann@gate:2222";
  t.match(parseSshHost(far), { host: "m1", socket: "/tmp/d.sock", jump: "ann@gate:2222" });
  t.equal(sshUrl(parseSshHost(far)), far);
  for (const bad of [
    "ssh://",
    "ssh://m1?via=-x",
    "ssh://-oProxyCommand=x",
    "ssh://a b",
    "ssh://m1:port",
  ]) {
    t.throws(() => parseSshHost(bad), /use ssh:/, bad);
  }
});

t.test("requests reach a daemon's socket on another machine", { skip }, async t => {
  const call = withFakeSsh(t);
  const daemon = new FakeEngine();
  await daemon.start();
  t.teardown(() => daemon.close());
  const client = new ApiClient(`ssh://ann@m1:2222${daemon.socketPath}`);
  t.match(await client.get("/version"), { ApiVersion: "1.43" });
  const forDocker = await ask(String(await client.socketPath()), "GET", "/version");
  t.match(forDocker.body, { ApiVersion: "1.43" }, "another program can use the connection");
  const { args } = call();
  t.strictSame(args.slice(-6), ["-l", "ann", "-p", "2222", "--", "m1"]);
  const own = args[args.indexOf("-S") + 1] ?? "";
  t.ok(args.includes("ClearAllForwardings=yes"), "the user's own forwardings are left out");
  client.close();
  t.notOk(existsSync(dirname(own)), "the temporary folder is removed");
});

t.test("a lost connection is opened again", { skip }, async t => {
  const call = withFakeSsh(t);
  const daemon = new FakeEngine();
  await daemon.start();
  t.teardown(() => daemon.close());
  const client = new ApiClient(`ssh://m1${daemon.socketPath}`);
  t.teardown(() => client.close());
  await client.get("/version");
  const { pid } = call();
  process.kill(pid);
  t.match(await eventually(() => client.get("/version"), { what: "an answer" }), {
    ApiVersion: "1.43",
  });
  await eventually(() => client.get("/version").then(() => call().pid !== pid), {
    what: "another ssh program",
  });
});

t.test("ssh ends with the program that started it, also if that is killed", { skip }, async t => {
  const call = withFakeSsh(t);
  const folder = mkdtempSync(join(tmpdir(), "tied-ssh-"));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const module = join(import.meta.dirname, "../../../cli/ssh/program.ts");
  const text = `new (await import(${JSON.stringify(module)})).TiedSsh(["-M", "-F", "/dev/null", "-S", "${folder}/s", "--", "m1"], "${folder}");`;
  const program = spawn(process.execPath, ["--input-type=module", "-e", text]);
  await eventually(() => existsSync(join(folder, "s")), { what: "ssh runs" });
  program.kill("SIGKILL");
  const isGone = (): boolean => {
    try {
      return !process.kill(call().pid, 0);
    } catch {
      return true;
    }
  };
  await eventually(isGone, { what: "ssh has ended" });
  t.notOk(existsSync(folder), "its folder is removed");
});

t.test("an unreachable host is named", { skip }, async t => {
  withFakeSsh(t);
  const away = new ApiClient("ssh://away");
  await t.rejects(away.get("/version"), { message: /no connection to away: .*No route to host$/ });
  const stopped = new ApiClient("ssh://m1/tmp/no-such.sock");
  await t.rejects(stopped.get("/version"), { message: /nothing answers at \/tmp\/no-such.sock/ });
  stopped.close();
});

t.test("settings come from the account's folder, also with another HOME", { skip }, async t => {
  const call = withFakeSsh(t);
  const { HOME } = process.env;
  process.env["HOME"] = "/elsewhere";
  t.teardown(() => {
    process.env["HOME"] = HOME;
  });
  const options = { asks: false, acceptsNewKeys: true };
  await t.rejects(SshConnection.open(parseSshHost("ssh://away"), options));
  t.match(call().settings, `\nInclude "${userInfo().homedir}/.ssh/config"\n`);
});

t.test("commands run on a host behind a jump host", { skip }, async t => {
  withFakeSsh(t);
  const host = parseSshHost("ssh://root@inner?via=root@gate");
  const connection = await SshConnection.open(host, { asks: false, acceptsNewKeys: true });
  t.teardown(() => connection.close());
  t.strictSame(await connection.run("whoami"), { code: 0, stdout: "root\n", stderr: "" });
});

t.test("a node's label has no names that only one machine knows", { skip }, async t => {
  withFakeSsh(
    t,
    `User root
Host far
  HostName 10.0.0.5
Host far 10.0.0.6
  ProxyJump gate
Host gate
  HostName 10.0.0.1
  ProxyJump 203.0.113.7:2222
`,
  );
  const jump = "root@203.0.113.7:2222,root@10.0.0.1";
  t.strictSame(await routeTo(parseSshHost("ssh://far")), {
    address: "root@10.0.0.5",
    jump,
    alias: "far",
  });
  const urlOf = async (label: string): Promise<string> => {
    const Spec = { Role: "worker", Availability: "", Labels: { "swarmd.ssh": label } } as const;
    const node: ApiNode = {
      ID: "n",
      Version: { Index: 1 },
      CreatedAt: "",
      UpdatedAt: "",
      Status: { State: "" },
      Spec,
    };
    return sshUrl(await hostOf(node)).replace("/run/swarmd/swarmd.sock", "");
  };
  t.equal(await urlOf("root@10.0.0.5 via a as far"), "ssh://far");
  t.equal(
    await urlOf("root@10.0.0.6 via a"),
    "ssh://root@10.0.0.6",
    "the own jump host comes first",
  );
  t.equal(await urlOf("root@10.0.0.7 via a as other"), "ssh://root@10.0.0.7?via=a");
});

t.test("no connection gets more sessions than sshd allows", { skip }, async t => {
  withFakeSsh(t);
  const connection = await SshConnection.open(parseSshHost("ssh://joins"), {
    asks: false,
    acceptsNewKeys: false,
  });
  t.teardown(() => connection.close());
  const path = await connection.reach("/run/swarmd.sock");
  const clients = Array.from({ length: 11 }, () => connect(path));
  const names = await Promise.all(clients.map(async one => String(await once(one, "data"))));
  for (const one of clients) one.destroy();
  t.strictSame(
    [...Map.groupBy(names, String).values()].map(({ length }) => length),
    [8, 3],
  );
});
