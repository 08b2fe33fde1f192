import { spawn } from "node:child_process";
import { eventually } from "../support/eventually.ts";
import { clientPrefix, ipBatch } from "./network.ts";
import { BRIDGE, underlayName } from "./plan.ts";
import { run } from "./run.ts";

/**
 * Puts `wirefilter` into the cable of a host, which delays its frames in each direction. It needs no
 * module of the kernel. Returns a function that ends it; the host is then cut off.
 */
export async function delayHost(dir: string, host: string, delayMs: number): Promise<() => void> {
  const [near, far, bridge] = [`${host}-near`, `${host}-far`, `${host}-cable`];
  const pipe = `vde_plug tap://${near} = wirefilter -d ${delayMs} = vde_plug tap://${far}`;
  const [program = "", ...args] = [...clientPrefix(dir), "dpipe", ...pipe.split(" ")];
  // dpipe makes a process group of its own.
  const { pid } = spawn(program, args, { stdio: "ignore" });
  const end = (): void => {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  };
  const underlay = underlayName(dir);
  for (const device of [near, far]) {
    const exists = async () =>
      (await run(["ip", "-n", underlay, "link", "show", device])).code === 0;
    await eventually(exists, { what: `wirefilter has made ${device}` });
  }
  await ipBatch(underlay, [
    `link add ${bridge} up type bridge`,
    `link set ${near} master ${bridge} up`,
    `link set ${far} master ${BRIDGE} up`,
    `link set ${host} master ${bridge}`,
  ]);
  return end;
}
