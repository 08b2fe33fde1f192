import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Command } from "commander";
import t from "tap";
import { addServiceWriteCommands } from "../../../cli/commands/service-write.ts";
import type { CliContext } from "../../../cli/context.ts";
import { fakeDaemon, runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";

const OLD_OPTION = "no-new-privileges";

/** Values for flags that do not accept "1". */
const VALUES: Readonly<Record<string, string>> = {
  config: "other",
  "config-rm": "used",
  "credential-spec": "config://spec",
  device: "/dev/null",
  "device-rm": "/dev/old",
  "endpoint-mode": "dnsrr",
  "generic-resource": "gpu=1",
  "generic-resource-rm": "disk",
  gpus: "all",
  host: "web:10.0.0.1",
  "host-rm": "db",
  ipc: "private",
  mode: "global",
  mount: "type=volume,source=data,target=/data",
  "mount-rm": "/old",
  "network-rm": "used",
  pid: "host",
  "placement-pref": "spread=node.labels.rack",
  "placement-pref-rm": "spread=node.labels.zone",
  publish: "8080:80",
  "publish-rm": "443",
  "restart-condition": "none",
  "rollback-failure-action": "continue",
  "rollback-order": "start-first",
  secret: "other",
  "secret-rm": "used",
  "security-opt": "apparmor=unconfined",
  "security-opt-rm": OLD_OPTION,
  tmpfs: "/run",
  "tmpfs-rm": "/old",
  ulimit: "nofile=1024",
  "update-failure-action": "continue",
  "update-order": "start-first",
};

/** Values by the flag's placeholder. */
const VALUES_OF_KIND: Readonly<Record<string, string>> = { duration: "1s", "KEY=value": "A=1" };

/** A service that has what the flags `…-rm` remove. */
const SPEC = {
  Name: "web",
  Labels: {
    old: "",
    "swarmd.device": "/dev/old",
    "swarmd.tmpfs": "/old",
    "swarmd.security-opt": OLD_OPTION,
  },
  Mode: { Replicated: { Replicas: 3 } },
  EndpointSpec: { Ports: [{ TargetPort: 443, PublishedPort: 443, Protocol: "tcp" }] },
  TaskTemplate: {
    ContainerSpec: {
      Image: "app:1",
      Labels: { old: "" },
      Env: ["old=1"],
      Groups: ["old"],
      Sysctls: { old: "" },
      DNSConfig: { Nameservers: ["old"], Options: ["old"], Search: ["old"] },
      Hosts: ["10.0.0.2 db"],
      Mounts: [{ Type: "volume", Source: "old", Target: "/old" }],
      Secrets: [{ SecretID: "id-used", SecretName: "used", File: { Name: "used" } }],
      Configs: [{ ConfigID: "id-used", ConfigName: "used", File: { Name: "/used" } }],
      Ulimits: [{ Name: "old", Soft: 1, Hard: 1 }],
    },
    Networks: [{ Target: "id-used" }],
    Placement: {
      Constraints: ["old"],
      Preferences: [{ Spread: { SpreadDescriptor: "node.labels.zone" } }],
    },
    Resources: {
      Reservations: {
        GenericResources: [{ DiscreteResourceSpec: { Kind: "disk", Value: 1 } }],
      },
    },
  },
};

/** These flags change only the output, or what the daemon does anyway. */
const WITHOUT_EFFECT = ["no-resolve-image", "detach", "quiet", "timeout"];

interface Flag {
  readonly name: string;
  /** The placeholder of the value. Empty for a switch. */
  readonly placeholder: string;
}

function flagsOf(verb: string): readonly Flag[] {
  const service = new Command().enablePositionalOptions();
  addServiceWriteCommands(service, {} as CliContext);
  const options = service.commands.find(command => command.name() === verb)?.options ?? [];
  return options
    .filter(({ hidden }) => !hidden)
    .map(({ long, flags }) => {
      return { name: long?.slice(2) ?? "", placeholder: /<(.+)>$/.exec(flags)?.[1] ?? "" };
    })
    .filter(({ name }) => !WITHOUT_EFFECT.includes(name));
}

function sampleOf({ name, placeholder }: Flag): string {
  const own = VALUES[name] ?? VALUES[name.replace(/-add$/, "")];
  if (own !== undefined) return own;
  return name.endsWith("-rm") ? "old" : (VALUES_OF_KIND[placeholder] ?? "1");
}

t.test("each flag of service create and update changes the request", async t => {
  const dir = t.testdir();
  const envFile = join(dir, "env");
  writeFileSync(envFile, "A=1\n");
  writeFileSync(join(dir, "config.json"), "{}");
  process.env["DOCKER_CONFIG"] = dir;
  const named = [{ ID: "id-other", Spec: { Name: "other" } }];
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec: SPEC },
    "GET /secrets": named,
    "GET /configs": named,
    "GET /networks/1": { Id: "id-1" },
    "GET /networks/used": { Id: "id-used" },
    "POST /services/create": { ID: "id1" },
    "POST /services/id1/update": { Warnings: null },
  });
  const send = async (verb: string, ...flags: string[]): Promise<string> => {
    const words = ["service", verb, "-d", ...flags, verb === "create" ? "app:1" : "web"];
    const { error } = await runProgram(daemon.socket, words, (program, context) =>
      addServiceWriteCommands(program.command("service"), context),
    );
    const { method, url, body, auth } = daemon.seen.at(-1) ?? {};
    return error?.message ?? JSON.stringify({ method, url, body, auth });
  };
  for (const verb of ["create", "update"]) {
    const plain = await send(verb);
    t.match(plain, /"method":"POST"/);
    for (const option of flagsOf(verb)) {
      const { name, placeholder } = option;
      const value = name === "env-file" ? envFile : sampleOf(option);
      const flag = placeholder === "" ? [`--${name}`] : [`--${name}`, value];
      const more = name === "max-concurrent" ? ["--mode", "replicated-job"] : [];
      const changed = await send(verb, ...flag, ...(verb === "create" ? more : []));
      if (verb === "update" && name === "max-concurrent") {
        t.match(
          changed,
          /replicated-job/,
          "--max-concurrent is refused for services that are not jobs",
        );
        continue;
      }
      t.match(
        changed,
        /"method":"POST"/,
        `the command succeeds: service ${verb} ${flag.join(" ")}`,
      );
      t.ok(changed !== plain, `the flag --${name} of service ${verb} changes the request`);
    }
  }
  const missing = await send("create", "--env-file", "/no/such/file");
  t.equal(missing, "open /no/such/file: no such file or directory");
});

t.test("a later value of a flag replaces an earlier one as in docker", async t => {
  const off = { TaskTemplate: { ContainerSpec: { Healthcheck: { Test: ["NONE"] } } } };
  const daemon = await fakeDaemon(t, {
    "GET /services/web": { ID: "id1", Version: { Index: 7 }, Spec: { Name: "web", ...off } },
    "POST /services/create": { ID: "id1" },
    "POST /services/id1/update": { Warnings: null },
  });
  const containerOf = async (...words: string[]): Promise<object | undefined> => {
    const { error } = await runProgram(daemon.socket, ["service", ...words], (program, context) =>
      addServiceWriteCommands(program.command("service"), context),
    );
    t.equal(error, null);
    const { body } = daemon.seen.at(-1) ?? {};
    return (body as { TaskTemplate?: { ContainerSpec?: object } }).TaskTemplate?.ContainerSpec;
  };
  const twice = "--env A=1 --env B=2 --env A=3 --ulimit nofile=1 --ulimit nofile=2".split(" ");
  t.match(await containerOf("create", "-d", "--no-resolve-image", ...twice, "app:1"), {
    Env: exactly(["A=3", "B=2"]),
    Ulimits: exactly([{ Name: "nofile", Soft: 2, Hard: 2 }]),
  });
  const checked = await containerOf("update", "-d", "--health-retries", "3", "web");
  t.strictSame(checked, { Healthcheck: { Retries: 3 } }, "the image's check applies again");
});
