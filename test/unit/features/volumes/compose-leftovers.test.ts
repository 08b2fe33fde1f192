import { chmodSync, renameSync, symlinkSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { silentLogger as logger } from "../../../../src/base/logger.ts";
import { CopiedDirectories } from "../../../../src/features/volumes/host/copied-directories.ts";
import type { Engine } from "../../../../src/features/volumes/host/folders.ts";
import { OldContainers } from "../../../../src/features/volumes/host/old-containers.ts";
import { realClock } from "../../../../src/system/real.ts";
import { never } from "../../../support/control-calls.ts";
import { FolderEngine } from "../../../support/folder-engine.ts";
import { aTask } from "../../../support/tasks.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

t.test("an edit in a copied directory is reported until the volume has it", async t => {
  const dir = t.testdir({ data: { conf: { "app.ini": "old" }, db: "old" }, motd: "old" });
  const folders = new FolderEngine(join(dir, "docker"));
  const volume = folders.folder("shop_data");
  const [path, file] = [join(dir, "data"), join(dir, "motd")];
  for (const old of [join(path, "conf/app.ini"), join(path, "db"), file]) utimesSync(old, 1, 1);
  const deps = { engine: folders.engine, onChange: () => undefined, clock: realClock, logger };
  const open = () => new CopiedDirectories(join(dir, "list.json"), deps);
  const atMs = Date.now() - 10_000;
  await open().remember({ volume: "shop_data", path, atMs });
  const copied = open();
  const edits = async (name = "shop_data"): Promise<readonly string[]> => {
    const answer = await copied.answer({ kind: "directory-edits", volume: name }, never);
    return answer.edits.map(edit => edit.file);
  };
  writeFileSync(join(volume, "db"), "the service's writes");
  chmodSync(join(path, "db"), 0o600);
  t.strictSame(await edits(), []);
  writeFileSync(join(path, "conf/app.ini"), "new");
  t.strictSame(await edits(), ["conf/app.ini"]);
  symlinkSync(join(path, "conf"), join(volume, "conf"));
  t.strictSame(await edits(), ["conf/app.ini"], "no link of a container is followed");

  await copied.remember({ volume: "shop_motd", path: file, atMs });
  writeFileSync(file, "new");
  utimesSync(file, new Date(atMs + 1_000), new Date(atMs + 1_000));
  t.strictSame(await edits("shop_motd"), [""], "the volume is on another host");
  for (const content of ["new", "a later version"]) {
    writeFileSync(join(folders.folder("shop_motd"), "file"), content);
    t.strictSame(await edits("shop_motd"), [], `the volume has ${content}`);
  }
  renameSync(path, `${path}.old`);
  t.strictSame([await edits(), await copied.volumes()], [[], ["shop_motd"]]);
});

t.test("a host reports the containers of docker compose that would do harm", async t => {
  const one = (Id: string, State: string, policy: string, ExitCode = 0) => {
    const [project = "", service = ""] = Id.split("-");
    const Labels = {
      "com.docker.compose.project": project,
      "com.docker.compose.service": service,
      "com.docker.compose.oneoff": "False",
    };
    const Mounts = [
      { RW: true, Name: `${project}_${service}`, Source: "/v", Destination: "/data" },
    ];
    const HostConfig = { RestartPolicy: { Name: policy } };
    const inspected = { Image: Id, Config: { Labels }, HostConfig, State: { ExitCode } };
    return { Id, Names: [`/${Id}`], State, Labels, Mounts, inspected };
  };
  const all = [
    one("shop-db", "running", "always"),
    one("shop-web", "exited", "always"),
    one("shop-killed", "exited", "on-failure", 137),
    one("shop-named", "exited", "unless-stopped"),
    one("shop-done", "exited", "on-failure"),
    one("shop-idle", "exited", "unless-stopped"),
    one("shop-committed", "exited", "always"),
    one("blog-db", "running", "always"),
    one("blog-web", "exited", "always"),
  ];
  const inspect = (id: string) => all.find(({ Id }) => Id === id)?.inspected;
  const docker = {
    listContainers: async () => all,
    getContainer: (id: string) => ({ inspect: async () => inspect(id) }),
    getImage: (id: string) => ({
      inspect: async () => (id === "shop-committed" ? inspect(id) : {}),
    }),
  };
  const task = aTask({
    spec: { Name: "shop_db", Labels: { "com.docker.stack.namespace": "shop" } },
    container: { Mounts: [{ Type: "volume", Source: "shop_db", Target: "/data" }] },
  });
  const stop = new AbortController();
  const containers = new OldContainers({
    engine: { docker: () => docker } as unknown as Engine,
    tasks: () => [{ ...task, containerName: "shop-named" }],
    onChange: () => stop.abort(new Error("reported")),
    clock: new VirtualClock(),
    logger,
  });
  await t.rejects(containers.run(stop.signal), /reported/);
  t.strictSame(
    containers.harmful.map(({ service, harm }) => `${service} ${harm}`),
    [
      "shop_db runs",
      "shop_web starts by itself",
      "shop_killed starts by itself",
      "shop_named has the name",
    ],
  );
});
