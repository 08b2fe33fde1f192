import t, { type Test } from "tap";
import { ApiError } from "../../../cli/client.ts";
import { addStackFileCommands } from "../../../cli/commands/stack-deploy.ts";
import type { StackApi } from "../../../cli/stack/requests/api.ts";
import { deployStack } from "../../../cli/stack/requests/deploy.ts";
import { errorMessage } from "../../../src/base/errors.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { HostRoutes } from "../../../src/model/service/host-routes.ts";
import { NO_STACK } from "../../support/cli-answers.ts";
import { type Ran, runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { type ManagerRig, managerRig } from "../../support/manager-rig.ts";

/** Deploys changed files of one stack to a manager. */
async function stack(
  t: Test,
  rig?: Pick<ManagerRig, "api">,
): Promise<(input: string, ...flags: readonly string[]) => Promise<Ran>> {
  const { api } = rig ?? (await managerRig(t));
  const args = ["stack", "deploy", "-c", "-", "--resolve-image", "never", "st"];
  return (input, ...flags) =>
    runProgram(
      api.socketPath,
      [...args, ...flags],
      (program, context) => addStackFileCommands(program.command("stack"), context),
      Buffer.from(input),
    );
}

t.test("a published port moves to another service of the stack", async t => {
  const deploy = await stack(t);
  await deploy(
    "services: {web: {image: a, ports: ['80:80']}, admin: {image: a, ports: ['81:80']}}",
  );
  const { error, out } = await deploy(
    "services: {web: {image: a, ports: ['81:80']}, admin: {image: a}, proxy: {image: a, ports: ['80:80']}}",
  );
  t.equal(error, null);
  t.strictSame(out.match(/st_\w+/g), ["st_admin", "st_web", "st_proxy"]);
});

t.test("a service that gives up a port is still deployed after those it waits for", async t => {
  const deploy = await stack(t);
  const job = "job: {image: a, deploy: {mode: replicated-job";
  await deploy(
    `services: {${job}, labels: {swarmd.cron: '@daily'}}}, web: {image: a, ports: ['80:80']}}`,
  );
  const waits = "depends_on: {job: {condition: service_completed_successfully}}";
  const { error, out } = await deploy(
    `services: {api: {image: a, ports: ['80:80']}, ${job}}}, web: {image: a, ${waits}}}`,
  );
  t.equal(error, null);
  t.strictSame(out.match(/st_\w+/g), ["st_job", "st_web", "st_api"]);
});

t.test("a service that changes its mode says what to do", async t => {
  const deploy = await stack(t);
  const waits = "depends_on: {step: {condition: service_completed_successfully}}";
  await deploy(`services: {step: {image: a}, web: {image: a, ${waits}}}`);
  const { error, err } = await deploy("services: {step: {image: a}, web: {image: a}}");
  t.match(error?.message, /service mode change is not allowed/);
  t.match(err, /st_step cannot change.*mode: replicated-job.*swarmd service rm st_step/);
});

t.test("a port that was open to everybody and is limited now is named", async t => {
  const deploy = await stack(t);
  const file = (port: string): string => `services: {db: {image: a, ports: ['${port}:7000']}}`;
  await deploy(file("5432"));
  const limited = await deploy(file("127.0.0.1:5432"));
  t.equal(limited.error, null);
  t.match(
    limited.err,
    /^service st_db: port 5432 will be published only on 127\.0\.0\.1\. Until now/m,
  );
  t.equal((await deploy(file("127.0.0.1:5432"))).err, "", "the warning is printed once");
});

t.test("a harmful change of one service is refused before any other changes", async t => {
  const asker = { ask: async () => ({}), progress: () => null, expected: () => null };
  const rig = await managerRig(t, { asker });
  const deploy = await stack(t, rig);
  const file = (directory: string): string =>
    `services: {app: {image: a}, db: {image: postgres, environment: [PGDATA=${directory}], ` +
    "volumes: ['db:/data'], deploy: {labels: [swarmd.data=keep]}}}\nvolumes: {db: {}}";
  const { error, out } = await deploy(file("/other"));
  t.match(error?.message, /^st_db would lose its database.*swarmd.data=disposable$/s);
  t.equal(out, "");
  t.equal((await deploy(file("/data/16"))).error, null);
});

t.test("a service that is no longer restarted is named", async t => {
  const deploy = await stack(t);
  t.equal((await deploy("services: {a: {image: a}}")).err, "");
  const no = "services: {a: {image: a, restart: 'no'}}";
  t.match((await deploy(no)).err, /^service st_a: its tasks will no longer be restarted/);
  t.equal((await deploy(no)).err, "");
});

t.test("Ctrl-C ends a deployment after the present step, and names what is done", async t => {
  const { api } = await managerRig(t);
  const interrupted = new AbortController();
  const args = ["stack", "deploy", "-c", "-", "--resolve-image", "never", "st"];
  const { error, out, err } = await runProgram(
    api.socketPath,
    args,
    (program, context) => {
      const tell = (text: string): void => {
        context.out(text);
        if (text.includes("service st_a")) interrupted.abort();
      };
      addStackFileCommands(program.command("stack"), {
        ...context,
        out: tell,
        interrupt: interrupted.signal,
      });
    },
    Buffer.from("services: {a: {image: a}, b: {image: b}}"),
  );
  t.match(error, { name: "AbortError" });
  t.notMatch(out, /st_b/);
  t.match(err, /^The stack is partly deployed\. Done: network st_default, service st_a\./m);
});

t.test("--prune removes nothing if the file cannot be deployed", async t => {
  const deploy = await stack(t);
  const config = (content: string): string => `configs: {c: {content: ${content}}}`;
  await deploy(`services: {old: {image: a}, web: {image: a, configs: [c]}}\n${config("x")}`);
  for (const rest of [
    "[x]}}\nconfigs: {x: {external: true}}",
    "[]}}\nnetworks: {default: {external: true, name: outer}}",
  ]) {
    const { error, out } = await deploy(`services: {web: {image: a, configs: ${rest}`, "--prune");
    t.not(error, null, rest);
    t.notMatch(out, /Removing service/);
  }
  t.match(await deploy(`services: {web: {image: a, configs: [c]}}\n${config("y")}`, "--prune"), {
    error: null,
    out: /Creating a new version of config st_c\nRemoving service st_old\nUpdating service st_web/,
  });
});

t.test("--prune keeps the services of other profiles", async t => {
  const deploy = await stack(t);
  const tool = "tool: {image: a, profiles: [ops]}";
  await deploy(`services: {web: {image: a}, old: {image: a}, ${tool}}`, "--profile", "ops");
  const { out } = await deploy(`services: {web: {image: a}, ${tool}}`, "--prune");
  t.strictSame(out.match(/Removing .*/g), ["Removing service st_old"]);
});

t.test("host names move between the services of a stack without a gap", async t => {
  const rig = await managerRig(t);
  const deploy = await stack(t, rig);
  await rig.ask("POST", "/swarmd/v1/edge/on", { json: {} });
  const file = (blue: string, green: string): string => {
    const site = (names: string) => `{image: a, deploy: {labels: {swarmd.host: "${names}"}}}`;
    return `services: {blue: ${site(blue)}, green: ${site(green)}}`;
  };
  await deploy(file("www.test", "next.test"));
  const owners: unknown[] = [];
  rig.store.onCommit(() => {
    const owner = new HostRoutes(rig.store.view).ownerOf("www.test")?.spec.Name;
    if (owners.at(-1) !== owner) owners.push(owner);
  });
  t.equal((await deploy(file("next.test", "www.test"))).error, null);
  t.equal((await deploy(file("next.test,www.test", "old.test"))).error, null);
  t.match((await deploy(file("old.test,www.test", "next.test,www.test"))).error, {
    message: /www.test belongs to service st_blue/,
  });
  t.strictSame(owners, ["st_green", "st_blue"]);
});

t.test("services exchange their published ports", async t => {
  const rig = await managerRig(t);
  const deploy = await stack(t, rig);
  const file = (ports: Readonly<Record<string, string>>, more = ""): string => {
    const services = Object.entries(ports).map(([name, port]) => {
      return `${name}: {image: a, ports: ['${port}:80']${name === "web" ? more : ""}}`;
    });
    return `services: {${services.join(", ")}}`;
  };
  const held = async (): Promise<unknown> => {
    const { body } = await rig.ask("GET", "/services");
    const services = body as readonly { readonly Spec: ServiceSpec }[];
    const ports = services.map(({ Spec }) => [
      Spec.Name?.slice(3),
      Spec.EndpointSpec?.Ports?.map(({ PublishedPort }) => PublishedPort).join(),
      Spec.Labels?.["swarmd.publish.address"],
    ]);
    return ports.map(words => words.join(" ").trim()).sort();
  };
  await deploy(file({ web: "80", admin: "81", log: "82" }));
  const two = await deploy(file({ web: "81", admin: "127.0.0.1:80", log: "82" }));
  t.equal(two.error, null);
  t.match(two.out, /^Exchanged published ports of services st_web, st_admin$/m);
  t.match(two.err, /^service st_admin: port 80/m);
  t.strictSame(await held(), ["admin 80 80=127.0.0.1", "log 82", "web 81"]);
  t.equal((await deploy(file({ web: "82", admin: "81", log: "80" }))).error, null);
  t.strictSame(
    await held(),
    ["admin 81", "log 80", "web 82"],
    "three services can exchange their ports in a circle",
  );
  const waits = ", depends_on: [admin]";
  const later = await deploy(file({ web: "83", admin: "82", log: "80" }, waits));
  t.equal(
    later.error,
    null,
    "ports can move although a service must wait for the one that takes its port",
  );
  t.strictSame(await held(), ["admin 82", "log 80", "web 83"]);
});

t.test("an update is sent again if only the version of the service has changed", async t => {
  const none = { networks: {}, volumes: {}, secrets: {}, configs: {}, extras: {} };
  const file = { ...none, version: "3.13", services: { a: { image: "a" } } };
  const run = async (changed: object): Promise<readonly unknown[]> => {
    const sent: unknown[] = [];
    const held = { ID: "id", Version: { Index: 1 }, Spec: { Name: "st_a", Labels: {} } };
    const api: StackApi = {
      get: async path => {
        if (path === "/info") return { Swarm: { ControlAvailable: true } };
        if (path === "/swarmd/v1/stacks/st") return NO_STACK;
        if (path === "/services/id") return { ...held, Version: { Index: 2 }, ...changed };
        return path === "/services" ? [held] : [];
      },
      find: async () => null,
      post: async (path, _body, query) => {
        if (path.startsWith("/services")) sent.push(query?.["version"]);
        if (query?.["version"] === 1) throw new ApiError(500, "update out of sequence");
        return {};
      },
      remove: async () => undefined,
    };
    const options = { stack: "st", prune: false, resolveImage: "never" } as const;
    const deps = {
      api,
      out: () => undefined,
      warn: () => undefined,
      readBytes: () => new Uint8Array(),
      lookUp: () => undefined,
      authOf: async () => null,
    };
    await deployStack(file, options, deps).catch(error => sent.push(errorMessage(error)));
    return sent;
  };
  t.strictSame(await run({}), [1, 2]);
  const other = { Spec: { Name: "st_a", Labels: { other: "user" } } };
  t.match(
    await run(other),
    exactly([1, /out of sequence/]),
    "the deployment does not overwrite the change of another client",
  );
});

t.test("a forgotten variable does not empty a deployed password", async t => {
  const deploy = await stack(t);
  const file = (image: string): string =>
    `services: {db: {image: ${image}, environment: {URL: 'db://ada:$STACK_WORD@db', NOTE: $STACK_NOTE}}}`;
  process.env["STACK_WORD"] = "k3Jx9";
  await deploy(file("a"));
  t.equal((await deploy(file("b"))).error, null, "a variable that was never set");
  delete process.env["STACK_WORD"];
  t.match((await deploy(file("c"))).error?.message, /lose its value without .*STACK_WORD/);
  Object.assign(process.env, { STACK_WORD: "", STACK_NOTE: "" });
  t.equal((await deploy(file("c"))).error, null);
});
