import t from "tap";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { Agency } from "../lab/agency.ts";
import { api, labUnavailable, startLab, swarmd, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { s3Unavailable } from "../support/s3-server.ts";

t.setTimeout(NO_TIMEOUT);

const skip = labUnavailable() ?? s3Unavailable() ?? false;

t.test(
  "one command restores the volumes of a lost host",
  { skip, timeout: NO_TIMEOUT },
  async t => {
    const lab = await startLab(t, "lost-host", { managers: 1, workers: 1 });
    const agency = new Agency(lab);
    t.teardown(() => agency.close());
    const restore = (...flags: string[]) =>
      swarmd(agency.manager, ["volume", "restore", "w1", ...flags], { timeoutMs: 300_000 });
    await agency.open();
    await agency.run("node", "update", "--availability", "pause", "m1");
    await Promise.all([
      agency.deploy(1),
      agency.deploy(2),
      agency.deploy(3, { "swarmd.backup": "off" }),
      agency.deploy(4, { "swarmd.data": "standby" }),
      agency.run(
        "service",
        "create",
        "--name=plain",
        "--no-resolve-image",
        "--mount=source=loose,target=/data,readonly",
        "swarmd/app:1",
      ),
    ]);
    await agency.run("node", "update", "--availability", "active", "m1");
    const marks = await agency.marks(["p1_data", "p2_data"]);
    await agency.run("bucket", "backup");
    await agency.run("exec", "p4_store", "sh", "-c", "printf newer >/data/mark; sync /data/mark");
    const writtenMs = Date.now();
    await until("a verified standby that is newer than the backup", async () => {
      const all = await api<VolumeView[]>(agency.manager, "GET", "/swarmd/v1/volumes");
      return all.some(({ standby }) => standby?.verifiedAtMs && standby.atMs > writtenMs);
    });
    t.match(await restore("--yes"), { code: 1, stderr: /w1 is not down/ });

    const status = await agency.lose(lab.host("w1"));
    // A site is listed as down for as long as its task has not started on the other host.
    const isPassing = (next: string): boolean => /^(?:volume ls --all|ps p\d_web)$/.test(next);
    t.strictSame(
      status.match(/(?<=Next: swarmd ).*/g)?.filter(next => !isPassing(next)),
      ["node ps w1", "volume use --force m1/p4_data"],
      status,
    );
    await until("--json names each service", async () =>
      (await swarmd(agency.manager, ["status", "--json"])).stdout.includes("p3_store has 0 of 1"),
    );
    t.not((await restore()).code, 0);
    t.equal(
      (await agency.volumesOn(lab.host("w1"))).filter(name => name !== "loose").length,
      4,
      "nothing happens without an answer",
    );
    const first = await restore("--yes");
    t.comment(first.stdout + first.stderr);
    t.match(first, {
      code: 1,
      stdout:
        /loose is skipped: its service does not wait.*p1_data +backup .* ago.*p4_data +standby .* on m1/s,
      stderr: /p3_data is not restored: .*never had a backup/,
    });
    t.notMatch(first.stderr, "instead");
    t.strictSame(await agency.marks(["p1_data", "p2_data", "p4_data"]), [...marks, "newer"]);
    t.notMatch(
      (await restore("--yes")).stdout,
      /p[124]_data/,
      "a repetition leaves restored volumes alone",
    );
  },
);
