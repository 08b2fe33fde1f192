import { withDeadline } from "../../base/deadline.ts";
import type { AccountRequest } from "../../model/state/edge.ts";
import { AcmeClient } from "./client.ts";
import type { AcmeDeps } from "./session.ts";

const REACH_TIMEOUT_MS = 10_000;
/** ZeroSSL can take half a minute. */
const REGISTER_TIMEOUT_MS = 45_000;

/** Returns the function that registers an account while the user waits. It returns the account's URL. */
export function accountOpener(
  deps: AcmeDeps,
): (request: AccountRequest, signal: AbortSignal) => Promise<string> {
  return async ({ authority, rootPem, keyPem, email, binding }, signal) => {
    const client = new AcmeClient({ authority, rootPem, keyPem, account: "" }, deps);
    await withDeadline(deps.clock, "the connection", REACH_TIMEOUT_MS, signal, inner =>
      client.reach(inner),
    );
    return withDeadline(deps.clock, "the registration", REGISTER_TIMEOUT_MS, signal, inner =>
      client.register(email, inner, binding),
    );
  };
}
