import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { MB } from "../../src/base/units.ts";
import { BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN } from "../lab/bare/providers.ts";
import { VirtualMachine } from "../lab/virtual/machine.ts";
import { median } from "./cluster/samples.ts";
import { readCount } from "./flags.ts";
import { streamScript, TUNNELS, tunnelScript, WIRE } from "./overlay/tunnels.ts";

const LAB_DIR = join(tmpdir(), "swarmd-encryption-bench");
const STREAM_S = 5;
const HELP = `usage: npm run bench -- encryption [--rounds N] [--lab DIR]

One virtual machine with Debian's kernel, as root. A TCP stream passes in turn through plain VXLAN, through
swarmd's WireGuard and through swarm mode's ESP, between two network namespaces. The processor is emulated
and has no instructions for AES, so the ratios are not those of a real server, where ESP gains most.

  --rounds N  streams of ${STREAM_S} s through each tunnel (5)
  --lab DIR   directory of the lab it makes and removes (${LAB_DIR})
`;

/** Runs the benchmark; returns the exit code. */
export async function benchEncryption(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      rounds: { type: "string", default: "5" },
      lab: { type: "string", default: LAB_DIR },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const rounds = readCount("rounds", values.rounds);
  const lab = await BareHosts.create(values.lab, DIGITALOCEAN);
  try {
    for (const machine of await VirtualMachine.boot(lab, ["m8"])) {
      await machine.sh("dpkg -i /srv/packages/wireguard-tools_*.deb");
      console.log(`Linux ${await machine.sh("uname -r")}`);
      console.log(await tunnelsTable(script => machine.sh(script), rounds));
    }
  } finally {
    await lab.down();
  }
  return 0;
}

async function tunnelsTable(
  sh: (script: string) => Promise<string>,
  rounds: number,
): Promise<string> {
  await sh([WIRE, ...TUNNELS.map(tunnelScript)].join("\n"));
  const all = TUNNELS.map(tunnel => ({ ...tunnel, rates: [] as number[], bytes: 0 }));
  for (let round = 0; round < rounds; round += 1)
    for (const [number, tunnel] of all.entries()) {
      const [bytes = 0, seconds = 0] = (await sh(streamScript(number, STREAM_S)))
        .split(" ")
        .map(Number);
      tunnel.rates.push(bytes / seconds / MB);
      tunnel.bytes += bytes;
    }
  for (const { title, encrypted, bytes } of all)
    if (encrypted !== undefined && !(Number(await sh(encrypted)) >= bytes))
      throw new Error(`${title}: not all bytes were encrypted`);
  const plain = median(all[0]?.rates ?? []);
  const rows = all.map(({ title, mtu, rates }) => {
    const rate = median(rates);
    return `| ${title} | ${mtu} | ${rate.toFixed(1)} MB/s | ${(rate / plain).toFixed(2)} |`;
  });
  return ["| tunnel | MTU | one TCP stream | ratio |", "|---|---|---|---|", ...rows].join("\n");
}
