import t from "tap";
import type { ApiClient } from "../../../cli/client.ts";
import type { CliContext } from "../../../cli/context.ts";
import { encryptIfPublic } from "../../../cli/hosts/encryption.ts";
import type { DoctorFinding } from "../../../src/model/answers/data-path-status.ts";

const DOWN: DoctorFinding = { what: "node", from: "w9", to: "", problem: "down", advice: "" };
const BLOCKED: DoctorFinding = { ...DOWN, what: "wireguard", to: "m1", advice: "allow UDP ports" };

/** Runs the step of `swarmd up`. The mesh works from the given test on. */
async function up(addrs: readonly string[], worksAt: number, encryptsAll = false, testMs = 0) {
  const seen = { settings: [] as boolean[], warning: "" };
  let [nowMs, tests] = [0, 0];
  const manager = {
    get: async () => addrs.map(Addr => ({ Status: { Addr } })),
    own: async (route: string, options?: { body: { On: boolean } }) => {
      if (route.endsWith("mesh")) return { encryptsAll };
      if (route.endsWith("encrypt-all")) return seen.settings.push(options?.body.On === true);
      if (seen.settings.length > 0) tests += 1;
      nowMs += testMs;
      const findings = tests > 0 && tests < worksAt ? [DOWN, BLOCKED] : [DOWN];
      return { hosts: [], ways: [], findings };
    },
  };
  const context = {
    out: () => undefined,
    warn: (text: string) => Object.assign(seen, { warning: text }),
    nowMs: () => nowMs,
    sleep: async (ms: number) => (nowMs += ms),
    interrupt: new AbortController().signal,
  };
  await encryptIfPublic(context as unknown as CliContext, manager as unknown as ApiClient);
  return seen;
}

t.test("a new cluster is encrypted unless its hosts share a private network", async t => {
  t.same(await up(["10.0.0.2", "100.64.0.3"], 1), { settings: [], warning: "" });
  t.same(await up(["10.0.0.2", "203.0.113.3"], 5), { settings: [true], warning: "" });
  t.same(await up(["203.0.113.3"], 1), { settings: [true], warning: "" });
});

t.test("closed ports give a warning, and the cluster goes on without encryption", async t => {
  const { settings, warning } = await up(["203.0.113.2", "203.0.113.3"], Number.POSITIVE_INFINITY);
  t.same(settings, [true, false]);
  t.match(warning, /NOT encrypted.*allow UDP ports.*swarmd update --encrypt-all$/s);
});

t.test("a cluster that was restored with encryption keeps it", async t => {
  t.same(await up(["203.0.113.2"], Number.POSITIVE_INFINITY, true), { settings: [], warning: "" });
});

t.test("slow hosts get more time to exchange their keys", async t => {
  t.same(await up(["203.0.113.2"], 5, false, 30_000), { settings: [true], warning: "" });
});
