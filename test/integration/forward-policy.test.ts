import t from "tap";
import { dropForwarding } from "../../src/overlay/kernel/namespaces.ts";
import { must } from "../lab/run.ts";
import { labUnavailable } from "../support/e2e.ts";

/** The real iptables and nft, in an empty network. An empty table stands for that of Engine 29. */

t.test(
  "the policy DROP spares the bridges of an Engine with nftables",
  { skip: labUnavailable() ?? false },
  async t => {
    for (const program of ["iptables", "ip6tables"] as const) {
      const rulesAfter = async (setup: string): Promise<readonly string[]> => {
        const script = [
          setup,
          dropForwarding(program),
          dropForwarding(program),
          `${program} -S FORWARD`,
        ];
        return (await must(program, ["unshare", "--net", "sh", "-ec", script.join("\n")]))
          .trim()
          .split("\n");
      };
      t.strictSame(await rulesAfter(":"), ["-P FORWARD DROP"]);
      const spared = ["-i docker+", "-o docker+", "-i br-+", "-o br-+"].map(
        match => `-A FORWARD ${match} -j ACCEPT`,
      );
      t.strictSame(await rulesAfter("nft add table ip docker-bridges"), [
        "-P FORWARD DROP",
        ...spared,
      ]);
    }
  },
);
