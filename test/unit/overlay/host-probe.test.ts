import t from "tap";
import type { Commands } from "../../../src/base/commands.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { HostProbe } from "../../../src/overlay/host-probe.ts";
import { exactly } from "../../support/exactly.ts";

/** A host with all programs, except for the removed ones. */
class Host implements Commands {
  readonly missing = new Set<string>();
  runs = 0;

  async run(command: readonly string[]): Promise<string> {
    this.runs += 1;
    const [program = ""] = command;
    if (!this.missing.has(program)) return "";
    throw new SwarmError("failed_precondition", `${program}: not found`);
  }
}

const FINE = {
  problem: null,
  ipv6: true,
  publishingProblem: null,
  wireguardProblem: null,
  sctpProblem: null,
  warnings: [],
};

/** The probe needs root to look for a missing program. */
const skip = process.getuid?.() === 0 ? false : "needs root";

t.test("a suitable host is examined once", { skip }, async t => {
  const host = new Host();
  const probe = new HostProbe({ commands: host });
  const [first, second] = await Promise.all([probe.facts(), probe.facts()]);
  t.strictSame(first, FINE);
  t.equal(second, first);
  const { runs } = host;
  t.equal(await probe.facts(), first);
  t.equal(host.runs, runs, "the second call runs no command");
});

t.test("an unsuitable host is examined again", { skip }, async t => {
  for (const [program, expected] of [
    ["nft", { problem: /missing programs: nft/ }],
    ["wg", { problem: null, wireguardProblem: /missing program: wg/ }],
    ["conntrack", { problem: null, wireguardProblem: null, warnings: [/no conntrack: /] }],
  ] as const) {
    const host = new Host();
    host.missing.add(program);
    const probe = new HostProbe({ commands: host });
    t.match(await probe.facts(), expected, program);
    host.missing.clear();
    t.strictSame(await probe.facts(), FINE);
  }
});

t.test("an nft that cannot publish ports is named, and networks go on", { skip }, async t => {
  for (const refused of ["map target {", "map @target", "chain keepout {"]) {
    class Old extends Host {
      override async run(command: readonly string[], input = ""): Promise<string> {
        if (command.join(" ") === "nft --version") return "nftables v0.9.3 (Topsy)\n";
        if (!input.includes(refused)) return super.run(command);
        throw new SwarmError("failed_precondition", "nft -f -: Error: syntax error");
      }
    }
    const facts = await new HostProbe({ commands: new Old() }).facts();
    t.equal(facts.problem, null);
    t.match(
      facts.publishingProblem,
      /^nftables v0\.9\.3 .* Install a newer nftables, at least 0\.9\.8, .*syntax/,
    );
    t.match(facts.warnings, exactly([/^no published ports: nftables v0\.9\.3/]));
    t.equal(facts.ipv6, true);
  }
});

t.test("rules that a service will need are tried before", { skip }, async t => {
  class Strict extends Host {
    override async run(command: readonly string[], input = ""): Promise<string> {
      if (!input.includes("dnat to ip daddr . meta mark map @be")) return super.run(command);
      throw new SwarmError("failed_precondition", "nft -f -: Error: Invalid argument");
    }
  }
  const facts = await new HostProbe({ commands: new Strict() }).facts();
  t.match(facts.problem, /lack nftables NAT with maps: .*Invalid argument/);
});

t.test("missing support for SCTP is named", { skip }, async t => {
  const host = new Host();
  host.missing.add("test");
  const probe = new HostProbe({ commands: host });
  t.match(await probe.facts(), { sctpProblem: /cannot track SCTP connections/ });
  host.missing.add("sh");
  t.match(await new HostProbe({ commands: host }).facts(), {
    sctpProblem: /the kernel has no SCTP/,
  });
});

t.test("a host whose kernel was upgraded is to be rebooted", { skip }, async t => {
  class Upgraded extends Host {
    override async run(command: readonly string[], input = ""): Promise<string> {
      if (/ type (vxlan|wireguard)/.test(`${command.join(" ")} ${input}`)) {
        throw new SwarmError("failed_precondition", "Error: Unknown device type.");
      }
      return super.run(command);
    }
  }
  const host = new Upgraded();
  host.missing.add("wireguard-go");
  const facts = await new HostProbe({ commands: host }).facts();
  t.match(facts.problem, /lack VXLAN: .*Unknown device type\. \(the modules .* reboot this host\)/);
  t.match(facts.wireguardProblem, /reboot this host/);
});
