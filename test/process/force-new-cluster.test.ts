import t from "tap";
import { api } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { startProcessLab } from "./test-lab.ts";

t.setTimeout(NO_TIMEOUT);

t.test("a forced cluster gets the settings of the request, and keeps the others", async t => {
  const lab = await startProcessLab(t, "forced", { managers: 1, workers: 0, mode: "bare" });
  const m1 = lab.host("m1");
  const specOf = async (): Promise<unknown> =>
    (await api<{ Spec: unknown }>(m1, "GET", "/swarm")).Spec;
  await m1.swarmd(["init", "--dispatcher-heartbeat", "7s"]);

  const force = ["init", "--force-new-cluster"];
  const said = await m1.swarmd([...force, "--autolock", "--task-history-limit", "9"]);
  const [key = ""] = /SWMKEY-\S+/.exec(said) ?? [];
  const spec = await specOf();
  t.hasStrict(spec, {
    EncryptionConfig: { AutoLockManagers: true },
    Orchestration: { TaskHistoryRetentionLimit: 9 },
    Dispatcher: { HeartbeatPeriod: 7e9 },
  });

  await m1.swarmd(force);
  t.strictSame(await specOf(), spec, "without flags nothing changes, and the lock stays");
  await m1.stop();
  await m1.start();
  t.hasStrict(await api(m1, "GET", "/info"), { Swarm: { LocalNodeState: "locked" } });
  await api(m1, "POST", "/swarm/unlock", { UnlockKey: key });
  t.strictSame(await specOf(), spec, "the printed key unlocks it");
});
