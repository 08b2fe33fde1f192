import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t from "tap";
import { findContext, impliedContext, writeContext } from "../../../cli/docker-contexts.ts";
import { withSetting } from "../../../cli/hosts/api-port.ts";
import { isApiAddr, isNetwork } from "../../../cli/hosts/core/flags.ts";
import { formatRoute, parseRoute } from "../../../cli/hosts/core/ssh-label.ts";
import { parseTargets, readHosts } from "../../../cli/hosts/targets.ts";

t.test("hosts come from arguments and lists, each once", async t => {
  const names = parseTargets(["root@a", "b:2222", "ssh://root@a"], "b:2222\nc\n", "ubuntu");
  t.strictSame(
    names.map(({ name }) => name),
    ["root@a", "ubuntu@b:2222", "ubuntu@c"],
  );
  t.match(names[1]?.ssh, { user: "ubuntu", host: "b", port: "2222" });
  t.throws(() => parseTargets([], "", ""), /no hosts/);
  t.throws(() => parseTargets(["-oProxyCommand=x"], "", ""), /invalid host/);
});

t.test("a list is text, or what Terraform prints", async t => {
  t.strictSame(readHosts("root@a # first\n\n# none\nb\n"), ["root@a", "b"]);
  t.strictSame(readHosts('["a", "b"]'), ["a", "b"]);
  t.strictSame(readHosts('{"web1": "a", "web2": "b"}'), ["a", "b"]);
  const outputs = { hosts: { sensitive: false, type: ["list", "string"], value: ["a", "b"] } };
  t.strictSame(readHosts(JSON.stringify(outputs)), ["a", "b"]);
  t.throws(() => readHosts('["a"'), /not valid JSON/);
  t.throws(() => readHosts("[1]"), /has 1, not a name/);
});

t.test("the label of a node has everything that ssh needs", async t => {
  const route = { address: "root@10.0.0.5:2222", jump: "bastion", alias: "web1" };
  t.equal(formatRoute(route), "root@10.0.0.5:2222 via bastion as web1");
  t.strictSame(parseRoute(formatRoute(route)), route);
  t.strictSame(parseRoute("a"), { address: "a", jump: "", alias: "" });
  for (const bad of ["", "-oProxyCommand=x", "a via -x", "a b"])
    t.equal(parseRoute(bad), null, bad);
});

t.test("commands use the only cluster among Docker's contexts, or the current one", async t => {
  const folder = mkdtempSync(join(tmpdir(), "swarmd-contexts-"));
  const { DOCKER_CONFIG, DOCKER_CONTEXT } = process.env;
  process.env["DOCKER_CONFIG"] = folder;
  delete process.env["DOCKER_CONTEXT"];
  t.teardown(() => {
    if (DOCKER_CONFIG === undefined) delete process.env["DOCKER_CONFIG"];
    else process.env["DOCKER_CONFIG"] = DOCKER_CONFIG;
    if (DOCKER_CONTEXT === undefined) delete process.env["DOCKER_CONTEXT"];
    else process.env["DOCKER_CONTEXT"] = DOCKER_CONTEXT;
    rmSync(folder, { recursive: true });
  });
  t.equal(impliedContext(), null);
  await writeContext({
    name: "desktop",
    host: "unix:///run/docker.sock",
    others: [],
    clusterId: "",
  });
  t.equal(impliedContext(), null, "the context of a plain Engine is not taken for a cluster");
  const prod = {
    name: "prod",
    host: "ssh://root@a/run/swarmd/swarmd.sock",
    clusterId: "c",
    others: ["ssh://root@b/run/swarmd/swarmd.sock"],
  };
  await writeContext(prod);
  t.strictSame(impliedContext(), prod);
  await writeContext({ ...prod, name: "test" });
  t.throws(() => impliedContext(), /add --context with one of prod, test/);
  process.env["DOCKER_CONTEXT"] = "prod";
  t.strictSame(impliedContext(), prod);
  t.equal(findContext("other"), null);
  delete process.env["DOCKER_CONTEXT"];
  writeFileSync(join(folder, "config.json"), "");
  t.throws(() => impliedContext(), { message: `cannot read ${folder}/config.json: ` });
});

t.test("--network and --api-addr take only what suits all hosts", async t => {
  t.strictSame(["10.0.0.0/16", "10.0.0.0", "fd00::/8", "10.0.0.0/33"].filter(isNetwork), [
    "10.0.0.0/16",
  ]);
  const addresses = [
    "0.0.0.0:2376",
    "[::]:443",
    "10.0.0.1:2376",
    "2376",
    "0.0.0.0:0",
    "0.0.0.0:70000",
  ];
  t.strictSame(addresses.filter(isApiAddr), ["0.0.0.0:2376", "[::]:443"]);
});

t.test("a setting is added to the daemon's file, which keeps all else", async t => {
  const set = (text: string): string | null => withSetting(text, "api-addr", "[::]:2376");
  const line = 'api-addr: "[::]:2376"\n';
  t.equal(set(""), line);
  t.equal(set("# api-addr: 0.0.0.0:2376\n"), `# api-addr: 0.0.0.0:2376\n\n${line}`);
  t.equal(set("log-level: warn # quiet"), `log-level: warn # quiet\n${line}`);
  t.equal(set("api-addr: 10.0.0.1:1\n"), line);
  t.equal(set(line), null);
  for (const bad of ["a: [", "- a"]) t.throws(() => set(bad), /not a valid list of settings/);
});
