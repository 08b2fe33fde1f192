import { build } from "esbuild";
import t from "tap";

/** Node.js keeps all loaded code in memory, and one import can bring in a whole part of the managers. */

const OF_MANAGERS = [
  ...["allocator", "control/ops", "daemon/leader", "dispatcher", "notify", "orchestrator"],
  ...["raft/storage/level", "recovery/backup", "scheduler", "state/store"],
];

t.test("a worker loads no planner, operation or Raft log of the managers", async t => {
  const entry = "src/daemon/serve.ts";
  const { metafile } = await build({
    entryPoints: [entry],
    bundle: true,
    packages: "external",
    format: "esm",
    write: false,
    metafile: true,
  });
  const loaded = new Set([entry]);
  const unwanted: string[] = [];
  for (const file of loaded) {
    for (const { path, kind } of metafile.inputs[file]?.imports ?? []) {
      if (kind === "dynamic-import") continue;
      if (OF_MANAGERS.some(part => path.startsWith(`src/${part}`)))
        unwanted.push(`${file} imports ${path}`);
      else loaded.add(path);
    }
  }
  t.ok(loaded.has("src/worker/agent.ts"));
  t.strictSame(unwanted, []);
});
