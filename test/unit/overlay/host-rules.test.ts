import t, { type Test } from "tap";
import type { Commands } from "../../../src/base/commands.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import { AuditFindings } from "../../../src/overlay/audit-findings.ts";
import type { HostRules } from "../../../src/overlay/core/nft.ts";
import { OverlayCounters } from "../../../src/overlay/counters.ts";
import { HostRulesKeeper } from "../../../src/overlay/kernel/host-rules.ts";
import { exactly } from "../../support/exactly.ts";
import { runIptables } from "../../support/fake-iptables.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const NO_TABLE = "Error: No such file or directory";

/** A kernel's rules, with an `nft` whose speed and errors a test sets. */
class Nft implements Commands {
  table = "";
  fault = "";
  /** That of an Engine with the nftables back end. */
  engineTable = "";
  /** Resolves when the rules are loaded, before nft ends. */
  loaded = Promise.withResolvers<void>();
  mayEnd: Promise<void> = Promise.resolve();

  /** The output of `iptables -S`, and of `ip6tables -S`. */
  filter: string[] = [];
  filter6: string[] = [];

  /** The devices that have a zone of firewalld; null if it does not run. */
  zones: Set<string> | null = null;

  async run(command: readonly string[], input = ""): Promise<string> {
    if (command[0] === "firewall-cmd") {
      const [, verb, device = ""] = /^--(add|remove)-interface=(.*)$/.exec(command[2] ?? "") ?? [];
      if (verb === "add") this.zones?.add(device);
      else this.zones?.delete(device);
      return "success";
    }
    if (command[0] === "iptables") return runIptables(this.filter, command.slice(2));
    if (command[0] === "ip6tables") return runIptables(this.filter6, command.slice(2));
    if (command[0] !== "nft") return "";
    if (command.includes("docker-bridges")) return this.engineTable;
    if (command.includes("firewalld")) {
      // Version 0.9 has other chains than 1.0.
      const isThere = !command.includes("chain") || command.includes("filter_FORWARD_IN_ZONES");
      if (this.zones === null || !isThere) throw new Error(NO_TABLE);
      const rules = [...this.zones].map(device => `iifname "${device}" goto filter_FWD_trusted`);
      return ["table inet firewalld {", ...rules, "}"].join("\n");
    }
    if (this.fault !== "") throw new Error(this.fault);
    if (command.join(" ") === "nft delete table ip swarmd") this.table = "";
    if (command[1] === "-f") {
      this.table = input;
      this.loaded.resolve();
      await this.mayEnd;
    }
    if (command.includes("list") && this.table === "") throw new Error(NO_TABLE);
    return this.table;
  }
}

async function programmed(test: Test): Promise<{
  readonly nft: Nft;
  readonly program: HostRulesKeeper;
  readonly counters: OverlayCounters;
  readonly publish: (port: number, families?: { readonly ipv6: boolean }) => void;
}> {
  const nft = new Nft();
  const counters = new OverlayCounters();
  const stop = new AbortController();
  test.teardown(() => stop.abort());
  let rules: HostRules = { addr: null, subnets: [], ipv6: false, ports: [], guardedPort: 4_790 };
  const deps = { clock: new VirtualClock(), rng: new SeededRng(1), logger: silentLogger };
  const program = new HostRulesKeeper({
    ...deps,
    signal: stop.signal,
    commands: nft,
    rules: () => rules,
    flows: { release: () => undefined, localAddresses: async () => new Set() },
    audits: new AuditFindings({ ...deps, counters }),
  });
  await program.sync();
  const publish = (port: number, { ipv6 } = { ipv6: false }): void => {
    rules = { ...rules, ipv6, addr: "10.77.0.1", ports: [{ key: `tcp . ${port}`, at: [] }] };
  };
  return { nft, program, counters, publish };
}

t.test("rules that this daemon is changing do not count as damage", async t => {
  const { nft, program, counters, publish } = await programmed(t);
  const end = Promise.withResolvers<void>();
  nft.loaded = Promise.withResolvers();
  nft.mayEnd = end.promise;
  publish(80);
  const syncing = program.sync();
  await nft.loaded.promise;
  t.equal(await program.audit(), false);
  end.resolve();
  await syncing;
  t.equal(await program.audit(), false);
  t.equal(counters.repairs, 0);
});

t.test("an audit that cannot read the rules repairs nothing", async t => {
  const { nft, program, counters } = await programmed(t);
  nft.fault = "ended with SIGTERM";
  await t.rejects(program.audit(), /SIGTERM/);
  t.equal(counters.repairs, 0);
  nft.fault = "";
  nft.table = "";
  t.equal(await program.audit(), true, "the audit finds that the rules are missing");
  t.match(nft.table, /guard_in/);
});

t.test("a host that leaves keeps no rules", async t => {
  const { nft, program, publish } = await programmed(t);
  publish(80, { ipv6: true });
  await program.sync();
  await program.audit();
  t.equal(nft.filter6.length, 2);
  // Removes the ingress network first.
  publish(80, { ipv6: false });
  await program.sync();
  await program.remove();
  await program.sync();
  t.equal(nft.table, "");
  t.strictSame([...nft.filter, ...nft.filter6], []);
});

t.test("firewalld accepts packets of overlay networks while the host has some", async t => {
  const { nft, program, publish } = await programmed(t);
  publish(80);
  await program.sync();
  nft.zones = new Set(["docker0"]);
  await program.audit();
  t.strictSame([...nft.zones], ["docker0", "swin0"]);
  // The state after `firewall-cmd --reload`.
  nft.zones = new Set();
  await program.audit();
  t.strictSame([...nft.zones], ["swin0"]);
  await program.remove();
  t.strictSame([...nft.zones], []);
});

t.test("the Engine's firewall rules are missed after two audits", async t => {
  const { nft, program, publish } = await programmed(t);
  const engine = ["-P FORWARD DROP", "-N DOCKER", "-A FORWARD -j DOCKER-USER"];
  nft.filter = [...engine];
  publish(80);
  await program.sync();
  await program.audit();
  t.strictSame(program.warnings, []);
  // The state after `iptables -F`.
  nft.filter = ["-P FORWARD DROP", "-N DOCKER"];
  await program.audit();
  t.strictSame(
    program.warnings,
    [],
    "a missing chain of the Engine is not a warning yet, because the Engine may be restarting",
  );
  await program.audit();
  t.match(program.warnings, exactly([/iptables -F/]));
  nft.filter = [...engine];
  await program.audit();
  t.strictSame(program.warnings, []);
});

t.test("packets of published ports are accepted after the rules of users", async t => {
  const { nft, program, publish } = await programmed(t);
  const head = ["-P FORWARD DROP", "-N DOCKER-USER"];
  const jump = "-A FORWARD -j DOCKER-USER";
  const other = "-A FORWARD -j ufw-reject-forward";
  const users = "-A DOCKER-USER -i eth0 -j DROP";
  const accepted = ["-o", "-i"].map(direction => `-A FORWARD ${direction} swin0 -j ACCEPT`);
  const cases: readonly (readonly [string, readonly string[], readonly string[]])[] = [
    ["an Engine", [jump, other, users], [jump, ...accepted, other, users]],
    ["no Engine yet", [other], [...accepted, other]],
    ["an Engine that came later", [jump, other, ...accepted], [jump, other, ...accepted]],
    ["users' rules that came later", [...accepted, jump, other], [jump, ...accepted, other]],
    ["iptables -F", [], accepted],
  ];
  publish(80);
  await program.sync();
  for (const [what, before, after] of cases) {
    nft.filter = [...head, ...before];
    await program.audit();
    t.strictSame(nft.filter, [...head, ...after], what);
    await program.audit();
    t.strictSame(nft.filter, [...head, ...after], `${what}: the second audit changes nothing`);
  }
  await program.remove();
  t.strictSame(nft.filter, head);
});

t.test("the Engine's firewall rules are missed also if their chains have gone", async t => {
  const { nft, program, publish } = await programmed(t);
  const warningsWith = async (...filter: string[]): Promise<readonly string[]> => {
    nft.filter = filter;
    await program.audit();
    await program.audit();
    return program.warnings;
  };
  const engine = ["-P FORWARD DROP", "-N DOCKER", "-A FORWARD -j DOCKER-USER"];
  publish(80);
  await program.sync();
  t.strictSame(await warningsWith("-P FORWARD ACCEPT"), [], "an Engine need not use iptables");
  t.strictSame(await warningsWith(...engine), []);
  // The state after `nft flush ruleset`.
  t.match(await warningsWith("-P FORWARD ACCEPT"), exactly([/Restart the Engine/]));
  t.strictSame(await warningsWith(...engine), []);
});

t.test("a policy that cuts off the containers of an Engine with nftables is named", async t => {
  const { nft, program, publish } = await programmed(t);
  const warningsWith = async (...filter: string[]): Promise<readonly string[]> => {
    nft.filter = [...filter, "-A FORWARD -j DOCKER-USER"];
    await program.audit();
    return program.warnings;
  };
  nft.engineTable = "table ip docker-bridges {}";
  publish(80);
  await program.sync();
  t.match(await warningsWith("-P FORWARD DROP"), exactly([/iptables -P FORWARD ACCEPT/]));
  t.strictSame(await warningsWith("-P FORWARD ACCEPT"), []);
  t.strictSame(await warningsWith("-P FORWARD DROP", "-A FORWARD -i docker+ -j ACCEPT"), []);
});
