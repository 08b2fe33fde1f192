import { mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import t from "tap";
import type { LabHost } from "../lab/lab.ts";
import { census, labUnavailable, must, nodeOf, startLab, swarmd, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { buildRelease, RELEASES, releaseUnavailable } from "../support/releases.ts";

/** Volumes move and are imported while the leader and the nodes run different releases. */

const PRESENT = resolve(import.meta.dirname, "../../dist/swarmd.js");
t.setTimeout(NO_TIMEOUT);

/** A step of each downgrade: an earlier release takes these containers for users of the volumes. */
async function removeVolumeHolds(host: LabHost): Promise<void> {
  const ids = await host.docker(["ps", "-aqf", "label=swarmd.keeps-volumes"]);
  for (const id of ids.match(/\S+/g) ?? []) await host.docker(["rm", "-f", id]);
}

for (const release of RELEASES.slice(-1)) {
  const skip = labUnavailable() ?? (await releaseUnavailable(release)) ?? false;
  t.test(`beside release ${release.name}`, { skip }, async t => {
    const released = await buildRelease(release, join(t.testdir(), "release"));
    // The cluster's version stays that of the release, so its command does the work.
    process.env["SWARMD_BIN"] = released;
    const lab = await startLab(t, "mixed", { managers: 1, workers: 2 });
    const [m1, w1, w2] = [lab.host("m1"), lab.host("w1"), lab.host("w2")];
    const restartAs = async (program: string, ...hosts: readonly LabHost[]): Promise<void> => {
      process.env["SWARMD_BIN"] = program;
      for (const host of hosts) {
        await host.stop();
        if (program === released) await removeVolumeHolds(host);
        await host.start();
      }
      for (const { name } of lab.hosts())
        await until(
          `${name} is ready`,
          async () => (await nodeOf(m1, name)).Status.State === "ready",
        );
    };
    const inVolume = async (host: LabHost, name: string, script: string): Promise<string> => {
      const dir = await host.docker(["volume", "inspect", "-f", "{{.Mountpoint}}", name]);
      return host.exec(["sh", "-c", `cd "$1"; ${script}`, "sh", dir.trim()]);
    };
    const runsOn = ({ name }: LabHost): Promise<unknown> =>
      until(`db runs on ${name}`, async () => (await census(lab.hosts()))[0]?.host === name);
    const keep = ["--label", "swarmd.data=keep", "--mount", "source=db,target=/data"];
    const place = ["--constraint", "node.hostname==w1"];
    await must(m1, "service", "create", "--name", "db", ...keep, ...place, "swarmd/app:1");
    await must(m1, "service", "update", "--constraint-rm", "node.hostname==w1", "db");

    for (const [leader, nodes] of [
      [released, PRESENT],
      [PRESENT, released],
    ] as const) {
      const word = leader === PRESENT ? "new-leader" : "old-leader";
      await t.test(word, async t => {
        await restartAs(nodes, w1, w2);
        await restartAs(leader, m1);
        await inVolume(w1, "db", `printf ${word} >word`);
        for (const to of [w2, w1]) {
          // A node is still `ready` while it connects to the restarted leader.
          await until("the sessions", async () => {
            const { code, stderr } = await swarmd(m1, ["volume", "move", "--yes", "db", to.name]);
            if (/has no session|not available for new tasks/.test(stderr)) return false;
            t.equal(code, 0, stderr);
            return true;
          });
          await runsOn(to);
          t.equal(await inVolume(to, "db", "cat word"), word, `on ${to.name}`);
        }
        await mkdir(join(lab.dir, "in"), { recursive: true });
        await writeFile(join(lab.dir, "in/word"), word);
        const said = await must(m1, "volume", "import", "w2/copy", join(lab.dir, "in"));
        t.equal(await inVolume(w2, "copy", "cat word"), word, said);
        if (leader !== PRESENT) return;
        const again = await must(m1, "volume", "import", "w2/copy", join(lab.dir, "in"));
        const [replaced = ""] = /copy\.before-\S+/.exec(again) ?? [];
        t.equal(await inVolume(w2, replaced, "cat word"), word, "the earlier data is set aside");
      });
      await until("the stages are removed", async () => {
        const lists = await Promise.all([w1, w2].map(host => host.docker(["volume", "ls"])));
        return !/stage/.test(lists.join());
      });
    }
  });
}
