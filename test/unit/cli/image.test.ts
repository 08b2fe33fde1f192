import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import t, { type Test } from "tap";
import { addImageCommands } from "../../../cli/commands/image.ts";
import { writeContext } from "../../../cli/docker-contexts.ts";
import { type Ran, runProgram } from "../../support/cli-rig.ts";

/**
 * The archive of an image is the name of the context that has saved it. The default Engine has no images.
 * As the real program does, `save` outlives SIGTERM while it waits for its reader.
 */
const DOCKER = `#!/bin/sh
where=\${DOCKER_HOST:-$DOCKER_CONTEXT}
case "$1 $where $*" in
  version\\ tcp://*) echo Engine; echo swarmd ;;
  version*) echo Engine ;;
  image\\ default*) echo "No such image" >&2; exit 1 ;;
  image*) echo '[{}]' ;;
  save*large) trap '' TERM; exec head -c 100000000 /dev/zero ;;
  save*broken) echo "layer is missing" >&2; exit 1 ;;
  save*) printf %s "$where" ;;
esac
`;

interface Pushed extends Ran {
  /** What the daemon has got. */
  readonly archive: string;
}

/** Pushes to a daemon that gives this answer, or refuses at once for null. */
async function push(
  t: Test,
  image: string,
  answer: string | null,
  env: NodeJS.ProcessEnv,
): Promise<Pushed> {
  const folder = mkdtempSync(join(tmpdir(), "swarmd-docker-"));
  const before = { ...process.env };
  Object.assign(process.env, { DOCKER_HOST: "", DOCKER_CONTEXT: "", ...env });
  Object.assign(process.env, { PATH: `${folder}:${before["PATH"]}`, DOCKER_CONFIG: folder });
  writeFileSync(join(folder, "docker"), DOCKER, { mode: 0o755 });
  await writeContext({ name: "desktop", host: "unix:///docker.sock", others: [], clusterId: "" });
  await writeContext({ name: "shop", host: "ssh://m1", others: [], clusterId: "c" });
  let archive = "";
  const daemon = createServer(async (request, response) => {
    if (answer !== null) archive = await text(request);
    response.writeHead(answer === null ? 403 : 200).end(answer ?? '{"message": "not yours"}');
  });
  await once(daemon.listen(join(folder, "s")), "listening");
  t.teardown(() => daemon.close().closeAllConnections());
  try {
    const ran = await runProgram(join(folder, "s"), ["image", "push", image], addImageCommands);
    return { ...ran, archive };
  } finally {
    for (const name of Object.keys(process.env)) if (!(name in before)) delete process.env[name];
    Object.assign(process.env, before);
    rmSync(folder, { recursive: true });
  }
}

const LOADED = '{"stream":"Loaded image: app:2\\n"}\r\n';
const DESKTOP = { DOCKER_CONTEXT: "desktop" };

t.test("image push sends this machine's image, also if docker uses a cluster", async t => {
  for (const env of [
    DESKTOP,
    { DOCKER_CONTEXT: "shop" },
    { DOCKER_HOST: "unix:///run/swarmd/swarmd.sock" },
    { DOCKER_HOST: "tcp://m1:2376" },
  ]) {
    t.match(await push(t, "app:2", LOADED, env), {
      out: "app:2\n",
      error: null,
      archive: "desktop",
    });
  }
  const builder = { DOCKER_HOST: "ssh://builder" };
  t.match(await push(t, "app:2", LOADED, builder), { archive: "ssh://builder" });
});

t.test("image push ends with the reason of each failure", async t => {
  for (const [image, answer, env, message] of [
    ["large", null, DESKTOP, /not yours/],
    ["broken", "", DESKTOP, /docker cannot save broken: layer is missing/],
    ["app:2", LOADED, { DOCKER_CONTEXT: "default" }, /does not find app:2: No such image/],
    ["app:2", "", DESKTOP, /has loaded no image/],
    ["app:2", '{"errorDetail":{"message":"no space left"}}', DESKTOP, /^no space left$/],
    ["app:2", `${LOADED}{"stream":"Error unpacking image app:2"}`, DESKTOP, /^Error unpacking/],
  ] as const) {
    t.match(await push(t, image, answer, env), { out: /^$/, error: { message } });
  }
});
