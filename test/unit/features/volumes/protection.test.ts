import t from "tap";
import { sleep } from "../../../../src/base/clock.ts";
import { SwarmError } from "../../../../src/base/errors.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { MS_PER_MINUTE } from "../../../../src/base/units.ts";
import { protectVolumes } from "../../../../src/features/volumes/protection.ts";
import type { NodeQuestion } from "../../../../src/model/node/questions.ts";
import { setVersion } from "../../../support/memory-store.ts";
import { Scene } from "../../../support/standby-scene.ts";
import { drive } from "../../../support/virtual-run.ts";

t.test("each node gets its kept volumes when they change, and again after a failure", async t => {
  const scene = new Scene();
  const { store, clock } = scene;
  const lists: string[] = [];
  let isBroken = false;
  const ask = async (nodeId: string, question: NodeQuestion) => {
    if (isBroken) throw new SwarmError("unavailable", "the Engine does not answer");
    if (question.kind === "protect-volumes") lists.push(`${nodeId}: ${question.names.join()}`);
    return {};
  };
  const after = async (minutes: number): Promise<readonly string[]> => {
    await drive(clock, sleep(clock, minutes * MS_PER_MINUTE));
    return lists.splice(0);
  };
  const record = (name: string, kind: "kept" | "plain", releasedTask: string | null): void => {
    const row = { id: `n1/${name}`, name, nodeId: "n1", serviceName: "old", slot: 1 };
    store.put({ op: "create", table: "volumes", row: { ...row, kind, releasedTask } });
  };
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  setVersion(store, "0.8.0", "n2", "n3");
  void protectVolumes({ store, clock, carrier: { ask }, logger: silentLogger }, stop.signal);
  t.strictSame(await after(1), ["n1: data,files"], "nodes of 0.8.0 are not asked");
  record("cache", "plain", null);
  t.strictSame(await after(1), []);
  t.strictSame(await after(4), ["n1: data,files"], "the list is renewed");
  isBroken = true;
  record("data.before-20260102-150405", "kept", "");
  await after(1);
  isBroken = false;
  t.strictSame(await after(1), ["n1: data,data.before-20260102-150405,files"]);
  for (const { id } of [...store.view.table("volumes").all()])
    store.put({ op: "delete", table: "volumes", id });
  t.equal((await after(1)).at(-1), "n1: ");
  t.strictSame(await after(6), [], "a node without kept volumes is left alone");
});
