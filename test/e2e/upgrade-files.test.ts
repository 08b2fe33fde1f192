import { mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { census, disturbances, labUnavailable, nodeOf, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { buildRelease, RELEASES, releaseUnavailable } from "../support/releases.ts";

/** Build output that 0.5 has deployed loses its visible manifest, and goes on following the project. */

const PRESENT = resolve(import.meta.dirname, "../../dist/swarmd.js");
const FILE = `services:
  web: {image: busybox, init: true, command: sleep 1d, volumes: ["./dist:/dist"]}`;
t.setTimeout(NO_TIMEOUT);

for (const release of RELEASES.filter(({ name }) => name.startsWith("0.5.0"))) {
  const skip = labUnavailable() ?? (await releaseUnavailable(release)) ?? false;
  t.test(`the files of release ${release.name}`, { skip }, async t => {
    let program = await buildRelease(release, join(t.testdir(), "release"));
    process.env["SWARMD_BIN"] = program;
    const lab = await startLab(t, "upgrade-files", { managers: 1, workers: 1 });
    const [m1, w1] = [lab.host("m1"), lab.host("w1")];
    const dir = join(lab.dir, "shop");
    const sh = (script: string): Promise<string> =>
      m1.exec(
        [
          "env",
          "-C",
          dir,
          "sh",
          "-ec",
          `swarmd() { ${process.execPath} ${program} "$@"; }; ${script}`,
        ],
        { timeoutMs: 300_000 },
      );
    const inside = (command: string) =>
      until("web runs", () => sh(`swarmd compose exec -T web ${command}`));
    const deploy = async (version: string, when: string): Promise<void> => {
      await sh(`echo ${version} >dist/app; swarmd compose up`);
      t.equal(await inside("cat /dist/app"), `${version}\n`, when);
    };
    const upgrade = async (host: LabHost): Promise<void> => {
      const before = await census(lab.hosts());
      t.match(await inside("ls -A /dist"), ".swarmd-files.json");
      program = PRESENT;
      process.env["SWARMD_BIN"] = program;
      await host.stop();
      await host.start();
      await until("the manifest is gone", async () => (await inside("ls -A /dist")) === "app\n");
      await until("w1 is ready", async () => (await nodeOf(m1, "w1")).Status.State === "ready");
      t.same(await disturbances(lab, before), []);
    };
    await mkdir(join(dir, "dist"), { recursive: true });
    await writeFile(join(dir, "compose.yaml"), FILE);
    await sh("git init -q; echo dist >.gitignore; swarmd node update --availability pause w1");
    await deploy("v1", "with the release");
    await upgrade(m1);
    t.match(await sh("swarmd compose up"), "No changes");
    await deploy("v2", "after the upgrade");
    t.equal(
      await sh(
        "swarmd volume export m1/$(swarmd volume ls --format '{{.Name}}').replaced | tar -xO",
      ),
      "v1\n",
      "the untracked file is saved",
    );
    await sh("swarmd node update --availability active w1; swarmd volume move --yes ./dist w1");
    await deploy("v3", "after a move to a host with the release");
    await upgrade(w1);
    await sh(
      "swarmd compose stop; swarmd volume export ./dist >../dist.tar; swarmd volume import m1/./dist <../dist.tar",
    );
    await deploy("v4", "after an export and an import");
    t.equal(await inside("ls -A /dist"), "app\n");
  });
}
