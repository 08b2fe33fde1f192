import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { ARCHITECTURES, runtimeFolder } from "../../packaging/node.ts";

/** Runs a benchmark with the Node.js that users have. Its memory and its speed differ from others'. */
export async function withPackagedNode(name: string, argv: readonly string[]): Promise<number> {
  const architecture = ARCHITECTURES.find(one => one === process.arch);
  if (architecture === undefined) {
    throw new Error(`swarmd has no packages for ${process.arch}: add --this-node`);
  }
  const node = join(await runtimeFolder(architecture), "bin/node");
  const args = [join(import.meta.dirname, "main.ts"), name, "--this-node"];
  const [code] = await once(spawn(node, [...args, ...argv], { stdio: "inherit" }), "exit");
  return typeof code === "number" ? code : 1;
}
