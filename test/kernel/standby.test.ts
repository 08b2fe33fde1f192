import t from "tap";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { LEASE_MS } from "../../src/model/volumes/standbys.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { missingIn, spanOf, type Write } from "../support/standbys.ts";
import { kernelRig, until } from "./rig.ts";

/** The pool and the gate with Debian's own btrfs and nftables. The third manager is not emulated. */

/** Acknowledges a line when it is on disk. */
const STORE = 'read n && echo "$n" >>/data/log && sync /data/log /data && hostname';
const CLOSE_CLUSTER_PORT = `nft 'table ip cut { chain in {
  type filter hook input priority 0; tcp dport 2377 drop; tcp sport 2377 drop; }; }'`;
/** The third server has no curl. */
const LIST_VOLUMES = `/usr/lib/swarmd/bin/node -e 'http.get(
  { socketPath: "/run/swarmd/swarmd.sock", path: "/swarmd/v1/volumes" }, body => body.pipe(process.stdout))'`;
/** An emulated daemon pauses for seconds, above all while its server stops everything at once. */
const ALLOW_FOR_EMULATION = `mkdir -p /etc/systemd/system/swarmd.service.d
  printf '[Service]\\nEnvironment=SWARMD_RAFT_TICK_MS=700\\nCPUWeight=400\\n' \\
    >/etc/systemd/system/swarmd.service.d/slow.conf`;

t.setTimeout(NO_TIMEOUT);

t.test("a standby on a stock kernel", async t => {
  const { lab, first, second, targets, program, run, loadImages } = await kernelRig(t, "standby");
  const third = await lab.boot();
  const swarmd = (...args: string[]): Promise<string> => run(program, ...args);
  await Promise.all([first, second].map(loadImages));
  await Promise.all([first, second, third].map(host => host.sh(ALLOW_FOR_EMULATION)));
  t.comment(await swarmd("up", "--yes", `root@${third.addr}`, ...targets));
  await swarmd(
    ...["service", "create", "--name", "db", "--no-resolve-image", "--init", "-p", "8080:80"],
    ...["--label", "swarmd.data=standby", "--mount", "source=data,target=/data"],
    ...["--constraint", `node.hostname!=${third.name}`, "--hostname", "{{.Node.Hostname}}"],
    ...["busybox", "nc", "-ll", "-p", "80", "-e", "sh", "-c", STORE],
  );

  const writes: Write[] = [];
  let record = 0;
  /** Returns the host that has acknowledged it, or null. */
  const write = async (): Promise<string | null> => {
    record += 1;
    const send = `exec 3<>/dev/tcp/${third.addr}/8080; echo ${record} >&3; head -1 <&3`;
    const answer = (await lab.onLaptop(["timeout", "10", "bash", "-c", send])).stdout.trim();
    if (answer === "") return null;
    writes.push({ record, atMs: Date.now(), answer });
    return answer;
  };
  const untilArmed = (sinceMs = Date.now()) =>
    until("a new copy is armed", async () => {
      await write();
      const volumes: VolumeView[] = JSON.parse(await third.sh(LIST_VOLUMES));
      return volumes.find(({ standby }) => standby?.isArmed && standby.atMs > sinceMs);
    });
  const isOnFirst = (await until("a write succeeds", write)) === first.name;
  const [standby, home] = isOnFirst ? [first, second] : [second, first];

  const scores = `daemon=$(systemctl show -P MainPID swarmd)
    for pid in $daemon $(cat /proc/$daemon/task/*/children) $(pidof nc); do cat /proc/$pid/oom_score_adj || :; done`;
  t.match(await standby.sh(scores), /^-500\n(0\n)+$/, "the OOM killer spares only the daemon");

  // The first home shuts down, and is the standby from then on.
  await untilArmed();
  const off = standby.shutDown();
  await until("the service has stopped", async () => (await write()) === null);
  await off;
  t.equal(await until("the service fails over", write), home.name);
  t.strictSame(
    missingIn(await third.sh("swarmd exec db.1 cat /data/log"), writes),
    [],
    "a shutdown loses no write",
  );
  t.match(await third.sh("swarmd status || :"), "without a loss");
  await standby.powerOn();
  const onOthers = async (script: string): Promise<void> => {
    for (const host of [standby, third]) await host.sh(script);
  };

  await untilArmed();
  await onOthers(CLOSE_CLUSTER_PORT);
  const stoppedMs = Date.now();
  await until("the gate closes", async () => (await write()) === null);
  t.ok((writes.at(-1)?.atMs ?? 0) < stoppedMs + LEASE_MS, "without a quorum it falls silent");
  await onOthers("nft delete table ip cut");
  t.equal(await until("the gate opens", write), home.name);

  await untilArmed();
  await until("a write follows the copy", write);
  await home.cutPower();
  t.equal(await until("the service fails over", write), standby.name);
  const lost = missingIn(await swarmd("exec", "db.1", "cat", "/data/log"), writes);
  t.ok(spanOf(lost) <= LEASE_MS, `${lost.length} of ${writes.length} writes are lost`);

  await home.powerOn();
  const [, kept] = await until("the old data is set aside", async () =>
    /newer data is kept in \w+\/(data\.before-[\d-]+)/.exec(
      (await lab.onLaptop([program, "status"])).stdout,
    ),
  );
  const log = await home.sh(`cat /var/lib/docker/volumes/${kept}/_data/log`);
  const earlier = writes.filter(({ answer }) => answer === home.name);
  t.strictSame(missingIn(log, earlier), [], "the pool has kept each write through the power cut");

  await swarmd("volume", "move", "--yes", "data");
  t.equal(await until("the service is back", write), home.name);
  t.strictSame(missingIn(await swarmd("exec", "db.1", "cat", "/data/log"), writes), lost);
});
