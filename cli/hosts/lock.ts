import { hostname, userInfo } from "node:os";
import { CliError } from "../errors.ts";
import type { Fleet } from "./fleet.ts";
import { lockFor } from "./steps.ts";

/** Two people who change the same hosts at once would both create a cluster. */
export async function lockHosts(fleet: Fleet): Promise<void> {
  const owner = `${userInfo().username}@${hostname()}`;
  const owners = await fleet.each(fleet.names, async host => {
    const { line } = await host.connection.hold(lockFor(owner));
    return line === "locked" ? [] : [`${line} is changing ${host.name}`];
  });
  const [other] = owners.flat();
  if (other !== undefined) throw new CliError(`${other}: run this command again afterwards`);
}
