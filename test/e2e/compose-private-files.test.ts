import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { labUnavailable, startLab } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** The files of a laptop that must not reach production, or must not stay there. */

const FILES = {
  "compose.yaml": `services:
  web: {build: ., init: true, command: sleep 1d, volumes: [".:/app", "./public:/www:ro"]}\n`,
  Dockerfile: "FROM busybox\nCOPY . /image\n",
  ".gitignore": "hot\n",
  "public/index": "",
  "public/hot": "",
};

t.setTimeout(NO_TIMEOUT);

t.test("keys and local files stay on the laptop", { skip: labUnavailable() ?? false }, async t => {
  const lab = await startLab(t, "private-files", {
    managers: 1,
    workers: 0,
    daemonArgs: ["--api-addr=0.0.0.0:2376"],
  });
  const dir = join(lab.dir, "shop");
  const sh = async (script: string): Promise<string> => {
    const command = ["env", "-C", dir, `HOME=${lab.dir}`, "sh", "-ec", `exec 2>&1\n${script}`];
    const { code, stdout } = await lab.host("m1").tryExec(command, { timeoutMs: 180_000 });
    if (code !== 0) throw new Error(stdout);
    return stdout;
  };
  const found = (name: string): Promise<string> =>
    sh(`swarmd compose exec -T web find /app /image /www -name '${name}'`);
  await mkdir(join(dir, "public"), { recursive: true });
  for (const [name, text] of Object.entries(FILES)) await writeFile(join(dir, name), text);
  await sh("git init -q; git add .");

  await t.rejects(sh("swarmd backup state"), /must not lie in the project/);
  await t.rejects(sh("swarmd access add ada --role view >ada.tar"), /with > ~\/ada.tar/);
  for (const command of ["join-token -q worker", "unlock-key"])
    await t.rejects(sh(`swarmd ${command} >token`), /with > ~\/token/);
  t.equal(await sh("swarmd access ls -q"), "");
  await sh(`mkdir ~/bucket; swarmd bucket set ~/bucket --recovery-file ~/1.private; swarmd bucket unset
    swarmd backup ~/2.private
    swarmd access add ada --role view --address m1:2376 >~/3.private
    swarmd join-token worker >~/4.private
    cp ~/*.private public`);
  const plan = await sh("swarmd compose up");
  t.equal(plan.match(/leaves out \S*\d\.private/g)?.length, 12, plan);
  t.equal(await found("*.private"), "");
  t.equal(await found("hot"), "/app/public/hot\n/image/public/hot\n/www/hot\n");
  t.match(await sh("rm public/*.private; swarmd compose up"), /No changes/);

  t.match(await sh("rm public/hot; swarmd compose up"), /removes public\/hot/);
  t.equal(await found("hot"), "");
  await t.rejects(sh("touch public/hot; swarmd compose up"), /\.\/public\/hot: new/);
});
