import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { silentLogger } from "../../src/base/logger.ts";
import { DockerEngine } from "../../src/engine/docker-engine.ts";
import { contentDigest } from "../../src/images/content.ts";
import { ImageStore } from "../../src/images/store.ts";
import { realClock } from "../../src/system/real.ts";
import { NEWEST_ENGINE, newestUnavailable } from "../lab/engines.ts";
import { findBusybox } from "../lab/images.ts";
import type { Lab, LabHost } from "../lab/lab.ts";
import { importProgram } from "../lab/programs.ts";
import {
  census,
  disturbances,
  labUnavailable,
  leaderOf,
  must,
  startLab,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { type ImageVariant, imageArchive } from "../support/image-archive.ts";
import { arrive, PEOPLE_PORT } from "../support/laptop.ts";

/**
 * Tests images that only one manager has. Where the newest Engine is prepared, some hosts keep their
 * images in containerd's store and others do not.
 */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

/** Builds an image that prints `text`, and waits. */
async function build(host: LabHost, image: string, text: string): Promise<void> {
  const input = `FROM busybox\nRUN echo ${text} > /text\nCMD ["sleep", "99999"]\n`;
  const env = { ...host.loginEnv(), DOCKER_BUILDKIT: "0" };
  const command = ["docker", "-H", `unix://${host.dockerSocketPath}`, "build", "-t", image, "-"];
  const { code, stderr } = await host.tryExec(command, { input, env });
  if (code !== 0) throw new Error(stderr);
}

async function load(
  host: LabHost,
  image: string,
  ...variants: readonly ImageVariant[]
): Promise<void> {
  const file = join(host.paths.dir, "image.tar");
  await writeFile(file, await imageArchive(image, ...variants));
  await host.docker(["load", "-i", file]);
}

const [OWN, OTHER] = process.arch === "x64" ? ["amd64", "arm64"] : ["arm64", "amd64"];

/** Moves the files of an Engine to a disk that has 50 MB left. */
const SMALL_DISK = `
mkdir "$1.small"
mount -t tmpfs -o size=$(($(du -sm "$1" | cut -f 1) + 50))m tmpfs "$1.small"
cp -a "$1/." "$1.small"
mount --bind "$1.small" "$1"
`;

/** The first large download from a manager goes silent, as if that host had lost power. */
const SILENCE_A_DOWNLOAD = `table inet silence {
  chain input {
    type filter hook input priority -10
    tcp sport 2377 ct mark != 77 ct bytes > 4000000 limit rate 1/hour burst 1 packets ct mark set 77
    tcp sport 2377 ct mark 77 counter drop
  }
}
`;

/** What the service's running containers on each host print. */
async function textsOf(
  lab: Lab,
  service: string,
  file = "/text",
): Promise<Readonly<Record<string, string>>> {
  const texts: Record<string, string> = {};
  for (const host of lab.hosts()) {
    const filter = `label=com.docker.swarm.service.name=${service}`;
    const ids = (await host.docker(["ps", "-q", "--filter", filter])).split("\n").filter(Boolean);
    const read = await Promise.all(ids.map(id => host.docker(["exec", id, "cat", file])));
    texts[host.name] = read.map(text => text.trim()).join(" ");
  }
  return texts;
}

t.test("an image that one manager has built", { skip }, async t => {
  const unprepared = newestUnavailable() ?? false;
  const engines = unprepared ? {} : { m2: NEWEST_ENGINE, w1: NEWEST_ENGINE };
  const daemonArgs = [`--api-addr=0.0.0.0:${PEOPLE_PORT}`];
  const lab = await startLab(t, "images", { managers: 3, workers: 2, engines, daemonArgs });
  const builder = lab.host("m1");
  const everywhere = (text: string): Record<string, string> =>
    Object.fromEntries(lab.hosts().map(({ name }) => [name, text]));

  await t.test("runs on all hosts, without a warning", async t => {
    // A host may have another image of this name, which must not run.
    await build(lab.host("w2"), "app:2", "wrong");
    await build(builder, "app:2", "first");
    const create = ["service", "create", "--mode", "global", "--stop-grace-period", "0s"];
    const socket = `unix://${builder.socketPath}`;
    const command = ["docker", "-H", socket, ...create, "--name", "web", "app:2"];
    const { code, stderr } = await builder.tryExec(command);
    t.equal(code, 0);
    t.match(stderr.trim(), /^manager m[23] has a copy of app:2: it survives a failure of m1$/);
    t.strictSame(await textsOf(lab, "web"), everywhere("first"));
  });

  await t.test(
    "an update to an image built a moment before, and back after `image prune`",
    async t => {
      await build(builder, "app:2", "second");
      await builder.swarmDocker(["service", "update", "--image", "app:2", "web"]);
      await until("the new image on all hosts", async () => {
        return Object.values(await textsOf(lab, "web")).every(text => text === "second");
      });
      for (const host of lab.hosts()) {
        if (host.name === builder.name) continue;
        const loads = (await readFile(host.logPath, "utf8")).match(/"layers":\d+/g) ?? [];
        t.equal(loads.at(-1), '"layers":1', `${host.name} got only the layer that is new`);
      }
      for (const host of lab.hosts()) await host.docker(["image", "prune", "--force"]);
      await must(builder, "service", "rollback", "web");
      await untilRunning(builder, "web", lab.hosts().length);
      t.strictSame(await textsOf(lab, "web"), everywhere("first"));
    },
  );
  await t.test("sent from another machine's Docker, listed, and removed when unneeded", async t => {
    const laptop = lab.host("w2");
    await build(laptop, "tool:1", "pushed");
    const env = { ...laptop.loginEnv(), DOCKER_HOST: `unix://${laptop.dockerSocketPath}` };
    const push = ["swarmd", "-H", `unix://${builder.socketPath}`, "image", "push"];
    t.equal(
      (await laptop.tryExec([...push, "tool:1", "tool:1"], { env })).stdout,
      "tool:1\ntool:1\n",
    );
    t.match(await laptop.tryExec([...push, "none:1"], { env }), { code: 1, stderr: /none:1/ });
    await must(
      builder,
      "service",
      "create",
      "--name",
      "tool",
      "--stop-grace-period",
      "0s",
      "tool:1",
    );
    t.match(await must(builder, "image", "ls"), /^tool:1\.swarmd-[0-9a-f]{12} +tool +m1/m);
    await must(builder, "service", "rm", "tool");
    await until("no image of the removed service", async () => {
      await must(builder, "image", "prune");
      return !(await must(builder, "image", "ls")).includes("tool:1");
    });
    t.equal(
      (await builder.docker(["images", "-q", "tool"])).trim(),
      "",
      "the pushed tag is gone too",
    );
    t.match(await must(builder, "image", "ls"), /^app:2\.swarmd-[0-9a-f]{12} +web +m1, /m);
  });

  await t.test(
    "without a container, it survives `image prune -a` on all hosts at once",
    async t => {
      const managers = ["m1", "m2", "m3"].map(name => lab.host(name));
      // Engines before 25 do not show StartInterval.
      const config = {
        Labels: { idle: "yes" },
        Volumes: { "/data": {} },
        ExposedPorts: { "80": {} },
        Healthcheck: { Test: ["NONE"], StartInterval: 1e9 },
      };
      await load(lab.host("m2"), "idle:1", { architecture: OWN, config });
      const create = ["service", "create", "--name", "idle", "--stop-grace-period", "0s"];
      await must(lab.host("m2"), ...create, "--replicas", "0", "idle:1");
      const keepers = (host: LabHost): Promise<string> =>
        host.docker(["ps", "-aq", "--filter", "label=idle"]);
      for (const host of managers) {
        await until(`${host.name} keeps the image`, async () => (await keepers(host)) !== "");
        const id = await host.docker(["inspect", "-f", "{{.Image}}", (await keepers(host)).trim()]);
        // Of an image in use, the Engine prunes all tags but the last one.
        await host.docker(["tag", id.trim(), "last:1"]);
        t.equal(await host.docker(["volume", "ls", "-q"]), "");
      }
      const prune = ["image", "prune", "-af", "--filter", "label=idle"];
      await Promise.all(lab.hosts().map(host => host.docker(prune)));
      await must(
        builder,
        "service",
        "update",
        "--replicas",
        "2",
        "--constraint-add",
        "node.role==worker",
        "idle",
      );
      await must(builder, "service", "rm", "idle");
      for (const host of managers) {
        await until(`${host.name} lets it go`, async () => (await keepers(host)) === "");
      }
    },
  );

  await t.test("for another platform, it is refused before a task stops", async t => {
    const before = await census(lab.hosts());
    for (const host of [builder, lab.host("m2")]) {
      await load(host, "mac:1", { architecture: OTHER });
      const update = [
        "-H",
        `unix://${host.socketPath}`,
        "service",
        "update",
        "--image",
        "mac:1",
        "web",
      ];
      for (const program of ["swarmd", "docker"]) {
        const stderr = `image mac:1 is for linux/${OTHER}, which no node of this service can run`;
        t.match(await host.tryExec([program, ...update]), { code: 1, stderr });
      }
    }
    t.strictSame(await disturbances(lab, before), []);
  });

  await t.test("containerd's store", { skip: unprepared }, async t => {
    const host = lab.host("m2");
    await load(host, "both:1", { architecture: OWN }, { architecture: OTHER });
    const deps = { clock: realClock, logger: silentLogger };
    const store = new ImageStore(
      new DockerEngine({ socketPath: host.dockerSocketPath }, deps),
      deps,
    );
    const { signal } = new AbortController();
    const [own] = JSON.parse(await host.docker(["image", "inspect", "both:1"]));
    const other = `both:1@${contentDigest({ ...own, Architecture: OTHER })}`;
    t.match(
      await store.find(other, signal),
      { Architecture: OTHER },
      "it has the digest of each platform",
    );
    const unpacked = (await readFile(await findBusybox())).length;
    t.ok(
      (await store.sizeOf(own, signal)) >= unpacked,
      `the size is not the packed one, ${own.Size}`,
    );
  });

  await t.test("`deploy` pushes images of its project, and no others", async t => {
    const { home } = await arrive(lab, builder, "ann", ["deploy", "--project", "shop"]);
    for (const [laptop, manager] of [
      [lab.host("w1"), builder],
      [lab.host("w2"), lab.host("m2")],
    ] as const) {
      const env = { ...laptop.loginEnv(), DOCKER_HOST: `unix://${laptop.dockerSocketPath}` };
      const withKey = {
        ...env,
        DOCKER_TLS_VERIFY: "1",
        DOCKER_CERT_PATH: join(home, "tls/docker"),
      };
      const port = ["-H", `tcp://${manager.addr}:${PEOPLE_PORT}`];
      const image = `shop_web:${laptop.name}`;
      await build(laptop, image, laptop.name);
      await laptop.docker(["tag", image, "blog_web:1"]);
      const file = join(laptop.paths.dir, "both.tar");
      await laptop.docker(["save", "-o", file, image, "blog_web:1"]);
      t.match(await laptop.tryExec(["docker", ...port, "load", "-i", file], { env: withKey }), {
        code: 1,
        stderr: /ann may not push blog_web:1: use a name in your project/,
      });
      t.equal(await manager.docker(["images", "-q", "blog_web"]), "");
      // As users.md sets it up, docker's current context is the cluster.
      const own = { ...laptop.loginEnv(), DOCKER_HOST: "", DOCKER_CONFIG: home };
      await laptop.exec(
        ["docker", "context", "create", laptop.name, "--docker", `host=${env.DOCKER_HOST}`],
        { env: own },
      );
      const push = ["swarmd", ...port, "image", "push"];
      const asAnn = {
        env: { ...withKey, DOCKER_HOST: "", DOCKER_CONFIG: home, DOCKER_CONTEXT: "ann" },
      };
      t.match(await laptop.tryExec([...push, "blog_web:1"], asAnn), {
        code: 1,
        stderr: /may not push/,
      });
      t.match(await laptop.tryExec([...push, image], asAnn), { code: 0, stderr: /^$/ });
      t.equal(await manager.docker(["run", "--rm", image, "cat", "/text"]), `${laptop.name}\n`);
    }
  });

  await t.test("an image of a registry that does not answer goes to no other host", async t => {
    // The hosts have different image stores, where the newest Engine is prepared.
    for (const owner of [builder, lab.host("m2")]) {
      await importProgram("registry", [owner], ["registry"]);
      const registry = ["run", "-d", "--network", "host", "--name", "registry", "registry"];
      await owner.docker(registry);
      const image = `127.0.0.1:5000/${owner.name}:1`;
      await owner.docker(["tag", "busybox", image]);
      await until("the registry takes the image", async () => {
        const command = ["docker", "-H", `unix://${owner.dockerSocketPath}`, "push", image];
        return (await owner.tryExec(command)).code === 0;
      });
      await owner.docker(["rm", "-f", "registry"]);
      const create = ["service", "create", "-d", "--mode", "global", "--name", owner.name];
      await owner.swarmDocker([...create, "--restart-condition", "none", image, "sleep", "99999"]);
      await until("every task has started or failed", async () => {
        const states = await must(
          owner,
          "service",
          "ps",
          "--format",
          "{{.CurrentState}}",
          owner.name,
        );
        return (states.match(/^(Running|Rejected)/gm) ?? []).length === lab.hosts().length;
      });
      const ran = Object.entries(await textsOf(lab, owner.name, "/etc/hostname")).filter(
        ([, id]) => id,
      );
      t.strictSame(
        ran.map(([host]) => host),
        [owner.name],
      );
      await must(owner, "service", "rm", owner.name);
    }
  });

  await t.test("is fetched again if its sender goes silent", async t => {
    const taker = lab.host("w2");
    await taker.exec(["nft", "-f", "-"], { input: SILENCE_A_DOWNLOAD });
    await build(builder, "large", "$(head -c 8000000 /dev/urandom >/noise)");
    const create = "service create --name large --stop-grace-period 0s --timeout 3m".split(" ");
    await must(builder, ...create, "--constraint", "node.hostname==w2", "large");
    t.match(await taker.exec(["nft", "list", "table", "inet", "silence"]), /counter packets [1-9]/);
    await must(builder, "service", "rm", "large");
  });

  await t.test("comes from another manager when the builder has no power", async t => {
    await build(builder, "app:3", "third");
    const at = (host: string): string[] => ["--constraint-add", `node.hostname==${host}`];
    const create = ["service", "create", "--name", "one", "--stop-grace-period", "0s"];
    await builder.swarmDocker([...create, "--constraint", "node.hostname==w1", "app:3"]);
    await builder.poweroff();
    const other = lab.host("m2");
    await leaderOf(lab, [other, lab.host("m3")]);
    const change = ["--constraint-rm", "node.hostname==w1", ...at("w2")];
    await must(other, "service", "update", ...change, "one");
    const id = await lab.host("w2").docker(["ps", "-q", "--filter", "name=one."]);
    t.equal(await lab.host("w2").docker(["exec", id.trim(), "cat", "/text"]), "third\n");
    const again = ["service", "create", "--name", "two", "--timeout", "60s", "app:3"];
    t.match(await other.tryExec(["swarmd", ...again]), { code: 0 }, "also for a new service");
    await must(other, "service", "rm", "two");
  });

  await t.test("is refused by a host whose disk is full, which runs on", async t => {
    const [manager, full] = [lab.host("m3"), [lab.host("w1"), lab.host("w2")]];
    await Promise.all(
      full.map(async host => {
        await host.stopEngine();
        await host.exec(["sh", "-ec", SMALL_DISK, "sh", host.paths.docker]);
        await host.startEngine();
      }),
    );
    await untilRunning(manager, "one", 1);
    const before = await census(full.slice(1));
    await build(manager, "app:4", "fourth");
    const create = ["service", "create", "-d", "--name", "late", "--restart-condition", "none"];
    await must(
      manager,
      ...create,
      "--mode",
      "global",
      "--constraint",
      "node.role==worker",
      "app:4",
    );
    const errors = ["service", "ps", "--no-trunc", "--format", "{{.Error}}", "late"];
    const reason =
      /^"not enough disk space for the image app:4: it needs \d+ MB in (.*), \d+ MB are free"$/gm;
    const folders = async (): Promise<string[]> =>
      [...(await must(manager, ...errors)).matchAll(reason)].map(([, folder = ""]) => folder);
    await until("the tasks say why", async () => (await folders()).length === full.length);
    const ofContainerd = (await folders()).filter(folder => folder.includes("containerd"));
    t.equal(ofContainerd.length, unprepared ? 0 : 1, "containerd's own folder counts");
    t.strictSame(await disturbances(lab, before), []);
  });
});
