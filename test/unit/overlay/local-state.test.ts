import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { MESH_ID } from "../../../src/model/state/overlay.ts";
import { LocalState } from "../../../src/overlay/local-state.ts";

const TABLES = { hosts: [], networks: [], services: [], endpoints: [] };
const mesh = {
  id: MESH_ID,
  generation: 2,
  psk: "c2hhcmVk",
  previousPsk: "b2xk",
  settled: true,
} as const;

t.test("the shared key of the tunnels survives a restart in memory only", async t => {
  const dir = t.testdir({ disk: {}, memory: {} });
  const options = { dir: join(dir, "disk"), memoryDir: join(dir, "memory") };
  const state = await LocalState.open(options);
  await state.saveTables(() => ({ ...TABLES, mesh }));
  const files = readdirSync(options.dir).map(name => readFileSync(join(options.dir, name), "utf8"));
  t.equal(files.length, 1);
  t.notOk(files.some(text => text.includes(mesh.psk) || text.includes(mesh.previousPsk)));
  t.strictSame(await (await LocalState.open(options)).loadTables(), { ...TABLES, mesh });
  const rebooted = await LocalState.open({ ...options, memoryDir: join(dir, "none") });
  t.strictSame(
    await rebooted.loadTables(),
    TABLES,
    "after a reboot the keys are missing, until managers send them again",
  );
  const without = await LocalState.open({ ...options, memoryDir: null });
  await without.saveTables(() => ({ ...TABLES, mesh }));
  t.strictSame(await without.loadTables(), TABLES);
});
