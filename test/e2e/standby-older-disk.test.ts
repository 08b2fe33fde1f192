import { execFileSync } from "node:child_process";
import { dirname } from "node:path";
import t from "tap";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { api, labUnavailable, must, startLab, swarmd, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PATIENCE_MS } from "../support/standbys.ts";

/** The only manager boots from its provider's snapshot. Each of its two volumes gets one of the choices. */

const NAMES = ["newer", "older"];

t.setTimeout(NO_TIMEOUT);

t.test(
  "a disk that goes back in time",
  { skip: labUnavailable() ?? false, timeout: NO_TIMEOUT },
  async t => {
    const lab = await startLab(t, "older-disk", { managers: 1, workers: 1 });
    const m1 = lab.host("m1");
    const inside = (name: string, script: string) =>
      until(name, () => must(m1, "exec", name, "sh", "-c", `${script}; cat /data/log`));
    const untilCopied = (sinceMs = Date.now()) =>
      until(
        "the copies",
        async () => {
          const all = await api<VolumeView[]>(m1, "GET", "/swarmd/v1/volumes");
          return (
            all.filter(({ standby }) => (standby?.atMs ?? 0) > sinceMs).length === NAMES.length
          );
        },
        PATIENCE_MS,
      );
    const writeAndBoot = async (text: string, meanwhile: string) => {
      for (const name of NAMES) await inside(name, `echo ${text} >/data/log; sync /data/log`);
      await untilCopied();
      await untilCopied();
      await m1.poweroff();
      execFileSync("sh", ["-ec", meanwhile], { cwd: dirname(m1.paths.docker) });
      await m1.poweron();
    };
    await must(m1, "node", "update", "--availability", "pause", "w1");
    for (const name of NAMES) {
      const data = ["--label", "swarmd.data=standby", "--mount", `source=${name},target=/data`];
      await must(
        m1,
        "service",
        "create",
        "--name",
        name,
        "--no-resolve-image",
        ...data,
        "swarmd/app:1",
      );
    }
    await must(m1, "node", "update", "--availability", "active", "w1");
    await writeAndBoot("yesterday", "mkdir image; cp -a --sparse=always data docker image");
    await writeAndBoot("today", "rm -rf data docker; mv image/* .");

    const choices = ["volume use --force w1/newer", "volume use m1/older"];
    await until("the choices", async () => {
      const { stdout } = await swarmd(m1, ["status"]);
      return choices.every(choice => stdout.includes(choice));
    });
    for (const choice of choices) await must(m1, ...choice.split(" "));
    t.match([await inside("newer", ":"), await inside("older", ":")], [/today/, /yesterday/]);
    await untilCopied();
    const volumes = await must(m1, "volume", "ls", "--all");
    for (const [name, text] of [
      ["newer", "yesterday"],
      ["older", "today"],
    ] as const) {
      const [aside = ""] = new RegExp(`${name}\\.before-\\S+`).exec(volumes) ?? [];
      t.match(await must(m1, "volume", "export", aside), text, "the other data is kept");
    }
  },
);
