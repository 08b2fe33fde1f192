import t from "tap";
import { foreignChains, iptablesChanges, nftChanges } from "../../../src/overlay/core/firewalls.ts";

t.test("only chains that no other program manages get a rule, and only one", async t => {
  const table = (name: string, chain: string, hook: string) =>
    `table ${name} {\n\tchain helper {\n\t}\n\tchain ${chain} {\n\t\ttype filter hook ${hook} priority filter; policy drop;\n\t}\n}\n`;
  const listing = [
    table("ip filter", "INPUT", "input"),
    table("inet firewalld", "filter_INPUT", "input"),
    table("ip swarmd", "guard_in", "input"),
    table("ip6 wall", "in", "input"),
    table("ip wall", "through", "forward"),
    table("inet wall", "out", "output"),
  ];
  const chain = { name: ["inet", "wall", "out"], hook: "output" } as const;
  t.strictSame(foreignChains(listing.join("")), [chain]);
  t.strictSame(nftChanges(chain, "policy accept;", true), []);
  const rule = nftChanges(chain, "policy drop;", true)[0]?.at(-1);
  t.match(rule, 'oifname "swg*" udp dport 4790 accept');
  const after = `policy drop;\n${rule} # handle 7`;
  t.strictSame(nftChanges(chain, after, true), []);
  t.strictSame(nftChanges(chain, after, false), [
    "nft delete rule inet wall out handle 7".split(" "),
  ]);
});

t.test("iptables gets a rule where it may drop packets", async t => {
  const rule = "INPUT -i swg+ -p udp -m udp --dport 4790 -j ACCEPT";
  const changes = (listing: string, isOpen = true) =>
    iptablesChanges(listing, isOpen).map(command => command.join(" "));
  t.strictSame(changes("-P INPUT ACCEPT\n-P OUTPUT ACCEPT"), []);
  t.strictSame(changes("-P INPUT ACCEPT\n-A INPUT -j REJECT"), [`iptables -w -I ${rule}`]);
  t.strictSame(changes(`-P INPUT DROP\n-A ${rule}`), []);
  t.strictSame(changes(`-P INPUT DROP\n-A ${rule}`, false), [`iptables -w -D ${rule}`]);
});
