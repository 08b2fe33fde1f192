import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t, { type Test } from "tap";
import { sendImage } from "../../../cli/compose/send-image.ts";
import { tarEntries } from "../../../src/worker/project-files/image-reader.ts";
import { tar } from "../../lab/tar.ts";
import { runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";

/** Its second layer returns at the top, where Engine 20.10 saves it as a link. */
const LAYERS = ["base", "empty", "new", "empty"];
const PATHS = ["1/layer.tar", "2/layer.tar", "3/layer.tar", "4/layer.tar"];
const FOUND = {
  Id: "",
  Architecture: "",
  Os: "",
  Size: 0,
  RootFS: { Layers: LAYERS },
  Config: null,
};

/** Returns the query and the files of each load. */
async function send(t: Test, known: readonly string[], refusesParts = false) {
  const dir = mkdtempSync(join(tmpdir(), "send-image-"));
  const file = (path: string, text: string) =>
    ({ path, kind: "file", mode: 0o644, content: Buffer.from(text) }) as const;
  const archive = tar([
    ...PATHS.slice(0, 3).map(path => file(path, "x".repeat(1_500_000))),
    { path: "4/layer.tar", kind: "symlink", mode: 0o777, target: "../2/layer.tar" },
    file("manifest.json", JSON.stringify([{ Layers: PATHS }])),
  ]);
  writeFileSync(join(dir, "docker.tar"), archive);
  writeFileSync(join(dir, "docker"), '#!/bin/sh\nexec cat "$0.tar"\n', { mode: 0o755 });
  const loads: string[] = [];
  const daemon = createServer(async (request, response) => {
    const skip = new URL(request.url ?? "", "http://manager").searchParams.get("skip");
    const names: string[] = [];
    for await (const { header } of tarEntries(request)) names.push(header.name.slice(0, 1));
    loads.push(`${skip ?? "all"}: ${names.join("")}`);
    response.end(skip !== null && refusesParts ? '{"errorDetail":{"message":"no layer"}}' : "{}");
  });
  await once(daemon.listen(join(dir, "s")), "listening");
  t.teardown(() => {
    daemon.close().closeAllConnections();
    rmSync(dir, { recursive: true });
  });
  const local = { env: { PATH: `${dir}:${process.env["PATH"]}` }, found: FOUND };
  const { err, error } = await runProgram(join(dir, "s"), [], (program, context) => {
    program.action(() => sendImage(context, "app:1", local, { Image: "old", Layers: known }));
  });
  return { loads, err, error };
}

t.test("the layers that the manager has are left out", async t => {
  t.same(await send(t, ["base", "empty", "old"]), { loads: ["2: 234m"], err: "", error: null });
  t.same((await send(t, LAYERS)).loads, ["4: m"]);
  t.same((await send(t, ["other", "empty"])).loads, ["all: 1234m"]);
});

t.test("the whole image follows if its new layers are not enough", async t => {
  t.match(await send(t, ["base"], true), {
    loads: exactly(["1: 234m", "all: 1234m"]),
    err: /sending all layers of app:1.*no layer/,
    error: null,
  });
});
