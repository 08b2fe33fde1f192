import { randomBytes } from "node:crypto";
import { asOneOff, inPhase } from "../../src/model/service/one-off.ts";
import { ApiError } from "../client.ts";
import { attachToJob, EXIT_NOT_RUN } from "../container/one-off.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE, faultText } from "../errors.ts";
import { containerOf } from "./fields.ts";
import { type Flags, isSet, textOf } from "./flags.ts";
import { change, newService, sendNew } from "./write.ts";

const SUFFIX_BYTES = 4;
const FORBIDDEN = 403;

/** `swarmd run`: one container, on the node that the scheduler chooses. */
export async function run(
  context: CliContext,
  image: string,
  args: readonly string[],
  flags: Flags,
): Promise<void> {
  const isAttached = !isSet(flags, "detach");
  const [tty, interactive] = [isSet(flags, "tty"), isAttached && isSet(flags, "interactive")];
  if (tty && interactive && context.streams.stdin.isTTY !== true) {
    throw new CliError("the input device is not a TTY", EXIT_USAGE);
  }
  const name = textOf(flags, "name") ?? `run-${randomBytes(SUFFIX_BYTES).toString("hex")}`;
  try {
    const draft = await newService(context, image, args, flags);
    containerOf(draft).OpenStdin = interactive;
    await sendNew(context, asOneOff({ ...draft, Name: name }, isAttached), flags);
  } catch (error) {
    const text = faultText(error);
    const isRefusedName =
      error instanceof ApiError &&
      error.status === FORBIDDEN &&
      text.includes(`service ${name} is `);
    const hint = isRefusedName
      ? "\nName the job in your project: swarmd run --name PROJECT_NAME …"
      : "";
    // A script could not tell the usual exit code from the container's.
    throw new CliError(text + hint, EXIT_NOT_RUN);
  }
  if (!isAttached) return context.out(`${name}\n`);
  const start = (): Promise<unknown> =>
    change(context.client(), name, job => {
      job.Labels = { ...inPhase({ ...job }, "started").Labels };
      return {};
    });
  await attachToJob(context, { name, tty, interactive, start });
}
