import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Test } from "tap";
import type { Lab } from "../../lab/lab.ts";
import { importProgram } from "../../lab/programs.ts";
import { must, until, untilRunning } from "../../support/e2e.ts";

/** Services start on a host that has never had their image, after Debian's registry has gone. */

export async function testLostRegistry(t: Test, lab: Lab): Promise<void> {
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const [app, idle] = ["127.0.0.1:5000/app:1", "127.0.0.1:5000/idle:1"];
  await importProgram("registry", [m1], ["registry"]);
  await m1.docker(["run", "-d", "--network", "host", "--name", "registry", "registry"]);
  for (const image of [app, idle]) {
    const container = await m1.docker(["create", "-e", `FROM=${image}`, "busybox", "sleep", "1d"]);
    await m1.docker(["commit", container.trim(), image]);
    await until("the registry takes the image", () => m1.docker(["push", image]));
    await m1.docker(["rmi", image]);
  }
  const dir = join(lab.dir, "blog");
  await mkdir(dir);
  await writeFile(
    join(dir, "compose.yaml"),
    `services: {app: {image: "${app}", init: true, volumes: [".:/files:ro"]}}`,
  );
  await must(m1, "node", "update", "--availability", "pause", "w1");
  await must(m1, "compose", "--project-directory", dir, "up");
  await m1.swarmDocker([
    "service",
    "create",
    "-d",
    "--init",
    "--replicas",
    "0",
    "--name",
    "idle",
    idle,
  ]);
  await until("the manager has an image that it does not run", () =>
    m1.docker(["images", "-q", "127.0.0.1:5000/idle"]),
  );
  await m1.docker(["rm", "-f", "registry"]);

  await must(m1, "node", "update", "--availability", "active", "w1");
  await must(m1, "node", "update", "--availability", "drain", "m1");
  await must(m1, "scale", "idle=1");
  for (const [service, image] of [
    ["blog_app", app],
    ["idle", idle],
  ] as const) {
    const id = await until(`${service} runs on w1`, () =>
      w1.docker(["ps", "-q", "-f", `name=${service}`]),
    );
    t.match(await w1.docker(["exec", id.trim(), "env"]), `FROM=${image}`);
  }

  const foreign = (
    await must(m1, "service", "inspect", "-f", "{{.Spec.TaskTemplate.ContainerSpec.Image}}", "idle")
  )
    .trim()
    .replace("/idle", "/other");
  await must(
    m1,
    "service",
    "create",
    "-d",
    "--restart-condition",
    "none",
    "--name",
    "other",
    foreign,
  );
  await until("the digest opens nothing under another name", async () =>
    (await must(m1, "service", "ps", "other")).includes("Rejected"),
  );

  await must(m1, "service", "rm", "idle");
  await until("the copy goes with its service", async () => {
    await must(m1, "image", "prune");
    return !(await must(m1, "image", "ls")).includes("/idle/");
  });
  t.match(
    await must(m1, "image", "ls"),
    /swarmd-copies\/\S+\/app\/.* m1, w1/,
    "the other copy stays",
  );
  await w1.stop();
  await w1.start();
  await must(m1, "service", "update", "--force", "blog_app");
  await untilRunning(m1, "blog_app", 1);

  await must(m1, "node", "update", "--availability", "active", "m1");
  await must(m1, "service", "rm", "other");
  await must(m1, "compose", "--project-directory", dir, "down", "-v");
}
