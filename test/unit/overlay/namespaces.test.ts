import t from "tap";
import type { Commands } from "../../../src/base/commands.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import type { Batch } from "../../../src/overlay/core/program.ts";
import { Namespaces } from "../../../src/overlay/kernel/namespaces.ts";

/** Has the routing rule 10002 for IPv4, and none for IPv6. */
class RoutingRules implements Commands {
  readonly added: string[] = [];
  isBusy = false;

  async run(command: readonly string[], input = ""): Promise<string> {
    const text = command.join(" ");
    if (text === "ip -n swarmd-net rule show") {
      return "0:\tfrom all lookup local\n10002:\tfrom all fwmark 0x10002 lookup 10002\n";
    }
    if (!text.endsWith("-batch -")) return "";
    if (this.isBusy) throw new Error("it took too long");
    this.added.push(`${text}: ${input.trim()}`);
    return "";
  }
}

t.test("a routing rule that could not be added is not a rule that exists already", async t => {
  const commands = new RoutingRules();
  const namespaces = new Namespaces({ commands, logger: silentLogger });
  const lines = [10_002, 10_003].map(table => `rule add pref ${table} fwmark 1 lookup ${table}`);
  const batch: Batch = {
    ipEnsure: lines,
    families: ["ipv4", "ipv6"],
    ipAdd: [],
    bridgeAdd: [],
    nft: "",
    ipForget: [],
    ipDelete: [],
    bridgeDelete: [],
  };
  commands.isBusy = true;
  await t.rejects(namespaces.apply("net", batch), /too long/);
  commands.isBusy = false;
  await namespaces.apply("net", batch);
  t.strictSame(commands.added, [
    `ip -n swarmd-net -batch -: ${lines[1]}`,
    `ip -6 -n swarmd-net -batch -: ${lines.join("\n")}`,
  ]);
});
