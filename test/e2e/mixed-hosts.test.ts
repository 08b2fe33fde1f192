import t from "tap";
import { NEWEST_ENGINE, newestUnavailable } from "../lab/engines.ts";
import { labUnavailable, must, startLab, until } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { PATIENCE_MS, untilStandby } from "../support/standbys.ts";

/** Data goes back and forth between a host like this machine, and one with the newest and the Rust programs. */

const FILL = `cd /d; head -c 3000000 /dev/urandom >large; mkdir -p 'a b/c'; ln large 'a b/hard'
ln -s ../large 'a b/soft'; echo x >"$(printf 'n\\377me')"; truncate -s 5000000 sparse; chown 7:8 large; chmod 640 large; sync`;
const LIST = `cd /d; find . -mindepth 1 ! -type d -exec stat -c '%N %s %h %a %u %g %Y' {} + | sort | md5sum; md5sum large sparse`;

const skip = labUnavailable() ?? newestUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("a cluster of old and new hosts", { skip }, async t => {
  const engines = { m3: NEWEST_ENGINE };
  const lab = await startLab(t, "mixed", { managers: 3, workers: 0, engines });
  const [m1, older, newer] = [lab.host("m1"), lab.host("m2"), lab.host("m3")];
  t.match(await newer.exec(["date", "--version"]), /uutils/);
  const long = { timeoutMs: PATIENCE_MS };
  const inTask = (name: string, script: string): Promise<string> =>
    eventually(() => must(m1, "exec", `${name}.1`, "sh", "-ec", `${script}; echo done`), {
      what: `a shell in ${name}`,
      everyMs: 500,
      ...long,
    });
  const hostOf = async (name: string): Promise<string> => {
    const running = [
      "--filter",
      "desired-state=running",
      "--format",
      "{{.Node}} {{.CurrentState}}",
    ];
    return /^(\w+) Running/.exec(await must(m1, "service", "ps", ...running, name))?.[1] ?? "";
  };
  /** Returns the list of its files. */
  const create = async (name: string, data: string, host: string): Promise<string> => {
    await lab.host(host).docker(["volume", "create", name]);
    await must(
      m1,
      ...["service", "create", "--name", name, "--no-resolve-image", "--restart-delay", "0s"],
      ...["--label", `swarmd.data=${data}`, "--constraint", "node.hostname!=m1"],
      ...["--mount", `source=${name},target=/d`, "swarmd/app:1"],
    );
    t.equal(await hostOf(name), host);
    await inTask(name, FILL);
    return inTask(name, LIST);
  };

  const files = await create("kept", "keep", older.name);
  for (const { name } of [newer, older]) {
    await m1.swarmd(["volume", "move", "--yes", "kept", name], long);
    t.strictSame(
      [await inTask("kept", LIST), await hostOf("kept")],
      [files, name],
      `moved to ${name}`,
    );
  }
  await must(m1, "service", "rm", "kept");

  // A standby fails over only once in an hour, so each direction has its own.
  for (const [home, heir] of [
    [older, newer],
    [newer, older],
  ] as const) {
    const name = `from-${home.name}`;
    const copied = await create(name, "standby", home.name);
    await untilStandby(lab, m1, name);
    await home.poweroff();
    await until(
      `${heir.name} takes over`,
      async () => (await hostOf(name)) === heir.name,
      PATIENCE_MS,
    );
    t.equal(await inTask(name, LIST), copied, `failed over to ${heir.name}`);
    await home.poweron();
    await untilStandby(lab, m1, name, ({ verifiedAtMs }) => verifiedAtMs !== undefined);
    await must(m1, "service", "rm", name);
  }
});
