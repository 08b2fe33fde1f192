import { existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { MembershipFiles } from "../../../src/daemon/disk/membership-files.ts";
import type { NodeState } from "../../../src/daemon/disk/node-state.ts";
import type { Credentials } from "../../../src/rpc/ports.ts";
import { IdentityStore } from "../../../src/tls/identity-store.ts";
import { TestCa } from "../../support/test-ca.ts";

const STATE: NodeState = {
  format: 1,
  listenAddr: "0.0.0.0:2377",
  advertiseAddr: "10.0.0.1:2377",
  dataPathAddr: "",
  raftId: 0,
  raftJoined: false,
  managers: ["10.0.0.2:2377"],
};

t.test("the log of an earlier membership is gone before the new certificate exists", async t => {
  const dataDir = t.testdir();
  const deps = { logger: silentLogger };
  const identity = await IdentityStore.open({ dataDir }, deps);
  const files = new MembershipFiles({ dataDir }, { ...deps, identity });
  const log = join(dataDir, "raft");
  mkdirSync(log);
  let atReplace = true;
  const replace = identity.replace.bind(identity);
  identity.replace = (credentials: Credentials) => {
    atReplace = existsSync(log);
    return replace(credentials);
  };
  const credentials = await (await TestCa.create()).identity("worker");
  await files.begin(credentials, STATE);
  t.notOk(atReplace, "after a crash in between, the daemon would refuse to start");
  t.match(await files.load(), STATE);
});

t.test("the next start removes what an interrupted restore has written", async t => {
  const dataDir = t.testdir({ "raft.building": {}, "raft.next-7": { dek: "key" } });
  const identity = await IdentityStore.open({ dataDir }, { logger: silentLogger });
  const files = new MembershipFiles({ dataDir }, { identity, logger: silentLogger });
  t.equal(await files.load(), null);
  t.strictSame(readdirSync(dataDir), []);
});
