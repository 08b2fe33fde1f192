import t from "tap";
import { refusalError } from "../../../../src/engine/engine-error.ts";
import type { Engine } from "../../../../src/features/volumes/host/folders.ts";
import { detachWhenFree } from "../../../../src/features/volumes/host/removal.ts";
import { realClock } from "../../../../src/system/real.ts";
import { never } from "../../../support/control-calls.ts";

t.test("a volume goes with the container of a task that ended before its start", async t => {
  const containers = new Map([["c", "created"]]);
  const docker = {
    getVolume: () => ({
      inspect: async () => ({ Name: "data", Driver: "local", Mountpoint: t.testdirName }),
      remove: async () => {
        if (containers.size > 0) throw refusalError(409, "volume is in use");
      },
    }),
    listContainers: async ({ filters }: { filters: { status: string[] } }) =>
      [...containers].flatMap(([Id, state]) => (filters.status.includes(state) ? { Id } : [])),
    getContainer: (id: string) => ({ remove: async () => containers.delete(id) }),
  };
  const engine = { docker: () => docker } as unknown as Engine;
  await detachWhenFree("data", { engine, clock: realClock }, never);
  t.equal(containers.size, 0);
});

t.test("a volume is removed although the agent removes its container at the same time", async t => {
  const answers = [refusalError(409, "volume is in use"), null];
  const volume = { Name: "data", Driver: "local", Mountpoint: t.testdir() };
  const docker = {
    getVolume: () => ({
      inspect: async () => volume,
      remove: async () => {
        const error = answers.shift();
        if (error) throw error;
      },
    }),
    listContainers: async () => [{ Id: "c" }],
    getContainer: () => ({
      remove: () =>
        Promise.reject(refusalError(409, "removal of container c is already in progress")),
    }),
  };
  const engine = { docker: () => docker } as unknown as Engine;
  await detachWhenFree("data", { engine, clock: realClock }, never);
  t.strictSame(answers, []);
});
