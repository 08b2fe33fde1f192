import t from "tap";
import { SwarmError } from "../../../../src/base/errors.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { withSettings } from "../../../../src/daemon/node/own-resources.ts";
import type { DockerEngine } from "../../../../src/engine/docker-engine.ts";
import { VolumeHold } from "../../../../src/engine/volume-hold.ts";
import { pruneProblems } from "../../../../src/features/volumes/core/prune-problems.ts";
import type { AgentPort } from "../../../../src/model/node/assignment.ts";
import { readNodeDescription } from "../../../../src/model/node/node-report.ts";
import { never } from "../../../support/control-calls.ts";
import { Scene } from "../../../support/standby-scene.ts";

/** The failures of the container that protects volumes. test/e2e/prunes.test.ts has a real Engine. */

function host() {
  const facts = { canStart: false, attempts: 0, changes: 0 };
  const start = async (): Promise<void> => {
    facts.attempts += 1;
    if (!facts.canStart) throw new SwarmError("internal", `no space for ${facts.attempts}`);
  };
  const docker = {
    listContainers: async () => [],
    listVolumes: async () => ({ Volumes: [{ Name: "data", Driver: "local" }] }),
    getImage: () => ({ inspect: async () => ({}) }),
    createContainer: async () => ({ id: "hold" }),
    getContainer: () => ({ start }),
  };
  const hold = new VolumeHold({
    engine: { docker: () => docker } as unknown as DockerEngine,
    onChange: () => {
      facts.changes += 1;
    },
    logger: silentLogger,
  });
  return { hold, facts };
}

t.test("a failed start is reported once, until a start succeeds", async t => {
  const { hold, facts } = host();
  await t.rejects(hold.keepOnly(["data"], never), /no space/);
  await hold.renew(never);
  t.strictSame([hold.fault, facts.attempts, facts.changes], ["no space for 1", 2, 1]);
  facts.canStart = true;
  await hold.keepOnly(["data"], never);
  t.strictSame([hold.fault, facts.changes], [null, 2]);
});

t.test("a canceled attempt is no fault, and neither is a host without kept volumes", async t => {
  const { hold } = host();
  await t.rejects(hold.keepOnly(["data"], AbortSignal.abort()));
  t.equal(hold.fault, null);
  await t.rejects(hold.keepOnly(["data"], never));
  await hold.keepOnly([], never);
  t.equal(hold.fault, null);
});

t.test("the fault reaches status with the node's description", async t => {
  const scene = new Scene();
  const problems = () => pruneProblems(scene.store.view);
  t.strictSame(problems(), []);
  const agent = { describe: async () => scene.store.view.table("nodes").get("n1")?.description };
  const facts = { ownResources: () => [], certificatePem: () => "", needsReboot: () => false };
  const described = await withSettings(
    agent as AgentPort,
    { ...facts, pruneFault: () => "no space" },
    { listenAddr: "", apiAddr: "", httpAddr: "" },
  ).describe();
  scene.describe("n1", readNodeDescription(described));
  t.strictSame(
    problems().map(({ level, text }) => `${level}: ${text}`),
    ["warning: A prune on n1 can delete kept volumes"],
  );
  t.match(problems()[0]?.detail, "no space");
  scene.describe("n1", { isEngineLost: true });
  t.strictSame(problems(), []);
});
