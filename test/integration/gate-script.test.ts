import t from "tap";
import { MS_PER_HOUR } from "../../src/base/units.ts";
import { gateScript, NO_GATE } from "../../src/model/volumes/gate-script.ts";
import { run } from "../lab/run.ts";
import { labUnavailable } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** The rules of a gate in the real kernel, in a network namespace that leads nowhere. */

const NETWORK = `ip link set lo up
ip link add eth0 type veth peer name eth1; ip link set eth0 up; ip link set eth1 up
ip addr add 192.0.2.1/24 dev eth0; ip addr add 2001:db8::1/64 dev eth0 nodad
passes() { echo 2>/dev/null >/dev/udp/$1/9; }`;
const REPORT = `for to in 192.0.2.2 2001:db8::2 127.0.0.1; do passes $to && echo -n "open " || echo -n "closed "; done`;

async function after(scripts: readonly string[], then = ":"): Promise<string> {
  const script = `set -e; ${NETWORK}; for rules; do echo "$rules" | nft -f -; done; ${then}; ${REPORT}`;
  const { stdout, stderr } = await run([
    "unshare",
    "--net",
    "bash",
    "-c",
    script,
    "bash",
    ...scripts,
  ]);
  return (stdout + stderr).trim();
}

t.setTimeout(NO_TIMEOUT);

t.test("a gate", { skip: labUnavailable() ?? false }, async t => {
  const closed = "closed closed open";
  const late = gateScript(Date.now() - 2 * MS_PER_HOUR, MS_PER_HOUR);
  t.equal(await after([gateScript(Date.now(), MS_PER_HOUR)]), "open open open");
  t.equal(await after([late]), closed, "an nft that runs late does not open it");
  const untilExpired = "while passes 192.0.2.2 || passes 2001:db8::2; do :; done";
  t.equal(
    await after([gateScript(Date.now() + MS_PER_HOUR, 100)], untilExpired),
    closed,
    "it closes although the clock was set back",
  );
  t.equal(await after([gateScript(Date.now() + MS_PER_HOUR, -5_000)], untilExpired), closed);
  t.equal(
    await after([late, gateScript(Date.now(), MS_PER_HOUR)]),
    "open open open",
    "a renewal opens it",
  );
  t.equal(await after([late, NO_GATE, NO_GATE]), "open open open");
});
