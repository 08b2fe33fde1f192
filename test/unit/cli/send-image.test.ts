import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import t, { type Test } from "tap";
import { sendImage } from "../../../cli/compose/send-image.ts";
import { SendMeter } from "../../../cli/format/send-meter.ts";
import { tarEntries } from "../../../src/images/tar-entries.ts";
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

/** Returns the query of each load, and the first character of each of its files. */
async function send(t: Test, known: readonly string[], refusesParts = false) {
  const dir = mkdtempSync(join(tmpdir(), "send-image-"));
  const file = (path: string, text: string) =>
    ({ path, kind: "file", mode: 0o644, content: Buffer.from(text) }) as const;
  const archive = tar([
    ...PATHS.slice(0, 3).map((path, i) => file(path, String(i + 1).repeat(1_500_000))),
    file("config.json", "c"),
    { path: "4/layer.tar", kind: "symlink", mode: 0o777, target: "../2/layer.tar" },
    file("manifest.json", JSON.stringify([{ Config: "config.json", Layers: PATHS }])),
  ]);
  writeFileSync(join(dir, "docker.tar"), archive);
  writeFileSync(join(dir, "docker"), '#!/bin/sh\n[ $1 = save ] && exec cat "$0.tar"\n', {
    mode: 0o755,
  });
  const loads: string[] = [];
  const daemon = createServer(async (request, response) => {
    const skip = new URL(request.url ?? "", "http://manager").searchParams.get("skip");
    const names: string[] = [];
    for await (const { content } of tarEntries(request))
      names.push((await text(content)).slice(0, 1));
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
    const image = { ...local, name: "app:1", base: { Image: "old", Layers: known } };
    program.action(() => sendImage(context, image, new SendMeter(context, false)));
  });
  return { loads, err, error };
}

t.test("the layers that the manager has are left out", async t => {
  t.same(await send(t, ["base", "empty", "old"]), { loads: ["2: c32["], err: "", error: null });
  t.same((await send(t, LAYERS)).loads, ["4: c["]);
  t.same((await send(t, ["other", "empty"])).loads, ["all: 123c["]);
});

t.test("the whole image follows if its new layers are not enough", async t => {
  t.match(await send(t, ["base"], true), {
    loads: exactly(["1: c232[", "all: 123c["]),
    err: /sending all layers of app:1.*no layer/,
    error: null,
  });
});
