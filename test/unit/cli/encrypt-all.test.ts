import t from "tap";
import type { CliContext } from "../../../cli/context.ts";
import { updateEncryption } from "../../../cli/network/encrypt-all.ts";
import type { DoctorFinding } from "../../../src/model/answers/data-path-status.ts";

const DOWN: DoctorFinding = { what: "node", from: "w9", to: "", problem: "down", advice: "" };
const BLOCKED: DoctorFinding = { ...DOWN, what: "wireguard", to: "m1", advice: "allow UDP ports" };
const ON = { On: true };

/** Runs `swarmd update --encrypt-all`. The mesh works from the test `worksAt` on. */
async function update({
  isOn = true,
  isSure = true,
  worksAt = 1,
  encryptsAll = false,
  testMs = 0,
}) {
  const seen = { settings: [] as object[], error: "" };
  let [nowMs, tests] = [0, 0];
  const manager = {
    own: async (route: string, options?: { body: object }) => {
      if (route.endsWith("mesh")) return { encryptsAll };
      if (route.endsWith("encrypt-all")) return seen.settings.push(options?.body ?? {});
      if (seen.settings.length > 0) tests += 1;
      nowMs += testMs;
      const findings = tests > 0 && tests < worksAt ? [DOWN, BLOCKED] : [DOWN];
      return { hosts: [], ways: [], findings };
    },
  };
  const context = {
    client: () => manager,
    out: () => undefined,
    warn: () => undefined,
    nowMs: () => nowMs,
    sleep: async (ms: number) => (nowMs += ms),
    interrupt: new AbortController().signal,
  };
  await updateEncryption(context as unknown as CliContext, isOn, isSure).catch((error: Error) => {
    seen.error = error.message;
  });
  return seen;
}

t.test("encryption stays on if it works, also beside a host that is down", async t => {
  t.strictSame(await update({ worksAt: 5 }), { settings: [ON], error: "" });
});

t.test("closed ports undo it, which does not count as a choice", async t => {
  const { settings, error } = await update({ worksAt: Number.POSITIVE_INFINITY });
  t.strictSame(settings, [ON, { On: false, Undo: true }]);
  t.match(error, /off again.*allow UDP ports/s);
});

t.test("a failed test cannot take the encryption from a cluster that has it", async t => {
  const seen = await update({ worksAt: Number.POSITIVE_INFINITY, encryptsAll: true });
  t.strictSame(seen, { settings: [], error: "" });
});

t.test("slow hosts get more time to exchange their keys", async t => {
  t.strictSame(await update({ worksAt: 5, testMs: 30_000 }), { settings: [ON], error: "" });
});

t.test("=false records the choice of an unencrypted cluster, without a question", async t => {
  t.strictSame(await update({ isOn: false, isSure: false }), {
    settings: [{ On: false }],
    error: "",
  });
});
