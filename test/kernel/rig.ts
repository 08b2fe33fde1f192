import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Test } from "tap";
import { BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN } from "../lab/bare/providers.ts";
import { writeImages } from "../lab/images.ts";
import { must, plainEnv } from "../lab/run.ts";
import { EMULATED, VirtualMachine } from "../lab/virtual/machine.ts";
import { eventually } from "../support/eventually.ts";
import { installOnLaptop } from "../support/servers.ts";
import { testFolder } from "../support/test-labs.ts";

export interface KernelRig {
  readonly lab: BareHosts;
  readonly first: VirtualMachine;
  readonly others: readonly VirtualMachine[];
  /** The arguments of `swarmd up` for all servers. */
  readonly targets: readonly string[];
  /** The command on the laptop. */
  readonly program: string;
  /** Runs a command on the laptop. Throws unless it exits with 0. */
  run(...command: string[]): Promise<string>;
  /** Gives a server's Engine the lab's images. */
  loadImages(server: VirtualMachine): Promise<string>;
}

export function until<T>(what: string, probe: () => Promise<T>): Promise<NonNullable<T>> {
  return eventually(probe, { what, ...EMULATED });
}

/** A rig with two servers. */
export async function kernelRig(
  t: Test,
  name: string,
): Promise<KernelRig & { readonly second: VirtualMachine }> {
  // m7 is left for `lab.boot`.
  const rig = await rigWith(t, name, ["m8", "m9"]);
  const [second] = rig.others;
  if (second === undefined) throw new Error("two machines have booted");
  return { ...rig, second };
}

/** Virtual machines, and a laptop with swarmd. After a failure, their logs are in `.lab-failures/`. */
export async function rigWith(
  t: Test,
  name: string,
  machines: readonly string[],
): Promise<KernelRig> {
  const lab = await BareHosts.create(testFolder(name), DIGITALOCEAN);
  t.teardown(() => lab.down());
  const program = await installOnLaptop(lab);
  const servers = await VirtualMachine.boot(lab, machines);
  const [first, ...others] = servers;
  if (first === undefined) throw new Error("a machine has booted");
  t.teardown(async () => {
    if (t.passing()) return;
    await mkdir(".lab-failures", { recursive: true });
    for (const server of servers) {
      const log = await server.sh("journalctl -n 5000").catch(String);
      await writeFile(`.lab-failures/${name}-${server.name}.log`, log);
    }
  });
  const images = join(lab.dir, "images.tar");
  await writeImages(images);
  const run = (...command: string[]): Promise<string> =>
    must("laptop", lab.laptopCommand(command), { env: plainEnv({ HOME: "/root" }), ...EMULATED });
  return {
    lab,
    first,
    others,
    targets: servers.map(({ addr }) => `root@${addr}`),
    program,
    run,
    loadImages: ({ addr }) => run("docker", "-H", `ssh://root@${addr}`, "load", "-q", "-i", images),
  };
}
