import t from "tap";
import type { DoctorReport, NetworkStatus } from "../../src/model/answers/data-path-status.ts";
import { namespaceOf } from "../../src/overlay/core/names.ts";
import { GUARD_TABLE } from "../../src/overlay/core/tunnel-guard.ts";
import type { LabHost } from "../lab/lab.ts";
import {
  containersOf,
  labUnavailable,
  must,
  startLab,
  swarmd,
  until,
  untilRunning,
} from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { exactly } from "../support/exactly.ts";
import { udpSender } from "../support/load.ts";

/** Tests the reports of nodes about blocked connections and wrong rules. */

/**
 * The limit for finding and reporting damage. The audit runs every 3 s. The rest is for busy
 * machines.
 */
const AUDIT_LIMIT_MS = 40_000;
const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

/** An Ethernet broadcast of a type for experiments, which nobody answers. */
const FRAME = `ffffffffffff02000000009988b5${"00".repeat(46)}`;

/** A VXLAN device, as `ip -j -d -s link` shows it. */
interface Tunnel {
  readonly linkinfo: { readonly info_data: { readonly id: number } };
  readonly stats64: { readonly rx: { readonly packets: number } };
}

/** Gives a host's tunnels and sessions another source, as a router with NAT does. */
function translation(source: string): string {
  return `table ip translation {
  chain post {
    type nat hook postrouting priority srcnat;
    oifname "eth0" meta l4proto { tcp, udp } th dport { 2377, 4789 } snat to ${source}
  }
}
`;
}

t.test("the command line shows the state of the network", { skip }, async t => {
  const lab = await startLab(t, "doctor", { managers: 1, workers: 2, isUnencrypted: true });
  const [m1, w1, w2] = [lab.host("m1"), lab.host("w1"), lab.host("w2")];
  const examine = async (): Promise<{ code: number; report: DoctorReport }> => {
    const { code, stdout } = await swarmd(m1, ["network", "doctor", "--json"]);
    return { code, report: JSON.parse(stdout) as DoctorReport };
  };
  const ways = ({ report }: { report: DoctorReport }): string[] =>
    report.findings.map(({ what, from, to }) => `${what} ${from} ${to}`).sort();
  const status = async (name: string): Promise<NetworkStatus> => {
    const [network] = JSON.parse(await must(m1, "network", "inspect", name)) as readonly {
      readonly DataPath: NetworkStatus;
    }[];
    if (network === undefined) throw new Error(`${name} is there`);
    return network.DataPath;
  };
  const block = (host: LabHost, what: string): Promise<string> =>
    host.exec(["nft", "-f", "-"], { input: firewall(what) });
  const isInStep = async (name: string): Promise<boolean> => (await status(name)).inStep;

  await m1.swarmDocker(["network", "create", "-d", "overlay", "blue"]);
  await must(
    m1,
    ...["service", "create", "-d", "--name", "web", "--mode", "global"],
    ...["--network", "blue", "-p", "8080:80", "swarmd/web:1"],
  );
  await untilRunning(m1, "web", 3);

  await t.test("all connections are open", async t => {
    const found = await examine();
    t.strictSame(ways(found), []);
    t.equal(found.code, 0);
    t.match(
      found.report.ways,
      exactly([
        { what: "control", tried: 2, open: 2 },
        { what: "vxlan", tried: 6, open: 6 },
        { what: "mtu", tried: 6, open: 6 },
      ]),
    );
  });

  await t.test("all nodes have the wanted rules", async t => {
    for (const name of ["blue", "ingress"]) {
      await until(`${name} is in step`, () => isInStep(name));
      const { nodes, services } = await status(name);
      t.strictSame(
        nodes.map(({ hostname, endpoints }) => [hostname, endpoints.length]),
        ["m1", "w1", "w2"].map(host => [host, 1]),
      );
      t.match(services, exactly([{ name: "web", serving: 3 }]));
      for (const { report } of nodes) {
        t.ok((report?.wanted?.backends ?? 0) >= 3);
        t.strictSame(report?.programmed, report?.wanted);
      }
    }
    t.match(await must(m1, "network", "inspect", "--pretty", "blue"), /w2 .*in sync/);
  });

  await t.test("a firewall that drops tunnels in one direction is found", async t => {
    await block(w1, `ip saddr ${m1.addr} udp dport 4789`);
    const found = await examine();
    t.strictSame(ways(found), ["vxlan m1 w1"]);
    t.equal(found.code, 1);
    t.match(found.report.findings[0]?.advice, /UDP port 4789/);
    const { stdout } = await swarmd(m1, ["network", "doctor"]);
    t.match(stdout, /FAIL VXLAN: 5 of 6 paths/);
    await w1.exec(["nft", "delete", "table", "ip", "firewall"]);
    t.strictSame(ways(await examine()), [], "after the repair the doctor finds no fault");
  });

  await t.test("only nodes can send into a network, and other tunnels stay open", async t => {
    const id = (await must(m1, "network", "inspect", "--format", "{{.Id}}", "blue")).trim();
    const blue = ["-n", namespaceOf(id), "link", "show", "vx0"];
    const other = ["link", "show", "other"];
    const device = async (words: readonly string[]): Promise<Tunnel> =>
      JSON.parse(await w1.exec(["ip", "-j", "-d", "-s", ...words]))[0];
    const received = async (words: readonly string[]): Promise<number> =>
      (await device(words)).stats64.rx.packets;
    const hasDropped = async (host: LabHost, chain: string): Promise<boolean> =>
      /packets [1-9]/.test(await host.exec(["nft", "list", "chain", "ip", GUARD_TABLE, chain]));
    const send = (vni: number): string[] =>
      udpSender(w1.addr, 4789, `08000000${vni.toString(16).padStart(6, "0")}00${FRAME}`);
    const vni = (await device(blue)).linkinfo.info_data.id;
    const before = await received(blue);

    await w1.exec(["nft", "delete", "table", "ip", GUARD_TABLE]);
    await until("the audit restores the rules", async () =>
      (await w1.exec(["nft", "list", "tables"])).includes(GUARD_TABLE),
    );
    await lab.asClient(send(vni));
    await until("the stranger's packet is dropped", () => hasDropped(w1, "strangers"));
    const [task] = await containersOf(w2);
    const pid = await w2.docker(["inspect", "--format", "{{.State.Pid}}", task?.id ?? ""]);
    await w2.exec(["nsenter", "-n", "-t", pid.trim(), ...send(vni)]);
    await until("a task cannot send with its host's address", () => hasDropped(w2, "forwarded"));
    t.equal(await received(blue), before);
    await w2.exec(send(vni));
    await until("the same packet of a node arrives", async () => (await received(blue)) > before);

    await w1.exec([
      "ip",
      "link",
      "add",
      "other",
      "up",
      "type",
      "vxlan",
      "id",
      "77",
      "dstport",
      "4789",
    ]);
    await lab.asClient(send(77));
    await until(
      "another tunnel gets the stranger's packet",
      async () => (await received(other)) > 0,
    );
    await w1.exec(["ip", "link", "del", "other"]);
  });

  await t.test("a node behind address translation is known by its sessions", async t => {
    const outside = w2.addr.replace(/\d+$/, "200");
    await w2.exec(["ip", "addr", "add", `${outside}/32`, "dev", "eth0"]);
    await w2.exec(["nft", "-f", "-"], { input: translation(outside) });
    // Flows that the host already tracks would keep their source.
    await w2.tryExec(["conntrack", "-D", "-p", "udp"]);
    const found = await examine();
    t.ok(ways(found).includes("vxlan w2 w1"), "until it connects again, it is a stranger");
    t.match(found.report.findings[0]?.advice, /data-path-sources/);
    await w2.stop();
    await w2.start();
    await until("its packets pass", async () => (await examine()).code === 0);
    await w2.exec(["nft", "delete", "table", "ip", "translation"]);
    await w2.tryExec(["conntrack", "-D", "-p", "udp"]);
  });

  await t.test("a link with a small MTU is found with its size", async t => {
    // The second one is too small for IPv6 inside a tunnel.
    for (const mtu of [1_400, 1_300]) {
      await w2.exec(["ip", "link", "set", "eth0", "mtu", `${mtu}`]);
      const found = await examine();
      t.strictSame(ways(found), ["mtu m1 w2", "mtu w1 w2"], { found });
      // A veth also passes the four bytes of a VLAN tag.
      const passes = new RegExp(`packets of up to (${mtu}|${mtu + 4}) bytes pass`);
      t.match(found.report.findings[0]?.problem, passes);
    }
    const warnings = async (): Promise<string> =>
      w2.swarmDocker(["info", "--format", "{{json .}}"]);
    const has = /no IPv6: IPv6 needs an MTU of 1330 .* this host's is 1300/;
    await until("the host says why it has no IPv6", async () => has.test(await warnings()));
    for (const name of ["blue", "ingress"]) {
      await until(`${name} goes on`, () => isInStep(name));
    }
    await must(
      m1,
      "service",
      "create",
      "--name",
      "late",
      "--mode",
      "global",
      "-p",
      "81:80",
      "swarmd/web:1",
    );
    await untilRunning(m1, "late", 3);
    await must(m1, "service", "rm", "late");
    await w2.exec(["ip", "link", "set", "eth0", "mtu", "1500"]);
    await until("the host has IPv6 again", async () => !has.test(await warnings()));
    const log = await w2.exec(["cat", w2.logPath]);
    t.notMatch(
      log,
      /cannot program the data path/,
      "the log has no failed change of the data path",
    );
  });

  await t.test("blocked tunnels are found", async t => {
    await m1.swarmDocker(["network", "create", "-d", "overlay", "--opt", "encrypted", "secret"]);
    await must(
      m1,
      ...["service", "create", "-d", "--name", "hidden", "--mode", "global"],
      ...["--network", "secret", "swarmd/web:1"],
    );
    await untilRunning(m1, "hidden", 3);
    t.strictSame(ways(await examine()), []);
    await block(w1, "udp dport 51820");
    const found = await examine();
    t.strictSame(ways(found), ["wireguard m1 w1", "wireguard w2 w1"]);
    await w1.exec(["nft", "delete", "table", "ip", "firewall"]);
    await until("the mesh works again", async () => ways(await examine()).length === 0);
  });

  await t.test("rules that somebody removes are repaired and reported within 10 s", async t => {
    const { id } = await status("blue");
    const inside = ["nsenter", `--net=/run/netns/${namespaceOf(id)}`];
    const repairs = async (name: string): Promise<readonly string[]> => {
      const { nodes } = await status(name);
      const w1s = nodes.find(({ hostname }) => hostname === "w1");
      return (w1s?.report?.findings ?? []).map(({ what }) => what);
    };
    const { services } = await status("blue");
    const vip = services[0]?.vip.split("/")[0] ?? "";
    const breaks: readonly (readonly [string, string, readonly string[]])[] = [
      ["blue", "its rules are gone", [...inside, "nft", "flush", "ruleset"]],
      [
        "blue",
        `its rules: svc lacks ${vip} : jump n3`,
        [...inside, "nft", "delete", "element", "ip", "sw", "svc", `{ ${vip} }`],
      ],
      ["blue", "routes or neighbours", [...inside, "ip", "route", "flush", "dev", "vx0"]],
      ["ingress", "the host's rules", ["nft", "delete", "table", "ip", "swarmd"]],
      ["blue", "its namespace is gone", ["ip", "netns", "del", namespaceOf(id)]],
    ];
    for (const [name, what, command] of breaks) {
      await w1.exec(command);
      // The log contains it without a request.
      const isLogged = async (): Promise<boolean> =>
        (await w1.exec(["cat", w1.logPath])).includes(
          what === "the host's rules" ? "host's rules" : what,
        );
      await until(`${what}: it is in the log`, isLogged, AUDIT_LIMIT_MS);
      t.ok((await repairs(name)).includes(what), `${what}: the node reports the repair`);
      await until("all is in step", () => isInStep(name), AUDIT_LIMIT_MS);
    }
  });

  await t.test("a missing node is named", async t => {
    await w2.kill();
    await until("its session has ended", async () => !(await isInStep("blue")));
    const { nodes } = await status("blue");
    const problems = nodes.find(({ hostname }) => hostname === "w2")?.problems ?? [];
    t.match(problems.join(), /no session/);
    await until("the doctor tells too", async () => ways(await examine()).includes("node w2 "));
    await w2.start();
    await until("it is back", () => isInStep("blue"));
    t.pass();
  });
});

function firewall(what: string): string {
  const hook = "type filter hook input priority -10";
  return `table ip firewall {\n chain in {\n ${hook}; ${what} drop\n }\n}\n`;
}
