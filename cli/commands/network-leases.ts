import type { Command } from "commander";
import type { LeaseView } from "../../src/model/answers/data-path-status.ts";
import { changeEach } from "../changes.ts";
import type { CliContext } from "../context.ts";
import { humanDuration } from "../format/human.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";

const columns = (nowMs: number): readonly Column<LeaseView>[] => [
  { name: "ID", title: "LEASE", of: lease => lease.id },
  { name: "Network", title: "NETWORK", of: lease => lease.network },
  { name: "Address", title: "ADDRESS", of: lease => lease.address },
  { name: "Node", title: "NODE", of: lease => lease.hostname },
  {
    name: "CreatedAt",
    title: "CREATED",
    of: lease => `${humanDuration(nowMs - lease.createdAtMs)} ago`,
  },
];

async function list(context: CliContext, flags: ListFlags): Promise<void> {
  const leases = await context.client().own("GET /swarmd/v1/leases");
  const keyOf = ({ network, hostname, address }: LeaseView): string =>
    `${network} ${hostname} ${address}`;
  const inOrder = [...leases].sort((a, b) =>
    keyOf(a).localeCompare(keyOf(b), "en", { numeric: true }),
  );
  printList(context, inOrder, columns(context.nowMs()), flags, ({ id }) => id);
}

/** `network leases` and `network release`: addresses of containers that belong to no service. */
export function addLeaseCommands(group: Command, context: CliContext): void {
  group
    .command("leases")
    .description("List the addresses of standalone containers, with their nodes")
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("--json", "one JSON object per line")
    .option("-q, --quiet", "only display IDs")
    .action((flags: ListFlags) => list(context, flags));
  group
    .command("release")
    .description("Release the addresses of standalone containers that no longer exist")
    .argument("<lease...>")
    .action((refs: string[]) =>
      changeEach(context, refs, async ref => {
        await context.client().own("DELETE /swarmd/v1/leases/{ref}", { params: { ref } });
        context.out(`${ref}\n`);
      }),
    );
}
