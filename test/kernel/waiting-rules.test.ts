import t from "tap";
import { BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN } from "../lab/bare/providers.ts";
import { VirtualMachine } from "../lab/virtual/machine.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { testSealRules } from "../support/seal-rules.ts";
import { testFolder } from "../support/test-labs.ts";
import { testWaitingRules } from "../support/waiting-rules.ts";

/** Tests the rules that let connections wait and that seal forks, on one machine and without swarmd. */

t.setTimeout(NO_TIMEOUT);

t.test("the rules in a stock kernel", { timeout: NO_TIMEOUT }, async t => {
  const lab = await BareHosts.create(testFolder("waiting-rules"), DIGITALOCEAN);
  t.teardown(() => lab.down());
  const [server] = await VirtualMachine.boot(lab, ["m8"]);
  if (server === undefined) throw new Error("a machine has booted");
  await server.sh("apt-get update && apt-get install -y nftables");
  t.comment(await server.sh("uname -r; nft --version"));
  await testWaitingRules(t, line => server.sh(line));
  await testSealRules(t, line => server.sh(line));
});
