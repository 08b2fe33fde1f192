import { execFileSync } from "node:child_process";
import { rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t, { type Test } from "tap";
import { IGNORED_LABEL, SEED_LABELS } from "../../../src/model/project-files/file-traits.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { exactly } from "../../support/exactly.ts";
import { type Files, writeProject } from "../../support/project-files.ts";
import { ProjectHost } from "../../support/project-host.ts";

const UNDECIDED = /files differ from the deployed ones.*x-swarmd: {code: .*x-swarmd: {data: /s;

interface Declared {
  readonly data?: readonly string[];
  readonly code?: readonly string[];
  readonly volumes?: readonly string[];
}

/** A project that mounts one directory at `/m`. Files are named relative to it. */
async function aSite(t: Test, mounted: string, rules: string) {
  const host = new ProjectHost(writeProject(t, { "volumes/": "" }), "28.0.0");
  await host.start();
  t.teardown(() => host.close());
  const clone = (
    files: Files,
    { volumes = [`./${mounted}:/m`], ...own }: Declared = {},
  ): string => {
    const cwd = writeProject(t, {
      "compose.yaml": JSON.stringify({
        services: { app: { image: "a", volumes } },
        "x-swarmd": own,
      }),
      ".gitignore": rules,
      ...Object.fromEntries(
        Object.entries(files).map(([path, text]) => [`${mounted}/${path}`, text]),
      ),
    });
    execFileSync("sh", ["-c", "git init -q --template= && git add ."], { cwd });
    return cwd;
  };
  const start = async (specs: typeof host.deployed) => {
    host.deployed = specs;
    const container = await host.startTask(specs[0] ?? {});
    const seen = [...host.seenBy(container)].map(([path, text]) => [
      path.slice("/m/".length),
      text,
    ]);
    const write = (path: string) =>
      writeFileSync(host.placeOf(container, `/m/${path}`), "container");
    return { seen: Object.fromEntries(seen), write, specs };
  };
  const up = async (files: Files, declared?: Declared) => {
    const directory = clone(files, declared);
    const started = await start(await host.specsOf(directory));
    t.strictSame(
      await host.specsOf(directory),
      host.deployed,
      "a second deployment changes nothing",
    );
    return started;
  };
  /** Deploys with the labels that 0.6 has given the mount. */
  const upAsBefore = async (files: Files, labels: Readonly<Record<string, string>>) => {
    const specs = await host.specsOf(clone(files, { code: [`./${mounted}`] }));
    Object.assign(readService(specs[0]).mounts[0]?.VolumeOptions?.Labels ?? {}, labels);
    return start(specs);
  };
  return { host, clone, start, up, upAsBefore };
}

t.test("build output follows the project, and keeps what a container has changed", async t => {
  for (const mounted of ["dist", "web/dist/browser"]) {
    const { up } = await aSite(t, mounted, "dist");
    (await up({ "js/app": "1", conf: "1" })).write("conf");
    t.strictSame((await up({ "js/app": "2", conf: "2" })).seen, {
      "js/app": "2",
      conf: "container",
    });
  }
});

t.test("build output follows although the first checkout lacked it", async t => {
  const { up } = await aSite(t, "dist", "dist");
  await up({});
  for (const app of ["1", "2"]) t.strictSame((await up({ app })).seen, { app });
});

t.test("build output that is listed as data stays", async t => {
  const { up } = await aSite(t, "dist", "dist");
  await up({ app: "1" });
  t.strictSame((await up({ app: "2" }, { data: ["./dist"], code: ["./dist"] })).seen, { app: "1" });
  t.strictSame((await up({ app: "3" })).seen, { app: "1" }, "the cluster remembers it");
});

for (const { mounted, prefix, tracked } of [
  { mounted: "static/media", prefix: "", tracked: {} },
  { mounted: "static", prefix: "media/", tracked: { index: "" } },
]) {
  const files = (own: Files): Files => ({
    ...tracked,
    ...Object.fromEntries(Object.entries(own).map(([path, text]) => [prefix + path, text])),
  });
  const [first, second] = [files({ a: "1" }), files({ a: "2", b: "2" })];
  const listed = ["./static/media"];

  t.test(`other files need the user's word (mount of ${mounted})`, async t => {
    for (const key of ["data", "code"]) {
      const { host, up } = await aSite(t, mounted, "media");
      await up(first);
      t.strictSame((await up(files({}))).seen, first, "a checkout without them");
      await t.rejects(up(second), UNDECIDED);
      host.deployed = [];
      await t.rejects(up(second), /static\/media: a, b/, "after down");
      t.strictSame((await up(second, { [key]: listed })).seen, key === "code" ? second : first);
      t.strictSame(host.warnings, []);
    }
  });

  t.test(`a container's write makes it data (mount of ${mounted})`, async t => {
    const { host, up } = await aSite(t, mounted, "media");
    (await up(first)).write(`${prefix}b`);
    await up(first);
    t.strictSame(host.warnings, []);
    t.strictSame((await up(files({ a: "1", b: "2" }))).seen, files({ a: "1", b: "container" }));
    t.match(host.warnings.join(), /^.\/static\/media: not sent: b. It is data/);
    t.strictSame(host.withheld, [], "a file that was never sent is only named");
    await up(second);
    t.match(host.withheld, exactly([{ shown: "./static/media", files: exactly(["a"]) }]));
    t.strictSame((await up(second, { code: listed })).seen, files({ a: "2", b: "container" }));
  });

  t.test(`build output inside it follows alone (mount of ${mounted})`, async t => {
    const { up } = await aSite(t, mounted, "media");
    const version = (a: string, built: string) => files({ a, "x/assets/app": built });
    const { write } = await up(version("1", "1"));
    t.strictSame((await up(version("1", "2"))).seen, version("1", "2"));
    await t.rejects(up(version("3", "3")), UNDECIDED);
    write(`${prefix}b`);
    t.hasStrict((await up(version("3", "3"))).seen, version("1", "3"));
  });

  t.test(`it follows once it is mounted with :ro (mount of ${mounted})`, async t => {
    const { up } = await aSite(t, mounted, "media");
    await up(first);
    const volumes = prefix
      ? ["./static:/m", "./static/media:/m/media:ro"]
      : ["./static/media:/m:ro"];
    t.strictSame((await up(second, { volumes })).seen, second);
  });

  t.test(`a copy without a repository does not make it code (mount of ${mounted})`, async t => {
    const { host, clone, up } = await aSite(t, mounted, "media");
    await up(first);
    const copy = clone(second);
    rmSync(join(copy, ".git"), { recursive: true });
    await t.rejects(host.specsOf(copy), UNDECIDED);
  });
}

t.test("a volume that containers have filled is data, whatever this machine has", async t => {
  const { host, clone, up } = await aSite(t, "uploads", "uploads/*\n!.gitkeep");
  (await up({ ".gitkeep": "" })).write("a");
  for (const volumes of [["./uploads:/m:ro"], ["./uploads:/m"]]) {
    t.strictSame((await up({ ".gitkeep": "", a: "test" }, { volumes })).seen, { a: "container" });
    t.match(host.warnings.join(), /not sent: a\./);
  }
  t.strictSame(
    await host.specsOf(clone({ b: "test" }, { code: ["."] })),
    host.deployed,
    "also below code",
  );
  const linked = clone({});
  symlinkSync(writeProject(t, { a: "" }), join(linked, "uploads"));
  t.strictSame(await host.specsOf(linked), host.deployed);
});

t.test("build output that 0.6 has made data follows from its next change on", async t => {
  const { host, clone, start, up, upAsBefore } = await aSite(t, "dist", "dist");
  const { specs, write } = await upAsBefore({ app: "1", conf: "1" }, SEED_LABELS);
  write("conf");
  t.strictSame(await host.specsOf(clone({ app: "1", conf: "1" })), specs);
  for (const app of ["2", "3"]) {
    t.strictSame((await up({ app, conf: app })).seen, { app, conf: "container" });
    t.strictSame((await start(specs)).seen, { app: "1", conf: "container" }, "a rollback");
  }
});

t.test("a directory that 0.6 has updated by half is found, and completed", async t => {
  const { host, clone, up, upAsBefore } = await aSite(t, "wp", "core");
  const version = (n: string) => ({
    index: "",
    "core/version": n,
    "core/assets/a": n,
    "core/lib/a": n,
  });
  const labels = { [IGNORED_LABEL]: "core/lib" };
  const { specs } = await upAsBefore(version("1"), labels);
  t.strictSame(await host.specsOf(clone(version("1"))), specs);
  await upAsBefore(version("2"), labels);
  await t.rejects(up(version("2")), /wp\/core: lib\/a\n/);
  t.strictSame((await up(version("2"), { code: ["./wp/core"] })).seen, version("2"));
});

t.test("a directory that has always followed the project continues to", async t => {
  for (const tracked of [{}, { index: "" }]) {
    const { up, upAsBefore } = await aSite(t, "site", "css");
    await upAsBefore({ ...tracked, "css/all": "1" }, {});
    t.hasStrict((await up({ ...tracked, "css/all": "2" })).seen, { "css/all": "2" });
  }
});

t.test("if git fails, no new files are sent without the user's word", async t => {
  const { host, clone, up } = await aSite(t, "site", "uploads");
  const broken = (index: string, declared?: Declared) => {
    const directory = clone({ index, "uploads/a": "1" }, declared);
    writeFileSync(join(directory, ".git/index"), "damaged");
    return host.specsOf(directory);
  };
  await t.rejects(broken("1"), /in .\/site, because git has failed: .*index/);
  await up({ index: "1", "uploads/a": "1" });
  t.strictSame(await broken("1"), host.deployed);
  await t.rejects(broken("2"), /git has failed/);
  await t.resolves(broken("2", { code: ["./site"], data: ["./site/uploads"] }));
});
