import t from "tap";
import { PRODUCT_VERSION } from "../../../src/base/version.ts";
import { hostProblems } from "../../../src/features/status/core/problems/hosts.ts";
import { readNodeDescription } from "../../../src/model/node/node-report.ts";
import { nodeDescription } from "../../../src/worker/docker/answers.ts";
import { exactly } from "../../support/exactly.ts";
import { MemoryStore } from "../../support/memory-store.ts";
import { aNode } from "../../support/rows.ts";

const INFO = {
  Name: "w1",
  Architecture: "x86_64",
  OSType: "linux",
  NCPU: 2,
  MemTotal: 5,
  ServerVersion: "29.1.0",
  Labels: null,
  Plugins: {},
};

function linesWith(FirewallBackend: { readonly Driver: string } | null): readonly string[] {
  const description = readNodeDescription({
    ...nodeDescription({ ...INFO, FirewallBackend }),
    version: PRODUCT_VERSION,
  });
  const store = new MemoryStore();
  store.put({ op: "create", table: "nodes", row: aNode({ id: "w1", description }) });
  const managers = [{ nodeId: "m1", leader: true, voter: true, reachable: true }];
  return hostProblems(store.view, { managers, backups: [] }, []).map(
    ({ level, text, detail }) => `${level}: ${text}: ${detail}`,
  );
}

t.test("an Engine with the nftables back end has a note", async t => {
  t.match(
    linesWith({ Driver: "nftables" }),
    exactly([/^note: .* on w1 uses nftables.*DOCKER-USER/]),
  );
  t.strictSame(linesWith({ Driver: "iptables" }), []);
  t.strictSame(linesWith(null), []);
});
