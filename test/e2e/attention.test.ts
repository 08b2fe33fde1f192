import t from "tap";
import type { ProblemChanges } from "../../src/features/status/notify/core/problem-changes.ts";
import { findBusybox } from "../lab/images.ts";
import { clientAddr } from "../lab/plan.ts";
import { importProgram, programsUnavailable } from "../lab/programs.ts";
import {
  labUnavailable,
  leaderOf,
  must,
  startLab,
  swarmd,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { startReceiver } from "../support/receiver.ts";

/** Tests that a cluster keeps its disks from filling, keeps logs, and says when it needs somebody. */

const NETWORK = "10.77.0.0/24";
const UPDATES = 20;
/** The images of all updates need more than the disk has free. */
const [DISK_MB, FREE_MB, IMAGE_MB] = [250, 85, 4];
/** A full disk is measured, must last, and then waits for the leader's next check. */
const MESSAGE_TIMEOUT_MS = 180_000;
const DISK_IS_FULL = "The disk of w1 is almost full";

const SMALL_DISK = `
mkdir "$1.small"
mount -t tmpfs -o size=${DISK_MB}m tmpfs "$1.small"
cp -a "$1/." "$1.small"
mount --bind "$1.small" "$1"
fallocate -l $(($(df -m --output=avail "$1" | tail -n 1) - ${FREE_MB}))M "$1/other-data"
`;

/** Pushes images that share no layer. */
const PUSH = `
cd "$(mktemp -d)" && cp "$2" sleep
for version in $(seq 0 ${UPDATES}); do
  head -c ${IMAGE_MB}M /dev/urandom >data
  tar -c . | docker -H "$3" import -c 'CMD ["/sleep", "99999"]' - "$1:$version"
  docker -H "$3" push -q "$1:$version"
done
rm -r "$PWD"
`;

t.setTimeout(NO_TIMEOUT);

t.test("attention", { skip: labUnavailable() ?? programsUnavailable() ?? false }, async t => {
  const engineArgs = ["--insecure-registry", NETWORK];
  const lab = await startLab(t, "attention", {
    managers: 3,
    workers: 1,
    network: NETWORK,
    engineArgs,
  });
  const leader = await leaderOf(lab);
  const manager = lab.host(leader.name === "m2" ? "m3" : "m2");
  const w1 = lab.host("w1");
  const { url, requests } = await startReceiver(t, {
    addr: clientAddr(NETWORK),
    command: command => lab.clientCommand(command),
  });
  const heard = (): readonly string[] =>
    requests()
      .filter(line => line.startsWith("/hook "))
      .map(line => JSON.parse(line.slice("/hook ".length)) as ProblemChanges)
      .flatMap(({ begun, ended }) => [
        ...ended.map(({ text }) => `over: ${text}`),
        ...begun.map(({ kind, level, text }) => (kind === "disk" ? `${level}: ${text}` : text)),
      ]);
  const untilHeard = (text: string) =>
    until(text, () => heard().includes(text), MESSAGE_TIMEOUT_MS);
  const create = (name: string, host: string, ...rest: string[]): Promise<string> => {
    const flags = ["--constraint", `node.hostname==${host}`, "--stop-grace-period", "0s"];
    return must(manager, "service", "create", "-d", "--name", name, ...flags, ...rest);
  };

  await must(manager, "notify", "add", "ops", `${url}/hook`, "--heartbeat", `${url}/beat`);
  await must(manager, "notify", "test", "ops");
  t.match(requests().join("\n"), /^\/beat/m);
  t.equal(await must(manager, "status"), "No problems.\n");
  await must(manager, "update", "--task-history-limit", "2", "--log-limit", "3m");
  const counting = "n=$(($(cat /d/n || echo 0) + 1)); echo $n >/d/n; echo failure $n; exit 1";
  const looping = ["--restart-delay", "1s", "--mount", "source=runs,target=/d"];
  await create(
    "loop",
    manager.name,
    "--label=swarmd.data=disposable",
    ...looping,
    "busybox",
    "sh",
    "-c",
    counting,
  );

  await t.test("a log without pause and 20 new images do not fill a small disk", async t => {
    await importProgram("registry", [manager], ["registry"]);
    await manager.docker(["run", "-d", "--network", "host", "registry"]);
    await w1.stopEngine();
    await w1.exec(["sh", "-ec", SMALL_DISK, "sh", w1.paths.docker]);
    await w1.startEngine();
    const image = `${manager.addr}:5000/app`;
    const pushing = [
      "sh",
      "-ec",
      PUSH,
      "sh",
      image,
      await findBusybox(),
      `unix://${manager.dockerSocketPath}`,
    ];
    await manager.exec(pushing, { timeoutMs: MESSAGE_TIMEOUT_MS });
    await w1.docker(["volume", "create", "unused"]);
    const images = async (): Promise<string> =>
      w1.docker(["images", "--format", "{{.Repository}}:{{.Tag}}"]);
    const own = (await images()).trim().split("\n");

    // Long lines and short pauses write much with little processor time.
    const chatter =
      'line=$(printf "%10000s" x); while :; do yes "$line" | head -n 50; usleep 100000; done';
    await create("chatty", "w1", "busybox", "sh", "-c", chatter);
    await create("app", "w1", `${image}:0`);
    await untilRunning(manager, "app", 1);
    const freeMb = async (): Promise<number> =>
      Number((await w1.exec(["df", "-m", "--output=avail", w1.paths.docker])).match(/\d+/)?.[0]);
    let leastMb = Number.POSITIVE_INFINITY;
    for (let version = 1; version <= UPDATES; version += 1) {
      // The Engine lists an image with a digest differently.
      const format = version % 2 === 0 ? "{{index .RepoTags 0}}" : "{{index .RepoDigests 0}}";
      const name = (await manager.docker(["inspect", "-f", format, `${image}:${version}`])).trim();
      await must(manager, "service", "update", "-d", "--image", name, "app");
      await until(`version ${version} runs`, async () =>
        (await w1.docker(["ps", "--no-trunc", "--format", "{{.Image}}"])).includes(name),
      );
      leastMb = Math.min(leastMb, await freeMb());
      if (version === 2) await w1.docker(["tag", name, "mine:1"]);
    }
    t.ok(leastMb >= IMAGE_MB, `at least ${leastMb} MB stayed free`);
    const left = (await images()).trim().split("\n");
    t.strictSame(
      [...own, "mine:1"].filter(name => !left.includes(name)),
      [],
      "images of users stay",
    );
    t.ok(left.length - own.length < UPDATES, "pulled images were removed");
    t.match(await w1.docker(["volume", "ls", "-q"]), "unused");
    const logs = `du -cm ${w1.paths.docker}/containers/*/*.log* | tail -n 1`;
    t.ok(Number.parseInt(await w1.exec(["sh", "-c", logs]), 10) <= 4, "the log has a limit");
    t.notMatch(await must(manager, "service", "inspect", "chatty"), "max-size");
    await must(manager, "service", "rm", "chatty", "app");
    await until("w1 runs nothing", async () => (await w1.docker(["ps", "-aq"])) === "");
    // Otherwise swarmd may remove enough images to end the problem before it is sent.
    await w1.docker(["image", "prune", "--all", "--force"]);
    await w1.exec(["sh", "-c", `cat /dev/zero >${w1.paths.docker}/more-data || :`]);
  });

  await t.test("logs outlive a crash loop and their service", async t => {
    await untilHeard("loop keeps failing");
    t.match(await swarmd(manager, ["status"]), {
      code: 1,
      stdout: /loop keeps failing\n.*\n.*swarmd logs loop/,
    });
    const first = /\| failure 1\n/;
    await until(
      "the first task has left the history",
      async () => !first.test(await must(manager, "service", "logs", "loop")),
    );
    t.match(await must(manager, "logs", "loop"), first);
    t.equal(await must(manager, "logs", "--until", "1h", "loop"), "");
    await must(manager, "service", "rm", "loop");
    const [stamp = ""] = (await must(manager, "logs", "-t", "loop")).split(" ");
    t.match(await must(manager, "logs", "--raw", "--until", stamp, "loop"), /^failure 1\n$/);
    // The task may have been killed in the middle of its last line.
    t.match(await must(manager, "logs", "--raw", "--tail", "2", "chatty"), /^ {9999}x\n +x?\n?$/);
    t.match(await swarmd(manager, ["logs", "never"]), {
      code: 1,
      stderr: /no such task or service/,
    });
  });

  await t.test("a new leader neither repeats nor forgets", async t => {
    await leader.poweroff();
    const expected = [
      `Host ${leader.name} is down`,
      "loop keeps failing",
      "over: loop keeps failing",
    ];
    for (const text of expected) await untilHeard(text);
    // How often the images have filled the disk for long enough depends on the machine's speed.
    const isOfDisk = (text: string): boolean => text.endsWith(DISK_IS_FULL);
    const isUrgent = () => heard().findLast(isOfDisk) === `urgent: ${DISK_IS_FULL}`;
    await until("the full disk is urgent", isUrgent, MESSAGE_TIMEOUT_MS);
    const ofDisk = heard().filter(isOfDisk);
    t.strictSame(
      ofDisk.filter((text, i) => text === ofDisk[i - 1]),
      [],
      "no state is sent twice",
    );
    t.strictSame(
      heard()
        .filter(text => !isOfDisk(text))
        .sort(),
      expected,
    );
    t.match(await must(manager, "node", "ls"), /w1 .* 0\.0G \(\d+%\) +\d+%$/m);
  });
});
