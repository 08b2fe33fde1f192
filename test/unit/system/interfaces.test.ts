import { execFile } from "node:child_process";
import { resolve } from "node:path";
import { promisify } from "node:util";
import t from "tap";
import { exactly } from "../../support/exactly.ts";

const PRINT = resolve(import.meta.dirname, "../../support/print-interfaces.ts");
const skip = process.getuid?.() === 0 ? false : "needs root";

/** Returns what swarmd and Node.js read in a new network namespace, after these commands of `ip`. */
async function readAfter(commands: readonly string[]): Promise<{ own: unknown; node: unknown }> {
  const script = [...commands.map(command => `ip ${command}`), 'exec "$@"'].join(" && ");
  const program = [process.execPath, PRINT];
  const args = ["--net", "sh", "-c", script, "sh", ...program];
  return JSON.parse((await promisify(execFile)("unshare", args)).stdout);
}

t.test("the host's addresses are those that Node.js reads", { skip }, async t => {
  const { own, node } = await readAfter([
    "link set lo up",
    "addr add 192.0.2.7/27 dev lo label lo:second",
    "link add first type veth peer name other",
    ...["first", "other"].map(name => `link set ${name} addrgenmode none`),
    ...["first", "other"].map(name => `link set ${name} up`),
    "addr add 198.51.100.1/32 dev other",
    "addr add 10.200.0.1/9 dev other",
    "addr add 2001:db8:0:0:1::ff00/65 dev other nodad",
    "addr add ::ffff:192.0.2.9/128 dev other nodad",
    "addr add fe80::1/64 dev other nodad",
    "link add asleep type veth peer name asleep2",
    "addr add 203.0.113.1/24 dev asleep",
  ]);
  t.strictSame(own, node);
  t.match(own, {
    "lo:second": exactly([{ address: "192.0.2.7", prefixBits: 27, internal: true }]),
    asleep: undefined,
  });
});

t.test("a host without addresses has no interfaces", { skip }, async t => {
  t.strictSame(await readAfter([]), { own: {}, node: {} });
});
