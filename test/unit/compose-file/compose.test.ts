import { deepStrictEqual } from "node:assert";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import t, { type Test } from "tap";
import { addStackFileCommands } from "../../../cli/commands/stack-deploy.ts";
import type { Dict } from "../../../cli/compose-file/core/dict.ts";
import { printFile } from "../../../cli/compose-file/core/print.ts";
import { loadStackFiles } from "../../../cli/compose-file/files.ts";
import { readYaml } from "../../../cli/compose-file/yaml-read.ts";
import { writeYaml } from "../../../cli/compose-file/yaml-write.ts";
import { addCommands } from "../../../cli/program.ts";
import { registryAuth } from "../../../cli/stack/requests/registry-auth.ts";
import { splitShell } from "../../../src/base/shell-words.ts";
import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { csvFields } from "../../../src/model/text/csv-pairs.ts";
import {
  formatDuration,
  parseCpus,
  parseDuration,
  parseSize,
} from "../../../src/model/text/quantities.ts";
import { type Ran, runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { assertProperty } from "../../support/properties.ts";
import { RecordingSwarm, type SwarmWorld } from "../../support/recording-swarm.ts";

/** Tests what the comparison with docker (golden.test.ts) does not show. */
function folder(t: Test): string {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-stack-"));
  t.teardown(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

async function deploy(
  t: Test,
  input: string,
  world: SwarmWorld = {},
  flags: readonly string[] = [],
) {
  const dir = folder(t);
  const swarm = new RecordingSwarm(dir, world);
  await swarm.listen();
  t.teardown(() => swarm.close());
  const again = (file: string, words: readonly string[]): Promise<Ran> =>
    runProgram(
      swarm.socket,
      ["stack", "deploy", "-c", "-", ...words, "st"],
      (program, context) =>
        addStackFileCommands(program.command("stack"), context, { environment: {}, cwd: dir }),
      Buffer.from(file),
    );
  return { swarm, ran: await again(input, flags), again };
}

async function config(t: Test, input: string): Promise<Ran> {
  return runProgram(
    "/none",
    ["stack", "config", "-c", "-"],
    (program, context) =>
      addStackFileCommands(program.command("stack"), context, { environment: {}, cwd: folder(t) }),
    Buffer.from(input),
  );
}

t.test("after a failure, the finished steps are reported", async t => {
  const refused = { "POST /services/create": "no room" };
  const { ran } = await deploy(t, "services: {a: {image: a}}", { refused });
  t.equal(ran.error?.message, "failed to create service st_a: Error response from daemon: no room");
  t.match(ran.err, /^The stack is partly deployed\. Done: network st_default\. .*stack rm st$/m);
});

t.test("an empty variable is named before the error that it causes", async t => {
  const { ran } = await deploy(t, "services: {a: {image: 'a:$TAG', command: '$TAG $$Z'}}");
  t.equal(
    ran.error?.message,
    "standard input: line 1: invalid image reference for service a: invalid reference format",
  );
  t.strictSame(ran.err.match(/^The variable \S+ is not set/gm), ["The variable TAG is not set"]);
});

t.test("a file for docker compose alone says how to deploy it", async t => {
  for (const input of ["services: {a: {extends: b}}", "include: [b.yml]\nservices: {}"]) {
    const { ran } = await deploy(t, input);
    t.not(ran.error, null);
    t.match(ran.err, /does not support (?:extends|include)\. Use swarmd compose up/);
  }
});

t.test("an invalid file changes nothing", async t => {
  const input = "services: {a: {image: a}, b: {image: b, secrets: [none]}}";
  const { swarm, ran } = await deploy(t, input, {}, ["--prune"]);
  t.equal(ran.error?.message, 'standard input: line 1: service b: undefined secret "none"');
  t.strictSame(swarm.requests, []);
});

t.test(
  "a service that --prune cannot remove fails the command, after the other changes",
  async t => {
    const refused = { "DELETE /services/id-of-st_old": "not now" };
    const { swarm, again } = await deploy(t, "services: {old: {image: a}}", { refused });
    const { error } = await again("services: {web: {image: a}}", ["--prune"]);
    t.match(error, { message: /failed to remove service st_old: .*not now/ });
    const created = swarm.requests.filter(({ path }) => path === "/services/create");
    t.match(created.at(-1)?.body, { Name: "st_web" });
  },
);

t.test("keys that docker's command line loses are kept", async t => {
  const input = "services: {a: {image: a, oom_score_adj: -5, ulimits: {core: 0}}}";
  const { swarm } = await deploy(t, input);
  const create = swarm.requests.find(({ path }) => path === "/services/create");
  t.match(create?.body, {
    TaskTemplate: {
      ContainerSpec: { OomScoreAdj: -5, Ulimits: exactly([{ Name: "core", Soft: 0, Hard: 0 }]) },
    },
  });
});

t.test("an image can be mounted", async t => {
  const volume = "{type: image, source: b, target: /b, image: {subpath: c}}";
  const { swarm } = await deploy(t, `services: {a: {image: a, volumes: [${volume}]}}`);
  const create = swarm.requests.find(({ path }) => path === "/services/create");
  const mount = { Type: "image", Source: "b", Target: "/b", ImageOptions: { Subpath: "c" } };
  t.match(create?.body, { TaskTemplate: { ContainerSpec: { Mounts: exactly([mount]) } } });
});

const SHOP = `
services:
  app: { image: app, deploy: { replicas: 2 } }
`;

t.test("network_mode makes a companion", async t => {
  const log = "  log: { image: log, network_mode: 'service:app' }";
  const { swarm, ran } = await deploy(t, `${SHOP}${log}`);
  t.equal(ran.error, null);
  t.notMatch(ran.err, /network_mode/);
  const [, created] = swarm.requests.filter(({ path }) => path.includes("/services/create"));
  const body = created?.body as { readonly Labels: object; readonly TaskTemplate: object };
  t.match(body, {
    Name: "st_log",
    Labels: { "swarmd.with": "app" },
    TaskTemplate: { Networks: exactly([]) },
  });
  const refused = async (keys: string, why: RegExp): Promise<void> => {
    const other = await deploy(t, `${SHOP}  log: { image: log, ${keys} }`);
    t.match(other.ran.error?.message, why);
    t.strictSame(other.swarm.requests, [], "a refused file sends no request");
  };
  const shared = "network_mode: 'service:app'";
  await refused("network_mode: 'service:nothing'", /the file has no service "nothing"/);
  await refused("network_mode: 'service:log'", /a service cannot share its own network/);
  await refused(
    `${shared}, ports: ['80:80']`,
    /conflicts with ports: set ports on service app only/,
  );
  await refused(`${shared}, networks: [own]`, /conflicts with networks/);
  await refused(`${shared}, deploy: { replicas: 3 }`, /one task for each task of app/);
});

t.test("networks are created before secrets, configs and services", async t => {
  const dir = folder(t);
  const path = join(dir, "f");
  writeFileSync(path, "x");
  const objects = `secrets: {s: {file: ${path}}}\nconfigs: {c: {file: ${path}}}`;
  const { swarm } = await deploy(
    t,
    `services: {a: {image: a, secrets: [s], configs: [c]}}\n${objects}`,
  );
  const made = swarm.requests.filter(({ method }) => method === "POST").map(({ path }) => path);
  t.strictSame(made, [
    "/networks/create",
    "/secrets/create",
    "/configs/create",
    "/services/create",
    "/swarmd/v1/stacks/st/releases",
  ]);
});

t.test("YAML is read as by docker, and errors have a line number", async t => {
  const refuses = (text: string, why: RegExp): void => {
    t.throws(() => readYaml(text), { message: why });
  };
  refuses(
    "services:\n\ta: b\n",
    /^yaml: line 2: found character that cannot start any token \(a tab: use spaces\)$/,
  );
  refuses("a: b: c\n", /^yaml: line 1: mapping values are not allowed in this context$/);
  refuses("1: x\n", /^yaml: line 1: the key 1 is not a string: put it in quotes$/);
  refuses("a: [*b]\n", /unknown anchor 'b' referenced/);
  t.strictSame(readYaml("{a: 0400, b: 0o17, c: 1_000, d: yes, e: .5, f: ~, g: !!str 5}").dict, {
    a: 256,
    b: 15,
    c: 1000,
    d: "yes",
    e: 0.5,
    f: null,
    g: "5",
  });
  t.strictSame(
    readYaml("x: &x {a: 1, b: 1}\ny: &y {b: 2, c: 2}\nz: {<<: [*x, *y], c: 3}\n").dict["z"],
    {
      a: 1,
      b: 1,
      c: 3,
    },
  );
});

t.test("the growth of a file by aliases is limited", async t => {
  const lines = ["a0: &a0 [x,x,x,x,x,x,x,x,x,x]"];
  for (let i = 1; i < 9; i += 1) {
    lines.push(`a${i}: &a${i} [${Array.from({ length: 10 }, () => `*a${i - 1}`).join(",")}]`);
  }
  t.throws(() => readYaml(lines.join("\n")), { message: /excessive aliasing/ });
});

t.test("each alias counts once, with its content", async t => {
  const shared = ["x-base: &base", "  image: a", "  environment: {A: b, C: d}"];
  const services = Array.from({ length: 2_000 }, (_one, i) => `  s${i}: {<<: *base, user: "${i}"}`);
  const { dict } = readYaml([...shared, "services:", ...services].join("\n"));
  t.equal(Object.keys(dict["services"] ?? {}).length, 2_000);
  t.throws(() => readYaml("a: &a {b: *a}"), { message: "yaml: anchor 'a' value contains itself" });
  t.throws(() => readYaml("a: *b"), { message: "yaml: unknown anchor 'b' referenced" });
  t.strictSame(readYaml("a: &a 1\nb: *a\nc: &a 2\nd: *a").dict, { a: 1, b: 1, c: 2, d: 2 });
});

t.test("files of other editors and systems can be read", async t => {
  const text = "services: {web: {image: a, environment: {T: Grüße}}}\r\n";
  const utf16 = Buffer.from(`\ufeff${text}`, "utf16le");
  const read = async (bytes: Uint8Array): Promise<unknown> => {
    const deps = { environment: {}, cwd: folder(t), warn: () => undefined };
    const options = { files: ["-"], verb: "config" } as const;
    const file = await loadStackFiles(options, { ...deps, input: () => Promise.resolve(bytes) });
    return file.services["web"]?.["environment"];
  };
  const good = { "UTF-8": Buffer.from(text), "with a mark": Buffer.from(`\ufeff${text}`), utf16 };
  for (const [name, bytes] of Object.entries(good))
    t.strictSame(await read(bytes), { T: "Grüße" }, name);
  const lines = "services:\r  web:\r    image: a\r    environment: {T: Grüße}\r";
  t.strictSame(
    await read(Buffer.from(lines)),
    { T: "Grüße" },
    "lines that end with a carriage return are read",
  );
  t.strictSame(
    await read(Buffer.from(utf16).swap16()),
    { T: "Grüße" },
    "UTF-16 with the other byte order is read",
  );
  await t.rejects(read(Buffer.from(`# ok\n${text}`, "latin1")), {
    message: "standard input is not UTF-8 text (line 2): save it as UTF-8",
  });
  await t.rejects(read(Buffer.from(`${text}\0\0`)), {
    message: "yaml: line 2: control characters are not allowed",
  });
});

t.test("large whole numbers keep all digits", async t => {
  const long = "123456789012345678901234567890";
  const ran = await config(t, `services: {a: {image: a, environment: {N: ${long}, M: -${long}}}}`);
  t.match(ran.out, `"N": "${long}"`);
  t.match(ran.out, `M: "-${long}"`);
});

t.test("the output of docker compose can be read", async t => {
  const ran = await config(
    t,
    `name: shop
services:
  api:
    image: a
    command: null
    entrypoint: null
    depends_on: {db: {condition: service_healthy, required: true}, log: {condition: service_started}}
    env_file: [{path: none.env, required: false}]
    ports: [{mode: ingress, target: 80, published: "8080", protocol: tcp}]
  db: {image: b, healthcheck: {test: x}}
  log: {image: c}
`,
  );
  t.equal(ran.error, null);
  const depends = [
    "    depends_on:",
    ...["      db:", "        condition: service_healthy", "        required: true"],
    ...["      log:", "        condition: service_started", "        required: true"],
  ];
  t.match(ran.out, depends.join("\n"));
  t.match(ran.out, /published: 8080\n/);
});

t.test("options of docker compose for one machine are left out and named", async t => {
  const port = "{target: 80, published: '8080', name: http, app_protocol: http}";
  const { swarm, ran } = await deploy(
    t,
    `services: {a: {image: a, pull_policy: always, platform: linux/amd64, ports: [${port}]}}`,
  );
  t.equal(ran.error, null);
  const names = "platform, ports.app_protocol, ports.name, pull_policy";
  t.match(ran.err, `Ignoring options that have no effect in a stack: ${names}\n`);
  t.ok(swarm.requests.some(request => JSON.stringify(request).includes('"PublishedPort":8080')));
  const wrong = await config(t, "services: {a: {image: a, imgae: b}}");
  t.match(wrong.error?.message, "services.a Additional property imgae is not allowed");
});

t.test("a port stays at its address of the hosts", async t => {
  const labelOf = async (keys: string): Promise<unknown> => {
    const { swarm, ran } = await deploy(t, `services: {a: {image: a, ${keys}}}`);
    t.equal(ran.error, null);
    t.equal(ran.err.includes("gnoring"), false);
    const { body } = swarm.requests.find(({ path }) => path === "/services/create") ?? {};
    return (body as ServiceSpec).Labels?.["swarmd.publish.address"];
  };
  const long = "{mode: ingress, host_ip: 127.0.0.1, target: 80, published: '18123', protocol: tcp}";
  t.equal(await labelOf(`ports: [${long}]`), "18123=127.0.0.1");
  t.equal(await labelOf("ports: ['127.0.0.1:80:80', '443:443']"), "80=127.0.0.1");
  t.equal(await labelOf("ports: ['192.168.1.5:80:80', '[::1]:80:80']"), "80=192.168.1.5,80=::1");
  t.equal(
    await labelOf("ports: ['0.0.0.0:80:80', {host_ip: '::', target: 1}]"),
    "80=0.0.0.0,80=::,:1=0.0.0.0,:1=::",
  );
  const own = "deploy: {labels: {swarmd.publish.address: '80=10.0.0.0/24'}}";
  const both = "ports: ['127.0.0.1:80:80', '127.0.0.1:81:81']";
  t.equal(
    await labelOf(`${both}, ${own}`),
    "80=10.0.0.0/24,81=127.0.0.1",
    "the label of the user has priority over host_ip",
  );
  t.equal(await labelOf("ports: ['127.0.0.1::80']"), ":80=127.0.0.1");
  t.equal(await labelOf("ports: ['127.0.0.1:7000-7099:7000-7099']"), "127.0.0.1");
  t.equal(
    await labelOf("ports: ['0.0.0.0:5400-5499:5400-5499']"),
    "5432=0.0.0.0,5432=::",
    "a range fits",
  );
  const wrong = await config(t, "services: {a: {image: a, ports: [{target: 1, host_ip: here}]}}");
  t.match(wrong.error?.message, /invalid IP address: here/);
});

t.test("a task gets its address of a network", async t => {
  const labels = async (keys: string, network: string): Promise<string> => {
    const { swarm, ran } = await deploy(
      t,
      `services: {a: {image: a, networks: {n: {${keys}}}, ${network}`,
    );
    const { body } = swarm.requests.find(({ path }) => path === "/services/create") ?? {};
    const found = Object.entries((body as ServiceSpec).Labels ?? {});
    const own = found.filter(([key]) => key.startsWith("swarmd.network."));
    return [...own.map(words => words.join("=")), ran.err.trim()].join(" ").trim();
  };
  const subnet = "networks: {n: {ipam: {config: [{subnet: 10.9.0.0/24}]}}}";
  const both = "ipv4_address: 10.9.0.5, mac_address: '02:00:00:12:34:56'";
  t.equal(
    await labels(both, `}}\n${subnet}`),
    "swarmd.network.st_n.ipv4=10.9.0.5 swarmd.network.st_n.mac=02:00:00:12:34:56",
  );
  t.equal(
    await labels("ipv4_address: 10.8.0.5", `}}\n${subnet}`),
    "service a: ignoring ipv4_address: the file has no subnet with 10.8.0.5 for network n",
  );
  t.equal(
    await labels("ipv4_address: 10.9.0.5", `deploy: {replicas: 2}}}\n${subnet}`),
    "service a: ignoring ipv4_address: the service can have several tasks",
  );
});

t.test("a later file replaces a port, and loses none of another protocol", async t => {
  const dir = folder(t);
  const file = (name: string, ports: string): string => {
    writeFileSync(join(dir, name), `services: {a: {image: a, ports: [${ports}]}}`);
    return join(dir, name);
  };
  const deps = { environment: {}, cwd: dir, input: async () => Buffer.from(""), warn: t.fail };
  const files = [
    file("one", "'53:53', '53:53/udp', '80:80', {target: 5}, {target: 6}"),
    file("two", "'127.0.0.1:80:81', '[::1]:80:81'"),
  ];
  const loaded = await loadStackFiles({ files, verb: "config" }, deps);
  t.match(
    loaded.services["a"]?.["ports"],
    exactly([
      ...[{ target: 5 }, { target: 6 }],
      ...[
        { published: 53, protocol: "tcp" },
        { published: 53, protocol: "udp" },
      ],
      ...[
        { target: 81, host_ip: "127.0.0.1" },
        { target: 81, host_ip: "::1" },
      ],
    ]),
  );
});

t.test("limits of a service apply to its deployment", async t => {
  const file = `services:
  a: {image: a, mem_limit: 64m, cpus: 0.5, pids_limit: 100, mem_reservation: 32m}
  b: {image: b, mem_limit: 64m, pids_limit: -1, deploy: {resources: {limits: {memory: 1g}}}}
`;
  const ran = await config(t, file);
  t.equal(ran.error, null);
  const lines = ran.out.split("\n").map(line => line.trim());
  const limits = ['cpus: "0.5"', 'memory: "67108864"', "pids: 100", "reservations:"];
  t.strictSame(lines.slice(lines.indexOf("limits:") + 1).slice(0, limits.length), limits);
  t.ok(lines.includes('memory: "1073741824"'), "the limit below `deploy` has priority");
  t.notMatch(ran.out, /_limit/);
  const deployed = await deploy(t, file);
  t.notMatch(deployed.ran.err, /Ignoring/);
});

t.test("services start in the order of depends_on", async t => {
  const { swarm, ran } = await deploy(
    t,
    `services:
  api:
    image: a
    depends_on:
      step: {condition: service_completed_successfully}
      log: {condition: service_started, required: false}
      none: {condition: service_healthy, required: false}
  db: {image: b, healthcheck: {retries: 3}}
  log: {image: c}
  step: {image: a, depends_on: {db: {condition: service_healthy, restart: true}}}
  web: {image: a, depends_on: [log, api]}
`,
  );
  t.equal(ran.error, null);
  t.match(ran.err, /^step: depends_on: restart has no effect/m);
  const made = swarm.requests
    .filter(({ path }) => path === "/services/create")
    .map(({ body }) => body as ServiceSpec);
  t.strictSame(
    made.map(({ Name, Labels }) => `${Name} ${Labels?.["swarmd.after"]}`),
    [
      ...["st_db undefined", "st_step db:healthy", "st_log undefined"],
      ...["st_api step:completed,log:optional", "st_web log,api"],
    ],
  );
  t.strictSame(
    made[1]?.Mode,
    { ReplicatedJob: {} },
    "a service that others wait for to complete is a job",
  );
});

t.test("an impossible order is refused before any change", async t => {
  const on = (more: string): string => `{image: a, depends_on: ${more}}`;
  const healthy = "{db: {condition: service_healthy}}";
  const completed = "{db: {condition: service_completed_successfully}}";
  const cases: readonly (readonly [string, string])[] = [
    [`a: ${on("[b]")}`, 'service a: depends_on: undefined service "b"'],
    [`a: ${on("[a]")}`, "depends_on: service a would wait for itself"],
    [`a: ${on("[b]")}, b: ${on("[a]")}`, "depends_on: services a, b would wait for each other"],
    [`a: ${on(healthy)}, db: {image: b}`, "service a: depends_on: service db has no check"],
    [`a: ${on(healthy)}, db: {image: b, healthcheck: {disable: true}}`, "db has no check"],
    [`a: ${on(completed)}, db: {image: b, deploy: {mode: global}}`, "db never completes"],
    [`a: ${on("{db: {condition: soon}}")}, db: {image: b}`, "services.a.depends_on.db.condition"],
    [`a: ${on("{db: }")}, db: {image: b}`, "services.a.depends_on.db must be a mapping"],
    [
      `a: {image: a, depends_on: [db], deploy: {labels: {swarmd.after: db}}}, db: {image: b}`,
      "service a: depends_on and the label swarmd.after conflict: use one of them",
    ],
  ];
  for (const [services, expected] of cases) {
    const { swarm, ran } = await deploy(t, `services: {${services}}`);
    t.match(ran.error?.message, expected);
    t.strictSame(swarm.requests, [], services);
  }
});

t.test("all faults of a file are reported, each with its line", async t => {
  const faults = async (lines: readonly string[], verb = deploy): Promise<string> => {
    const { ran } = await verb(t, lines.join("\n"));
    return (ran.error?.message ?? "").replaceAll("standard input: ", "");
  };
  const form = [
    ...["services:", "  web:", "    imgae: a", "    ports: ['80:80', '99999:1']", "  db:"],
    ...["    image: [b]", "    environment: {A: 1}", "    deploy:", "      replicas: two"],
  ];
  t.strictSame((await faults(form)).split("\n"), [
    "line 3: services.web Additional property imgae is not allowed",
    "line 4: services.web.ports.1 Does not match format 'ports'",
    "line 6: services.db.image must be a string",
    "line 9: services.db.deploy.replicas must be a integer",
  ]);
  const variables = ["services:", "  a:", `    image: \${A:?name it}`, `    user: \${B:?who}`];
  t.match(await faults(variables), /^line 3: .*name it.*\nline 4: .*who/);
  const meaning = [
    ...["services:", "  a: {image: a, secrets: [x]}", "  b:", "    image: b", "    networks: [n]"],
  ];
  t.strictSame((await faults(meaning)).split("\n"), [
    'line 2: service a: undefined secret "x"',
    'line 3: service b: undefined network "n"',
  ]);
  t.equal(
    await faults(["services:", "  a: {image: A}", "  b:", "    image: b c"]),
    "line 2: invalid image reference for service a: invalid reference format: repository name " +
      "(library/A) must be lowercase\nline 4: invalid image reference for service b: invalid " +
      "reference format",
  );
});

t.test("keys that a stack cannot have are refused by name", async t => {
  const { error } = await config(t, "services: {a: {image: a, pre_start: [{command: b}]}}");
  t.match(
    error?.message,
    /^Configuration contains forbidden properties:\n\npre_start: Make the step/,
  );
  const jobs = await config(t, "services: {a: {image: a}}\njobs: {b: {image: b}}");
  t.match(jobs.error?.message, /\n\njobs: Make each job a service/);
});

t.test("!reset and !override change the values of earlier files", async t => {
  const dir = folder(t);
  const load = async (...texts: readonly string[]): Promise<Dict> => {
    const files = texts.map((text, i) => {
      writeFileSync(join(dir, `${i}.yml`), text);
      return join(dir, `${i}.yml`);
    });
    const input = async (): Promise<Uint8Array> => new Uint8Array();
    const deps = { environment: {}, cwd: dir, input, warn: t.fail };
    return (await loadStackFiles({ files, verb: "config" }, deps)).services["a"] ?? {};
  };
  const base = `services:
  a:
    image: a
    ports: ['80:80', '443:443']
    environment: [A=1, B=2]
    deploy: {replicas: 3, labels: {x: y}}
`;
  const reset = await load(base, "services: {a: {ports: !reset [], environment: {A: !reset }}}");
  t.equal(reset["ports"], undefined);
  t.strictSame(reset["environment"], { B: "2" });
  const other = await load(
    base,
    "services: {a: {ports: !override ['81:81'], deploy: !override {replicas: 1}}}",
  );
  t.match(other["ports"], exactly([{ published: 81 }]));
  t.equal((other["ports"] as readonly unknown[]).length, 1);
  t.strictSame(other["deploy"], { replicas: 1 });
  const alias = "x-none: &none !reset null\nservices: {a: {deploy: *none}}";
  t.equal((await load(base, alias))["deploy"], undefined);
  await t.rejects(load(base, "services: {a: {ports: [!reset '80:80']}}"), {
    message: /^services\.a\.ports: !reset and !override are for a whole list/,
  });
});

t.test("services belong to a stack while their profile is active", async t => {
  const text = `services:
  web: {image: a}
  tool: {image: a, profiles: [ops], env_file: missing.env, secrets: [own], depends_on: [db]}
  db: {image: a, profiles: [dev]}
secrets: {own: {file: missing}}
`;
  const made = ({ swarm }: { readonly swarm: RecordingSwarm }): readonly unknown[] =>
    swarm.requests
      .filter(({ path }) => path === "/services/create")
      .map(({ body }) => (body as ServiceSpec).Name);
  const without = await deploy(t, text);
  t.equal(without.ran.error, null);
  t.strictSame(made(without), ["st_web"]);
  t.match(without.ran.err, "profiles are not active: tool (ops), db (dev). Use --profile");
  t.strictSame(made(await deploy(t, text, {}, ["--profile", "dev"])), ["st_db", "st_web"]);
  const alone = text
    .replace("env_file: missing.env, secrets: [own], ", "")
    .replace("secrets: {own: {file: missing}}", "");
  const refused = await deploy(t, alone, {}, ["--profile", "ops"]);
  t.match(refused.ran.error?.message, 'undefined service "db": it needs --profile dev');
  t.strictSame(made(await deploy(t, alone, {}, ["--profile", "*"])), [
    "st_db",
    "st_tool",
    "st_web",
  ]);
  const deps = { cwd: folder(t), warn: () => undefined, input: async () => Buffer.from(text) };
  const environment = { COMPOSE_PROFILES: "test, dev" };
  const file = await loadStackFiles({ files: ["-"], verb: "config" }, { ...deps, environment });
  t.strictSame(Object.keys(file.services), ["db", "web"]);
});

t.test("values of an env_file that docker compose reads in another way are named", async t => {
  const dir = folder(t);
  const lines = ["A=b c", `Q="q"`, "", "S=s ", "C=c # note", "H=a#b", "OWN", ""];
  const told: string[] = [];
  const deps = {
    environment: { OWN: " mine " },
    cwd: dir,
    input: async () => Buffer.from("services: {a: {image: a, env_file: e.env, label_file: e.env}}"),
    warn: (line: string) => told.push(line),
  };
  for (const encoding of ["utf8", "utf16le"] as const) {
    writeFileSync(join(dir, "e.env"), `\ufeff${lines.join("\r\n")}`, encoding);
    const file = await loadStackFiles({ files: ["-"], verb: "config" }, deps);
    const values = { A: "b c", Q: '"q"', S: "s ", C: "c # note", H: "a#b", OWN: " mine " };
    t.strictSame(
      file.services["a"]?.["environment"],
      values,
      "environment values are those of `docker stack`",
    );
    const labels = { A: "b c", Q: "q", S: "s", C: "c", H: "a#b", OWN: "" };
    t.strictSame(file.services["a"]?.["labels"], labels, "labels are those of `docker compose`");
    t.match(
      told.pop(),
      /e\.env: quotes, .* docker compose: Q \(line 2\), S \(line 4\), C \(line 5\)$/,
    );
  }
  t.strictSame(told, []);
});

t.test("files are read as people copy them", async t => {
  const text = "services:\n  a:\n    image: a\n    user: b\n";
  const user = async (input: string): Promise<unknown> => {
    const ran = await config(t, input);
    return ran.error === null ? ran.out.includes("user: b") : `${ran.err}${ran.error.message}`;
  };
  t.equal(
    await user(`\n\`\`\`yaml\n${text}\`\`\`\n`),
    true,
    "a file inside a Markdown fence is read",
  );
  t.match(await user(text.replace("image: a", "image:\u00a0a")), /line 3 has a no-break space/);
  t.match(await user(text.replace("    user", "\tuser")), /line 4: .*\(a tab: use spaces\)/);
  const two = await config(t, `---\n${text}---\nservices: {b: {image: b}}\n`);
  t.match(two.err, "standard input: line 7: ignoring a second document");
});

t.test("keys with names of JavaScript's own properties are unknown keys", async t => {
  for (const key of ["__proto__", "constructor", "toString"]) {
    const { ran } = await deploy(t, `services: {a: {image: a, ${key}: b}}`);
    t.match(ran.error?.message, `Additional property ${key} is not allowed`);
  }
});

t.test("a printed file can be read again", async () => {
  const leaf = fc.oneof(fc.string(), fc.integer(), fc.boolean(), fc.constant(null));
  const value = fc.letrec(tie => ({
    node: fc.oneof(
      { depthSize: "small" },
      leaf,
      fc.array(tie("node"), { maxLength: 3 }),
      fc.dictionary(fc.string({ minLength: 1 }), tie("node"), { maxKeys: 3 }),
    ),
  })).node;
  const file = {
    version: "3.13",
    services: {},
    networks: {},
    volumes: {},
    secrets: {},
    configs: {},
  };
  await assertProperty(
    fc.property(value, one => {
      const text = writeYaml(printFile({ ...file, extras: { "x-a": one } }));
      // tap takes a key named `constructor` for the class of its object.
      deepStrictEqual(readYaml(text).dict["x-a"], structuredClone(one));
    }),
    { numRuns: 300, examples: [[{ "<<": [] }], [{ "two\nlines": 1 }], [{ constructor: [] }]] },
  );
});

t.test("durations, sizes and processors", async t => {
  await assertProperty(
    fc.property(fc.integer({ min: -1e15, max: 1e15 }), ns => {
      t.equal(parseDuration(formatDuration(ns)), ns);
    }),
  );
  t.equal(formatDuration(5_400e9), "1h30m0s");
  t.equal(parseSize("1.5 GiB"), 1_610_612_736);
  t.equal(parseCpus("0.001"), 1_000_000);
  t.equal(parseCpus("1e-3"), 1_000_000);
  t.strictSame(["0", "1k", "64m", "32 MB", "7b", "512Mi"].map(parseSize), [
    ...[0, 2 ** 10, 2 ** 26, 2 ** 25, 7, 2 ** 29],
  ]);
  t.throws(() => parseCpus("0.0000000001"), { message: "value is too precise" });
  t.throws(() => parseCpus("0.5.5"), { message: "failed to parse 0.5.5 as a rational number" });
  t.throws(() => parseSize("1ZB"), { message: "invalid suffix: 'zb'" });
  t.throws(() => parseDuration("5"), { message: 'time: missing unit in duration "5"' });
});

t.test("commands are split into words", async t => {
  t.strictSame(splitShell(`a "b \\" c"  'd e' f\\ g # said\nh`), ["a", 'b " c', "d e", "f g", "h"]);
  t.throws(() => splitShell("a\\"), { message: "EOF found after escape character" });
});

t.test("relative paths begin at the folder of the first file", async t => {
  const dir = folder(t);
  writeFileSync(join(dir, "one.yml"), "services: {a: {image: a, volumes: ['./x:/x']}}");
  const deps = {
    environment: {},
    cwd: "/somewhere",
    input: async () => Buffer.from("services: {b: {image: b, volumes: ['../y:/y']}}"),
    warn: () => t.fail("the file causes no warning"),
  };
  const one = join(dir, "one.yml");
  const both = await loadStackFiles({ files: [one, "-"], verb: "config" }, deps);
  t.match(both.services, {
    a: { volumes: exactly([{ source: join(dir, "x") }]) },
    b: { volumes: exactly([{ source: join(dir, "../y") }]) },
  });
  const alone = await loadStackFiles({ files: ["-"], verb: "config" }, deps);
  t.match(alone.services, { b: { volumes: exactly([{ source: "/y" }]) } });
});

t.test("credentials can come from a helper", async t => {
  const dir = folder(t);
  const program = join(dir, "docker-credential-test");
  const answer = JSON.stringify({ Username: "me", Secret: "word", ServerURL: "r.example" });
  writeFileSync(
    program,
    `#!/bin/sh\nread key\n[ "$key" = r.example ] && echo '${answer}' && exit 0\n` +
      "echo credentials not found in native keychain\nexit 1\n",
    { mode: 0o755 },
  );
  writeFileSync(join(dir, "config.json"), JSON.stringify({ credsStore: "test" }));
  const environment = { DOCKER_CONFIG: dir, PATH: `${dir}:/usr/bin:/bin` };
  const decode = async (image: string): Promise<unknown> =>
    JSON.parse(
      Buffer.from(await registryAuth(image, { environment, warn: t.fail }), "base64url").toString(),
    );
  t.strictSame(await decode("r.example/x"), {
    username: "me",
    password: "word",
    serveraddress: "r.example",
  });
  t.strictSame(await decode("other.example/x"), {});
});

t.test("several files in one flag are CSV, as in docker", async t => {
  t.strictSame(csvFields("a.yml,b.yml"), ["a.yml", "b.yml"]);
  t.strictSame(csvFields('"a,b.yml","c ""d"".yml",e'), ["a,b.yml", 'c "d".yml', "e"]);
  t.strictSame(csvFields("a,"), ["a", ""]);
  t.strictSame(csvFields(""), []);
  for (const bad of ['a"b', '"a"b', '"a', '"a",b"']) t.equal(csvFields(bad), null, bad);
});

t.test("credentials in DOCKER_AUTH_CONFIG win over the configuration", async t => {
  const home = folder(t);
  const auth = (text: string): { readonly auth: string } => ({ auth: btoa(text) });
  const stored = { "r.example": auth("file:1"), "s.example": auth("file:2") };
  mkdirSync(join(home, ".docker"));
  writeFileSync(join(home, ".docker", "config.json"), JSON.stringify({ auths: stored }));
  const userOf = async (image: string, variable: string): Promise<string> => {
    const told: string[] = [];
    const environment = { HOME: home, DOCKER_CONFIG: "", DOCKER_AUTH_CONFIG: variable };
    const deps = { environment, warn: (line: string) => told.push(line) };
    const { username } = JSON.parse(atob(await registryAuth(image, deps))) as { username: string };
    return [username, ...told].join(" ");
  };
  const variable = JSON.stringify({ auths: { "r.example": auth("ci:token") } });
  t.equal(await userOf("r.example/x", variable), "ci");
  t.equal(await userOf("s.example/x", variable), "file", "an empty DOCKER_CONFIG means ~/.docker");
  t.equal(await userOf("r.example/x", ""), "file");
  const plain = JSON.stringify({ auths: { "r.example": { username: "a", password: "b" } } });
  t.match(
    await userOf("r.example/x", plain),
    /^file ignoring .*AUTH_CONFIG: missing .* r\.example/,
  );
  t.match(await userOf("r.example/x", "{"), /^file ignoring the credentials in DOCKER_AUTH_CONFIG/);
  const helpers = JSON.stringify({ credHelpers: {} });
  t.match(await userOf("r.example/x", helpers), /^file ignoring .*: unknown field "credHelpers"/);
});

t.test("without -c, the compose file of the folder is used", async t => {
  const dir = folder(t);
  const show = () =>
    runProgram("/none", ["stack", "config"], (program, context) =>
      addStackFileCommands(program.command("stack"), context, { environment: {}, cwd: dir }),
    );
  const none = await show();
  t.match(none.error, { message: "Specify a Compose file (with --compose-file)" });
  t.match(none.err, /^This directory has no compose\.yaml, compose\.yml, /);
  for (const name of ["docker-compose.yml", "compose.yaml", "compose.override.yaml"]) {
    writeFileSync(join(dir, name), `services: {web: {image: "${name}"}}`);
  }
  const nameless = await runProgram("/none", ["stack", "deploy", "compose.yaml"], addCommands);
  t.match(nameless.error, { message: /: swarmd stack deploy -c compose\.yaml NAME$/ });
  const ran = await show();
  t.match(ran.out, /image: compose\.yaml/);
  const rest = "docker-compose.yml and compose.override.yaml";
  t.equal(ran.err, `Using compose.yaml, without ${rest}: add them with -c\n`);
});
