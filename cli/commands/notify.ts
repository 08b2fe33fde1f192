import type { Command } from "commander";
import type { ReceiverView } from "../../src/model/answers/receiver-view.ts";
import { MESSAGE_FORMATS } from "../../src/model/state/receiver-rows.ts";
import { changeEach } from "../changes.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { humanDuration } from "../format/human.ts";
import { type Column, type ListFlags, printList } from "../format/list.ts";

interface AddFlags {
  readonly format?: string;
  readonly project?: string;
  readonly heartbeat?: string;
}

/** Empty if the receiver works. */
function failureText({ failure, heartbeatFailure }: ReceiverView, nowMs: number | null): string {
  const failures = [["messages", failure] as const, ["heartbeats", heartbeatFailure] as const];
  return failures
    .flatMap(([what, failure]) => {
      if (failure === null) return [];
      const time =
        nowMs === null ? "" : ` for ${humanDuration(nowMs - failure.sinceMs).toLowerCase()}`;
      return `${what} have failed${time}: ${failure.message}`;
    })
    .join("; ");
}

function columns(nowMs: number): readonly Column<ReceiverView>[] {
  const lastSent = ({ sentAtMs }: ReceiverView): string =>
    sentAtMs === 0 ? "" : `${humanDuration(nowMs - sentAtMs)} ago`;
  return [
    { name: "Name", title: "NAME", of: receiver => receiver.name },
    { name: "Host", title: "HOST", of: receiver => receiver.host },
    {
      name: "Format",
      title: "FORMAT",
      of: receiver => (receiver.host === "" ? "" : receiver.format),
    },
    { name: "Project", title: "PROJECT", of: receiver => receiver.project },
    { name: "Heartbeat", title: "HEARTBEAT", of: receiver => receiver.heartbeatHost },
    { name: "Open", title: "OPEN PROBLEMS", of: receiver => String(receiver.open) },
    { name: "LastSent", title: "LAST SENT", of: lastSent },
    { name: "Error", title: "ERROR", isLong: true, of: receiver => failureText(receiver, nowMs) },
  ];
}

async function add(context: CliContext, name: string, url: string, flags: AddFlags): Promise<void> {
  const body = {
    Name: name,
    URL: url === "-" ? (await context.secret("URL: ")).trim() : url,
    HeartbeatURL: flags.heartbeat ?? "",
    Format: flags.format ?? "",
    Project: flags.project ?? "",
  };
  await context.client().own("POST /swarmd/v1/receivers", { body });
  context.out(`${name}\n`);
  context.warn(`To send a test message: swarmd notify test ${name}`);
}

async function test(context: CliContext, name: string): Promise<void> {
  const params = { name };
  const receiver = await context.client().own("POST /swarmd/v1/receivers/{name}/test", { params });
  const failure = failureText(receiver, null);
  if (failure !== "") throw new CliError(`${name}: ${failure}`);
  context.out(`${name} has accepted the test.\n`);
}

/** `notify add|ls|rm|test`. */
export function addNotifyCommands(program: Command, context: CliContext): void {
  const notify = program.command("notify").description("Manage notifications about problems");
  notify
    .command("add")
    .description("Send a message to a webhook when a problem begins, and when it ends")
    .argument("<name>")
    .argument("[url]", "the webhook; - reads it from standard input")
    .option("--format <format>", `${MESSAGE_FORMATS.join(", ")} (default: by the URL, else json)`)
    .option("--project <name>", "only problems of this project")
    .option("--heartbeat <url>", "call this URL each minute while the cluster has a leader")
    .action((name: string, url: string | undefined, flags: AddFlags) =>
      add(context, name, url ?? "", flags),
    );
  notify
    .command("ls")
    .alias("list")
    .description("List the receivers and their errors")
    .option("--format <template>", "'table', 'json' or a Go template")
    .option("--json", "one JSON object per line")
    .option("-q, --quiet", "only display names")
    .action(async (flags: ListFlags) => {
      const receivers = await context.client().own("GET /swarmd/v1/receivers");
      printList(context, receivers, columns(context.nowMs()), flags, ({ name }) => name);
    });
  notify
    .command("rm")
    .alias("remove")
    .description("Remove receivers")
    .argument("<name...>")
    .action((names: string[]) =>
      changeEach(context, names, async name => {
        await context.client().own("DELETE /swarmd/v1/receivers/{name}", { params: { name } });
        context.out(`${name}\n`);
      }),
    );
  notify
    .command("test")
    .description("Send a test message and a heartbeat from the leader")
    .argument("<name>")
    .action((name: string) => test(context, name));
}
