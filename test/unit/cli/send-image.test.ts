import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer, json } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import t, { type Test } from "tap";
import { ApiClient } from "../../../cli/client.ts";
import type { BaseImage } from "../../../cli/compose/core/base-image.ts";
import { sendImage } from "../../../cli/compose/send-image.ts";
import { withClient } from "../../../cli/context.ts";
import { SendMeter } from "../../../cli/format/send-meter.ts";
import { withSaved } from "../../../cli/image-push.ts";
import { compressionOf } from "../../../src/images/archive-index.ts";
import { tarEntries } from "../../../src/images/tar-entries.ts";
import { tar } from "../../lab/tar.ts";
import { runProgram } from "../../support/cli-rig.ts";
import { eventually } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";

/** Its second layer returns at the top, where Engine 20.10 saves it as a link. */
const LAYERS = ["base", "empty", "new", "empty"];
const PATHS = ["1/layer.tar", "2/layer.tar", "3/layer.tar", "4/layer.tar"];
const CONTENTS = [1, 2, 3].map(n =>
  Buffer.from(Array.from({ length: 300_000 }, (_, i) => `${n} ${i}`).join()),
);
const FOUND = {
  Id: "",
  Architecture: "amd64",
  Os: "",
  Size: 0,
  RootFS: { Layers: LAYERS },
  Config: null,
};
const PINNED = `python@sha256:${"a".repeat(64)}`;
const DOCKER = `#!/bin/sh
[ $1 = image ] && exec echo '[{ "RepoDigests": ["other@sha256:${"b".repeat(64)}", "${PINNED}"] }]'
[ $1 = save ] && cat "$0.tar" && exit $CODE
`;

interface Case {
  /** The layers of the image in use. */
  readonly inUse?: readonly string[];
  readonly from?: BaseImage | null;
  /** How many layers the manager has before and after a pull. */
  readonly counts?: readonly [has: number, pulls: number];
  readonly refusesParts?: boolean;
  readonly isRemote?: boolean;
  /** The layers of the image that docker saves. */
  readonly saved?: readonly string[];
  readonly exitCode?: number;
}

function aFolder(t: Test, docker: string): string {
  const dir = mkdtempSync(join(tmpdir(), "send-image-"));
  t.teardown(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "docker"), docker, { mode: 0o755 });
  return dir;
}

function archiveWith(diff_ids: readonly string[]): Buffer {
  const file = (path: string, content: string | Buffer) =>
    ({ path, kind: "file", mode: 0o644, content: Buffer.from(content) }) as const;
  return tar([
    ...CONTENTS.map((content, i) => file(PATHS[i] ?? "", content)),
    file("config.json", JSON.stringify({ architecture: "amd64", rootfs: { diff_ids } })),
    { path: "4/layer.tar", kind: "symlink", mode: 0o777, target: "../2/layer.tar" },
    file("manifest.json", JSON.stringify([{ Config: "config.json", Layers: PATHS }])),
  ]);
}

/** The number of an intact layer, with `z` if it is compressed. Empty for other files. */
function labelOf(file: Buffer): string {
  if (compressionOf(file) !== null) return `${labelOf(gunzipSync(file))}z`;
  return String(CONTENTS.findIndex(content => content.equals(file)) + 1 || "");
}

/** Returns the requests that the manager has got, and the temporary files that had names meanwhile. */
async function send(t: Test, { inUse, from = null, counts = [0, 0], ...more }: Case) {
  const dir = aFolder(t, DOCKER);
  writeFileSync(join(dir, "docker.tar"), archiveWith(more.saved ?? LAYERS));
  const [requests, files]: [string[], string[]] = [[], []];
  const daemon = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://manager");
    const auth = request.headers["x-registry-auth"] ?? "";
    if (pathname.endsWith("/base")) {
      const { Pull } = (await json(request)) as { Pull: string };
      requests.push(`base ${Pull} ${auth}`.trim());
      const Count = counts[Pull === "" ? 0 : 1];
      return response.end(JSON.stringify({ Base: Count ? { Image: Pull || "id", Count } : null }));
    }
    files.push(...readdirSync(join(dir, "tmp")));
    const [base, skip] = [searchParams.get("base"), searchParams.get("skip")];
    let labels = "";
    for await (const { content } of tarEntries(request)) labels += labelOf(await buffer(content));
    requests.push(`${base === null ? "all" : `${skip} of ${base}`}: ${labels} ${auth}`.trim());
    const isRefused = base !== null && more.refusesParts;
    return response.end(isRefused ? '{"errorDetail":{"message":"no layer"}}' : "{}");
  });
  await once(
    more.isRemote ? daemon.listen(0, "127.0.0.1") : daemon.listen(join(dir, "s")),
    "listening",
  );
  t.teardown(() => daemon.close().closeAllConnections());
  const env = { PATH: `${dir}:${process.env["PATH"]}`, CODE: String(more.exitCode ?? 0) };
  const image = {
    name: "app:1",
    env,
    found: FOUND,
    from,
    authOf: () => "auth",
    inUse: inUse && { Image: "old", Layers: inUse },
  };
  const temporary = tmpdir();
  mkdirSync(join(dir, "tmp"));
  process.env["TMPDIR"] = join(dir, "tmp");
  const { err, error } = await runProgram(join(dir, "s"), [], (program, local) => {
    const { port } = daemon.address() as AddressInfo;
    const context = more.isRemote
      ? withClient(local, new ApiClient(`tcp://127.0.0.1:${port}`))
      : local;
    program.action(() => sendImage(context, image, new SendMeter(context, false)));
  });
  process.env["TMPDIR"] = temporary;
  return { requests, files, err, error };
}

t.test("the layers of the image in use are left out, and no temporary file has a name", async t => {
  t.strictSame(await send(t, { inUse: ["base", "empty", "old"], counts: [3, 3] }), {
    requests: ["2 of old: 32"],
    files: [],
    err: "",
    error: null,
  });
  t.strictSame((await send(t, { inUse: LAYERS })).requests, ["4 of old:"]);
  t.match(await send(t, { inUse: ["other", "empty"] }), {
    requests: exactly(["base", "all: 123"]),
    err: /^$/,
  });
});

t.test("layers cross a network compressed", async t => {
  t.strictSame((await send(t, { inUse: ["base", "empty"], isRemote: true })).requests, [
    "2 of old: 3z2z",
  ]);
  t.strictSame((await send(t, { isRemote: true })).requests, ["base", "all: 1z2z3z2z"]);
});

t.test("a base image that the manager has or can pull is left out", async t => {
  const from = { name: "python:3", addedLayers: 2 };
  const requestsOf = async (one: Case) => (await send(t, { from, ...one })).requests;
  const pull = `base ${PINNED} auth`;
  t.strictSame(await requestsOf({ counts: [2, 2] }), ["base", "2 of id: 32"]);
  t.strictSame(await requestsOf({ counts: [1, 2] }), ["base", pull, `2 of ${PINNED}: 32 auth`]);
  t.strictSame(await requestsOf({ counts: [0, 0] }), ["base", pull, "all: 123"]);
  t.strictSame(await requestsOf({ counts: [2, 2], inUse: ["base", "empty"] }), ["2 of old: 32"]);
  const mine = { name: "mine:1", addedLayers: 2 };
  t.strictSame(await requestsOf({ counts: [0, 2], from: mine }), ["base", "all: 123"], "no digest");
});

t.test("the whole image follows if its new layers are not enough", async t => {
  t.match(await send(t, { inUse: ["base"], refusesParts: true }), {
    requests: exactly(["1 of old: 232", "all: 123"]),
    err: /sending all layers of app:1.*no layer/,
    error: null,
  });
});

t.test("the layers of another image or of a failed export are not put on a base", async t => {
  t.match(await send(t, { inUse: ["base"], saved: ["other", ...LAYERS.slice(1)] }), {
    requests: exactly(["all: 123"]),
    err: /docker has saved another image as app:1/,
  });
  t.match(await send(t, { inUse: ["base"], exitCode: 1 }), {
    requests: exactly(["all: 123"]),
    error: { message: /docker cannot save app:1/ },
  });
});

t.test("Ctrl-C ends an export that has not begun to write", async t => {
  const dir = aFolder(t, '#!/bin/sh\n: >"$0.runs"\nexec tail -f /dev/null\n');
  const interrupt = new AbortController();
  const env = { PATH: `${dir}:${process.env["PATH"]}` };
  const saved = withSaved(
    "app:1",
    env,
    interrupt.signal,
    async archive => void (await buffer(archive)),
  );
  await eventually(() => existsSync(join(dir, "docker.runs")), { what: "docker runs" });
  interrupt.abort();
  await t.rejects(saved, { name: "AbortError" });
});
