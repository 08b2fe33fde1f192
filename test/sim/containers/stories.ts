import assert from "node:assert/strict";
import { DATABASE_START_MS, type Project } from "./project.ts";

/** What keeps the container of a compose service, what replaces it, and in which order services start. */

type Story = (project: Project) => Promise<void>;

/** After the event, the same containers run again, with the same addresses. */
function keeping(event: Story, name?: string): Story {
  return async project => {
    const [before, starts] = [project.identities(name), project.scene.containers.length];
    await event(project);
    await project.until(() => project.running(name).length === before.length);
    assert.ok(project.scene.containers.length > starts, "nothing has started again");
    assert.deepEqual(project.identities(name), before);
  };
}

function replacing(name: string, event: Story): Story {
  return async project => {
    const before = project.running(name).map(({ containerId }) => containerId);
    await event(project);
    await project.until(() => project.running(name).length === before.length);
    assert.ok(project.running(name).every(({ containerId }) => !before.includes(containerId)));
  };
}

/** The host of `db` and `app` is away for a while. Both keep their containers, and start in order. */
function returning(leave: (project: Project) => () => void, awayMs: number): Story {
  return async project => {
    const tied = () => [...project.identities("db"), ...project.identities("app")];
    const before = tied();
    const comeBack = leave(project);
    await project.scene.sleep(awayMs);
    comeBack();
    await project.until(() => tied().length === 2);
    assert.deepEqual(tied(), before);
    const waitedMs = project.only("app").startMs - project.only("db").startMs;
    assert.ok(waitedMs >= DATABASE_START_MS, `app has started ${waitedMs} ms after db`);
    assert.ok(waitedMs < DATABASE_START_MS + 3_000, `app has waited for ${waitedMs} ms`);
  };
}

function powerCut(project: Project): () => void {
  project.machine("m2").powerOff();
  return () => project.machine("m2").powerOn();
}

function engineStop(project: Project): () => void {
  const machine = project.machine("m2");
  machine.engine.crash();
  return () => machine.engine.setReachable(true);
}

/** `app` crashes while its database is in this state, and starts again after its usual delay. */
function crashingBeside(arrange: Story): Story {
  return keeping(async project => {
    await arrange(project);
    const crashMs = project.scene.clock.nowMs();
    await project.crash(project.only("app"));
    assert.ok(project.only("app").startMs - crashMs < 7_000, "app has waited");
  }, "app");
}

/** The next starts of the program fail at once, until there have been so many. */
async function failStarts(project: Project, name: string, count: number): Promise<void> {
  const { id, host } = project.only(name);
  const starts = () => project.scene.containers.filter(({ program }) => program === name).length;
  const before = starts();
  await project.scene.sleep(20_000);
  project.programs[name] = { exitAfterMs: 500, exitCode: 1 };
  project.machine(host).engine.exitTask(id, 137);
  await project.until(() => starts() === before + count);
  project.programs[name] = {};
  await project.until(() => starts() > before + count);
}

export const STORIES: Readonly<Record<string, Story>> = {
  "restart keeps all containers": keeping(async project => {
    await project.must("compose restart");
  }),
  "replicas restart one at a time": async project => {
    const [first, second] = project.running("web");
    await project.must("compose restart web");
    const firstBackMs = Math.min(...project.running("web").map(({ startMs }) => startMs));
    assert.ok(Math.max(first?.endMs ?? 0, second?.endMs ?? 0) > firstBackMs);
  },
  "stop and start keep all containers, also with a new leader and no history": keeping(
    async project => {
      await project.must("swarm update --task-history-limit 0");
      await project.must("compose stop");
      assert.deepEqual(project.running(), []);
      const { leader } = project.scene.cluster;
      leader?.crash("kill");
      await project.scene.sleep(10_000);
      leader?.start();
      await project.scene.sleep(120_000);
      await project.must("compose start");
    },
  ),
  "up starts the containers of a stopped project": keeping(async project => {
    await project.must("compose stop");
    await project.must("compose up");
  }),
  "a service that has exited starts in its container, after stop and with up": keeping(
    async project => {
      for (const lines of [["stop cache", "start cache"], ["up"]]) {
        const { id, host } = project.only("cache");
        project.machine(host).engine.exitTask(id, 1);
        await project.scene.sleep(20_000);
        assert.deepEqual(project.running("cache"), []);
        for (const line of lines) await project.must(`compose ${line}`);
      }
    },
  ),
  "crashes keep the container, beyond the history of tasks": keeping(async project => {
    for (let round = 0; round < 8; round += 1) {
      await project.scene.sleep(15_000);
      for (const name of ["web", "db", "agent", "sidecar"])
        for (const container of project.running(name)) await project.crash(container);
    }
  }),
  "docker stop lasts until start or up, also through a power cut": keeping(async project => {
    for (const line of ["start", "up"]) {
      for (const name of ["db", "cache", "agent"]) {
        const [{ id, host } = project.only(name)] = project.running(name);
        project.machine(host).engine.stopTask(id);
      }
      await project.scene.sleep(10_000);
      const comeBack = powerCut(project);
      await project.scene.sleep(3_000);
      comeBack();
      await project.scene.sleep(300_000);
      const counts = ["db", "cache", "agent"].map(name => project.running(name).length);
      assert.deepEqual(counts, [0, 0, 2]);
      await project.must(`compose ${line}`);
    }
  }),
  "a stop of the service after docker stop, and a start": keeping(async project => {
    const { id, host } = project.only("db");
    project.machine(host).engine.stopTask(id);
    await project.must("compose stop");
    await project.must("compose start");
  }),
  "a short power cut": returning(powerCut, 3_000),
  "a long power cut": returning(powerCut, 120_000),
  "a short stop of the Engine": returning(engineStop, 3_000),
  "a long stop of the Engine": returning(engineStop, 60_000),
  "a changed definition replaces the container": replacing("web", async project => {
    project.version += 1;
    await project.must("compose up");
  }),
  "the way back to an earlier definition replaces it too": replacing("web", async project => {
    project.version += 1;
    await project.must("compose up");
    await project.must("compose rollback");
  }),
  "--force-recreate replaces it, also after a restart": replacing("web", async project => {
    await project.must("compose restart web");
    await project.must("compose up --force-recreate web");
  }),
  "service update --force replaces it": replacing("app", async project => {
    await project.must("service update --force shop_app");
  }),
  "a failed release leaves the container that it has not replaced": keeping(async project => {
    project.version += 1;
    project.programs["web"] = { exitAfterMs: 300, exitCode: 1, listensAfterMs: {} };
    assert.equal((await project.run("compose up")).code, 1);
    project.programs["web"] = {};
    await project.must("compose restart web");
  }, "web"),
  "down removes all containers": async project => {
    await project.must("compose restart");
    await project.must("compose stop web");
    await project.must("compose down");
    await project.scene.sleep(5_000);
    const { signal } = new AbortController();
    for (const { engine } of project.scene.machines)
      assert.deepEqual(await engine.list(signal), []);
  },
  "a replica that has run elsewhere does not return to its old container": async project => {
    const old = project.only("cache");
    project.machine(old.host).powerOff();
    await project.until(() => project.running("cache").length === 1);
    const between = project.only("cache");
    await project.scene.sleep(20_000);
    await project.must("compose stop cache").catch(() => project.scene.say("a host is down"));
    project.machine(old.host).powerOn();
    await project.scene.sleep(60_000);
    await project.must("compose start cache");
    assert.equal(project.only("cache").containerId, between.containerId);
    await project.must(`service update --constraint-add node.hostname==${old.host} shop_cache`);
    assert.equal(project.only("cache").host, old.host);
    assert.notEqual(project.only("cache").containerId, old.containerId);
  },
  "two failed starts keep the container": keeping(project => failStarts(project, "app", 2), "app"),
  "three failed starts replace it, and the old one stays until the next release": async project => {
    const { containerId } = project.only("app");
    const isThere = async () =>
      (await project.machine("m2").engine.list(new AbortController().signal)).some(
        ({ id }) => id === containerId,
      );
    await failStarts(project, "app", 3);
    assert.notEqual(project.only("app").containerId, containerId);
    for (let round = 0; round < 7; round += 1) await project.must("compose restart app");
    assert.ok(await isThere(), "restarts keep the old container");
    const { output } = await project.run("status");
    assert.match(output, new RegExp(`after 3 failed starts.*cp ${containerId}:PATH`, "s"));
    project.version += 1;
    await project.must("compose up");
    await project.scene.sleep(6 * 60_000);
    await project.must("compose restart app");
    assert.ok(!(await isThere()), "the release has removed it");
    assert.doesNotMatch((await project.run("status")).output, /failed starts/);
  },
  "failed starts: the old container returns if a new one fails too": keeping(async project => {
    await failStarts(project, "app", 4);
    assert.doesNotMatch((await project.run("status")).output, /failed starts/);
  }, "app"),
  "the old container stays through further failed starts": keeping(
    project => failStarts(project, "app", 8),
    "app",
  ),
  "failed starts: it returns although the new one has run on another host": keeping(
    async project => {
      await project.must("service update --restart-condition any shop_cache");
      const { host } = project.only("cache");
      const setAvailability = (availability: string) =>
        project.must(`node update --availability ${availability} ${host}`);
      const starts = () => project.scene.containers.filter(({ program }) => program === "cache");
      const before = starts().length;
      const failing = failStarts(project, "cache", 4);
      await project.until(() => starts().length === before + 3);
      await setAvailability("pause");
      await project.until(() => starts().length === before + 4);
      await setAvailability("active");
      await failing;
      assert.notEqual(starts().at(-2)?.host, host);
    },
    "cache",
  ),
  "after many more failed starts, a new container is tried again": replacing("app", project =>
    failStarts(project, "app", 14),
  ),
  "starts that fail while the database is stopped keep the container": keeping(async project => {
    await project.must("compose stop db");
    await failStarts(project, "app", 4);
  }, "app"),
  "a stopped database keeps nothing down": crashingBeside(async project => {
    await project.must("compose stop db");
  }),
  "a removed database keeps nothing down": crashingBeside(async project => {
    await project.must("compose down db");
    await project.must("compose restart app");
  }),
  "a database without a host keeps nothing down": crashingBeside(async project => {
    await project.must("service update -d --constraint-add node.id==none shop_db");
    await project.until(() => project.running("db").length === 0);
  }),
  "a crashing database keeps nothing down": crashingBeside(async project => {
    project.programs["db"] = { ...project.programs["db"], exitAfterMs: 6_000, exitCode: 1 };
    await project.crash(project.only("db"));
    await project.scene.sleep(12_000);
  }),
  "an unhealthy database keeps nothing down": crashingBeside(async project => {
    project.programs["db"] = { health: { becomes: "unhealthy", afterMs: 2_000 } };
    await project.crash(project.only("db"));
    await project.scene.sleep(3_000);
  }),
};
