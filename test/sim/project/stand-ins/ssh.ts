import type { CliContext } from "../../../../cli/context.ts";
import type * as routes from "../../../../cli/hosts/routes.ts";
import type { ApiNode } from "../../../../cli/types.ts";
import { SimClient } from "../api.ts";
import { present } from "./present.ts";

/** What `host reboot` and `host rm` do on a server by ssh. */

const REBOOT_MS = 20_000;

export async function withHost<T>(
  _context: CliContext,
  { ID }: ApiNode,
  work: (host: object) => Promise<T>,
): Promise<T> {
  const scene = present();
  const machine = scene.machines.find(({ host }) => host.nodeId === ID);
  if (!machine?.isOn) throw new Error("ssh: no route to host");
  const run = async (script: string): Promise<string> => {
    if (script.includes("systemctl reboot")) {
      machine.powerOff();
      scene.clock.setTimer("boot", REBOOT_MS, () => machine.powerOn());
    }
    return String(machine.bootedAtMs);
  };
  const daemon = {
    get: async () => ({ Swarm: { NodeID: ID, LocalNodeState: "active" } }),
    // The only write is the order to leave the cluster.
    post: async () => machine.powerOff(),
  };
  return work({ name: machine.name, run, client: async () => daemon });
}

export const withOtherManager: typeof routes.withOtherManager = (context, { ID }, _nodes, work) => {
  const scene = present();
  const { host } = scene.chance.pick(scene.machines.filter(one => one.host.nodeId !== ID));
  const client = new SimClient(host, null, scene);
  return work({ ...context, client: () => client });
};

export const sshContextsOf = (): readonly never[] => [];
