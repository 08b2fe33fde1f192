import { readFileSync } from "node:fs";
import t from "tap";
import { CliError } from "../../../cli/errors.ts";
import { EVERYBODY, openingCommands, parseFirewalls } from "../../../cli/hosts/core/firewall.ts";
import {
  clusterPorts,
  type FirewallOptions,
  openFirewalls,
  type Peer,
} from "../../../cli/hosts/firewall.ts";
import { type Ran, runProgram } from "../../support/cli-rig.ts";
import { exactly } from "../../support/exactly.ts";

/** The output of `showFirewalls` with ufw 0.36.2 and firewalld 1.3.3, without the unused zones. */
const [UFW = "", FIREWALLD = ""] = ["ufw", "firewalld"].map(name =>
  readFileSync(new URL(`../../golden/firewalls/${name}.txt`, import.meta.url), "utf8"),
);
const PORTS = clusterPorts([2377], undefined);

function commands(output: string, ...addresses: readonly string[]): string[] {
  const ports = addresses.includes(EVERYBODY) ? { tcp: [80, 443], udp: [] } : PORTS;
  return parseFirewalls(output).flatMap(one => openingCommands(one, addresses, ports));
}

t.test("ufw gets rules only for what is closed", async t => {
  t.strictSame(commands(UFW, "203.0.113.8"), [
    "ufw allow from 203.0.113.8 to any port 2377 proto tcp comment swarmd",
    "ufw allow from 203.0.113.8 to any port 4789 proto udp comment swarmd",
  ]);
  t.match(commands(UFW, "203.0.113.9").join("\n"), /^.* port 4789 .*$/, "a rule with a comment");
  t.match(commands(UFW, "10.1.0.2").join("\n"), /^.* port 2377 .*$/, "a rule for a network");
  t.match(
    commands(UFW, "203.0.113.10"),
    exactly([/prepend .* 2377 /, /prepend .* 4789,51820,51821 /]),
  );
  t.strictSame(commands(UFW, "10.0.0.2", "203.0.113.8"), [], "the private device is open");
  t.strictSame(commands(UFW, EVERYBODY), ["ufw allow 443/tcp"]);
  t.strictSame(commands(UFW.replace("deny (incoming)", "allow (incoming)"), "203.0.113.8"), []);
  t.strictSame(commands("== ufw\nStatus: inactive\n== routes\n", "203.0.113.8"), []);
});

t.test("firewalld gets them in the zone of the other host, now and permanently", async t => {
  const rule = "rule family=ipv4 source address=203.0.113.9 port port=4789 protocol=udp accept";
  t.strictSame(commands(FIREWALLD, "203.0.113.9"), [
    `firewall-cmd --permanent --zone=public \\\n    --add-rich-rule='${rule}'`,
    `firewall-cmd --zone=public \\\n    --add-rich-rule='${rule}'`,
  ]);
  const opened = (address: string): string | undefined =>
    commands(FIREWALLD, address)[0]
      ?.match(/(?<=zone=|port=)\w+/g)
      ?.join(" ");
  t.equal(opened("203.0.113.8"), "public 2377 4789");
  t.equal(opened("10.1.0.2"), "internal 51820 51821", "the service docker-swarm has the others");
  t.equal(opened("10.0.0.2"), undefined, "a trusted source");
  t.equal(opened(EVERYBODY), "public 443");
});

/** A host with ufw, and another one. `typed` is the answer at a terminal. */
async function open(
  flags: Partial<FirewallOptions>,
  { typed = "", other = {} as Partial<Peer>, refusal = "" } = {},
): Promise<Ran & { readonly changes: string }> {
  let changes = "";
  const run = async (script: string): Promise<string> => {
    if (script.includes("ufw status")) return UFW;
    if (refusal !== "") throw new CliError(refusal);
    changes += script;
    return "";
  };
  const peers = [
    { name: "a", addresses: ["203.0.113.7"], isNew: true, run },
    { name: "b", addresses: ["203.0.113.8"], isNew: false, run: null, ...other },
  ];
  const options = { opensFirewall: false, isDryRun: false, isSure: false, ...flags };
  const ran = await runProgram(
    "/none",
    ["up"],
    (program, context) => {
      Object.assign(context.streams.stdin, { isTTY: typed !== "" });
      program.command("up").action(async () => {
        context.out(await openFirewalls(context, peers, PORTS, options));
      });
    },
    Buffer.from(typed),
  );
  return { ...ran, changes };
}

t.test("a firewall changes only after its own question or flag", async t => {
  for (const { out, error, changes } of [
    await open({}),
    await open({}, { typed: "n\n" }),
    await open({ isSure: true }, { typed: "y\n" }),
    await open({ isDryRun: true, opensFirewall: true }),
  ]) {
    t.strictSame([changes, error], ["", null]);
    t.match(out, /ufw allow from 203\.0\.113\.8 .*closed$/s);
  }
  for (const ran of [await open({}, { typed: "y\n" }), await open({ opensFirewall: true })]) {
    t.match(ran.changes, /^set -e(\nufw allow from 203\.0\.113\.8 .*){2}$/);
    t.match(ran.out, /yourself on a:\n {2}ufw allow 443\/tcp\n.*opened$/s);
  }
});

t.test("faults are named", async t => {
  const flags = { opensFirewall: true };
  const run = (): Promise<string> => Promise.reject(new CliError("Permission denied"));
  t.match(await open(flags, { other: { run } }), {
    err: "The firewall of b was not checked: Permission denied",
    out: /opened$/,
  });
  t.match(await open(flags, { refusal: "ERROR: no lock" }), {
    error: { message: "cannot open the firewall of a: ERROR: no lock" },
  });
});

t.test("only addresses get into a command", async t => {
  const other = { addresses: ["", "any", "$(id)"] };
  t.equal((await open({ opensFirewall: true }, { other })).changes, "");
});
