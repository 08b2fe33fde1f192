import { chmod, mkdir, rename, rm, symlink, utimes, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t, { type Test } from "tap";
import { RngIdSource } from "../../../../src/base/ids.ts";
import { silentLogger } from "../../../../src/base/logger.ts";
import { SeededRng } from "../../../../src/base/rng.ts";
import { digestOf } from "../../../../src/features/standby/host/digest.ts";
import { bootId, Epoch } from "../../../../src/features/standby/host/epoch.ts";
import { RoundDigests } from "../../../../src/features/standby/host/round-digests.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";
import { drive } from "../../../support/virtual-run.ts";

const { signal } = new AbortController();
const ODD_NAMES = ["-x", "a\nb", "back\\slash", "ü *"];

async function tree(dir: string, names = ODD_NAMES): Promise<string> {
  await mkdir(join(dir, "sub"), { recursive: true });
  for (const name of names) await writeFile(join(dir, name), name);
  await writeFile(Buffer.from(`${dir}/\xff`, "latin1"), "");
  await writeFile(join(dir, "file"), "one");
  await symlink("/nowhere", join(dir, "link"));
  return dir;
}

t.test("the digest of a folder changes with each name, size, mode and content", async t => {
  const top = t.testdir();
  const original = await digestOf(await tree(join(top, "original")), signal);
  const copy = await tree(join(top, "copy"), ODD_NAMES.toReversed());
  await utimes(join(copy, "sub"), 1, 1);
  t.strictSame(await digestOf(copy, signal), original);
  const changes: Record<string, [string[], (dir: string) => Promise<unknown>]> = {
    content: [["contents"], dir => writeFile(join(dir, "file"), "two")],
    size: [["entries", "contents"], dir => writeFile(join(dir, "file"), "")],
    name: [["entries"], dir => rename(join(dir, "sub"), join(dir, "other"))],
    mode: [["entries"], dir => chmod(join(dir, "file"), 0o400)],
    target: [
      ["entries"],
      dir => rm(join(dir, "link")).then(() => symlink("/NOWHERE", join(dir, "link"))),
    ],
  };
  for (const [name, [differing, change]] of Object.entries(changes)) {
    const dir = await tree(join(top, name));
    await change(dir);
    const digest = await digestOf(dir, signal);
    const keys = (["entries", "contents"] as const).filter(key => digest[key] !== original[key]);
    t.strictSame(keys, differing, name);
  }
  await t.rejects(digestOf(join(top, "missing"), signal));
  // The directory's own clean-up knows only names in UTF-8.
  await rm(top, { recursive: true });
});

t.test("a round is kept and read for as long as a leader asks", async t => {
  const clock = new VirtualClock();
  const [done, signals] = [
    Promise.withResolvers<{ entries: string; contents: string }>(),
    [] as AbortSignal[],
  ];
  const digests = new RoundDigests({
    clock,
    find: async (_, round) => (round === "gone" ? null : round),
    digest: (_, inner) => {
      signals.push(inner);
      return done.promise;
    },
  });
  const ask = (round: string) =>
    drive(clock, digests.answer({ kind: "round-digest", standbyId: "s", round }, signal));
  await t.rejects(ask("gone"), /the round has gone/);
  t.match([await ask("a"), await ask("a")], [{ state: "running" }, { state: "running" }]);
  t.strictSame([digests.roundBeingRead("s"), signals.length], ["a", 1]);
  clock.advance(120_000);
  t.strictSame([digests.roundBeingRead("s"), signals[0]?.aborted], [undefined, true]);
  done.resolve({ entries: "e", contents: "c" });
  t.match(await ask("b"), { state: "done", contents: "c" });
  t.equal(digests.roundBeingRead("s"), undefined);
});

function epochs(t: Test, file = "epoch") {
  const [path, ids] = [join(t.testdir(), file), new RngIdSource(new SeededRng(1))];
  return (boot: string) => new Epoch(path, { ids, logger: silentLogger, bootId: async () => boot });
}

t.test("the epoch changes only with a boot that follows no orderly stop", async t => {
  const daemonAfter = epochs(t);
  const first = await daemonAfter("boot1").read();
  const restarted = daemonAfter("boot1");
  t.equal(await restarted.read(), first, "a daemon that was killed");
  await restarted.stop();
  t.equal(await daemonAfter("boot2").read(), first, "a reboot");
  t.not(await daemonAfter("boot3").read(), first, "a power cut");
  t.match(await bootId(), /^[\w-]{36}-\d+$/);
});

t.test("an epoch that cannot be recorded is a new one", async t => {
  const daemonAfter = epochs(t, "missing/epoch");
  t.not(await daemonAfter("boot").read(), await daemonAfter("boot").read());
});
