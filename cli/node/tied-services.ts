import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { HOST_KEY, tiedHost, tiedPaths } from "../../src/model/service/host-tie.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import type { ApiNode, ApiService } from "../types.ts";
import { readNode } from "./update.ts";

/** The services of compose projects that can run only on this node. */
export async function servicesTiedTo(
  context: CliContext,
  ref: string,
): Promise<readonly ServiceSpec[]> {
  const client = context.client();
  const services = await client.get<ApiService[]>("/services");
  const tied = services.map(({ Spec }) => Spec).filter(spec => tiedHost(spec) !== null);
  if (tied.length === 0) return [];
  const node = await readNode(client, ref);
  const hostOf = ({ Description }: ApiNode) => Description?.Hostname?.toLowerCase();
  const hasJoinedAgain = (await client.get<ApiNode[]>("/nodes")).some(
    other =>
      other.ID !== node.ID && hostOf(other) === hostOf(node) && other.Status.State === "ready",
  );
  return hasJoinedAgain ? [] : tied.filter(spec => tiedHost(spec)?.toLowerCase() === hostOf(node));
}

function tiesText(specs: readonly ServiceSpec[]): string {
  const lines = specs.map(spec => {
    const paths = tiedPaths(spec).join(", ");
    return `${spec.Name} cannot run without ${tiedHost(spec)}${paths && `, which keeps ${paths}`}`;
  });
  return (
    `${lines.join("\n")}\nTo move such a service, stop it, copy its paths to another host, ` +
    `and deploy it with the constraint ${HOST_KEY}==HOST`
  );
}

export function tellTies(context: CliContext, specs: readonly ServiceSpec[]): void {
  if (specs.length > 0) context.warn(tiesText(specs));
}

export function refuseTies(specs: readonly ServiceSpec[], otherwise: string): void {
  if (specs.length > 0) throw new CliError(`${tiesText(specs)}\n${otherwise}`);
}
