import { rotationWaitText } from "../../src/model/answers/data-path-status.ts";
import type { CliContext } from "../context.ts";
import { follow, Pending } from "../follow.ts";

/** A host that does not use the new keys by then is cut off, has no daemon, or has closed ports. */
const TIMEOUT = "2m";

/** `swarmd network rotate-keys`. */
export async function rotateKeys(
  context: CliContext,
  flags: { readonly detach?: boolean },
): Promise<void> {
  const client = context.client();
  const { generation } = await client.own("POST /swarmd/v1/mesh/rotate");
  if (flags.detach === true) {
    context.out(`generation ${generation} of the keys is being distributed\n`);
    return;
  }
  const afterwards =
    "The rotation continues, and the previous keys still work. " +
    "`swarmd network doctor` shows what is blocked";
  await follow(context, { afterwards, timeout: TIMEOUT }, async () => {
    const status = await client.own("GET /swarmd/v1/mesh");
    if (status.generation > generation || status.settled) return;
    return new Pending(
      `generation ${generation} is not in use everywhere yet (${rotationWaitText(status)})`,
    );
  });
  context.out(`every host uses generation ${generation} of the keys\n`);
}
