import { type Clock, sleep } from "../../../base/clock.ts";
import { isSwarmError, SwarmError } from "../../../base/errors.ts";
import type { AccountBinding } from "../../../model/state/edge.ts";
import { decodePem } from "../../../pki/asn1.ts";
import { makeSiteCsr } from "../../../pki/csr.ts";
import { loadPrivateKey } from "../../../pki/keys.ts";
import {
  type Order,
  readAuthorization,
  readOrder,
  readSuggestedWindow,
} from "../core/acme-messages.ts";
import type { RenewalWindow } from "../core/orders.ts";
import { certificateId } from "./certificate-id.ts";
import {
  type AcmeAnswer,
  type AcmeDeps,
  type AcmeOptions,
  AcmeSession,
  isProblem,
  refusalText,
} from "./session.ts";

/** How often an order's status is polled, unless the authority sends Retry-After. */
const POLL_MS = 1_000;
/** Limits Retry-After, because ZeroSSL asks for a day while it works on an order. */
const POLL_MAX_MS = 15_000;
const CONFLICT = 409;

export interface RenewalAdvice {
  /** Null if the authority suggests no window. */
  readonly window: RenewalWindow | null;
  /** When to ask again; 0 if the authority names no time. */
  readonly retryAfterMs: number;
}

/** Orders certificates from an authority (ACME, RFC 8555). Errors are those of `AcmeSession`. */
export class AcmeClient {
  readonly #session: AcmeSession;
  readonly #clock: Clock;

  constructor(options: AcmeOptions, deps: AcmeDeps) {
    this.#session = new AcmeSession(options, deps);
    this.#clock = deps.clock;
  }

  /** Rejects unless the authority answers with its directory. */
  async reach(signal: AbortSignal): Promise<void> {
    await this.#session.directory(signal);
  }

  /** Creates the account, or finds the one of this key. Returns its URL. */
  async register(email: string, signal: AbortSignal, binding?: AccountBinding): Promise<string> {
    const session = this.#session;
    const { newAccount, needsBinding } = await session.directory(signal);
    if (needsBinding && binding === undefined) {
      throw refused(
        "it requires external account binding: get a key from the authority, " +
          "and add --eab-kid and --eab-key-file to `swarmd edge on`",
      );
    }
    const payload = {
      termsOfServiceAgreed: true,
      ...(email !== "" && { contact: contactsOf(email) }),
      ...(binding && { externalAccountBinding: session.key.bind(newAccount, binding) }),
    };
    session.account = locationOf(await session.post(newAccount, payload, signal));
    return session.account;
  }

  /**
   * Sets the account's email address, or registers the account if the authority does not know it.
   * Returns the account's URL.
   */
  async open(email: string, signal: AbortSignal, binding?: AccountBinding): Promise<string> {
    const session = this.#session;
    if (session.account === null) return this.register(email, signal, binding);
    try {
      await session.post(session.account, { contact: contactsOf(email) }, signal);
      return session.account;
    } catch (error) {
      if (!isProblem(error, "accountDoesNotExist")) throw error;
      session.account = null;
      return this.register(email, signal, binding);
    }
  }

  /**
   * Begins an order for one name, and returns its URL. `presentPem` is the certificate that it replaces, or
   * empty. An authority that suggests renewal times does not count such a replacement against its rate
   * limits.
   */
  async order(name: string, presentPem: string, signal: AbortSignal): Promise<string> {
    const session = this.#session;
    const { newOrder, renewalInfo } = await session.directory(signal);
    const identifiers = [{ type: "dns", value: name }];
    const replaces = presentPem === "" || renewalInfo === null ? null : certificateId(presentPem);
    if (replaces !== null) {
      try {
        return locationOf(await session.post(newOrder, { identifiers, replaces }, signal));
      } catch (error) {
        // The authority refuses `replaces` if the certificate belongs to another account, or was already
        // replaced. The order is then placed without it, below.
        if (!isSwarmError(error, "failed_precondition")) throw error;
      }
    }
    return locationOf(await session.post(newOrder, { identifiers }, signal));
  }

  /** Asks when to renew a certificate. */
  async renewal(pem: string, signal: AbortSignal): Promise<RenewalAdvice> {
    const { renewalInfo } = await this.#session.directory(signal);
    const id = renewalInfo === null ? null : certificateId(pem);
    if (id === null) return { window: null, retryAfterMs: 0 };
    const { json, retryAfterMs } = await this.#session.get(`${renewalInfo}/${id}`, signal);
    const { start, end } = readSuggestedWindow(json);
    const [startMs, endMs] = [Date.parse(start), Date.parse(end)];
    return { window: startMs < endMs ? { startMs, endMs } : null, retryAfterMs };
  }

  /**
   * Completes an order from whatever state it is in, and returns the certificate with its chain. Throws
   * `failed_precondition` with the authority's reason if the order has failed. After other errors, the
   * order can be continued later.
   */
  async finish(
    url: string,
    { name, keyPem }: { readonly name: string; readonly keyPem: string },
    signal: AbortSignal,
  ): Promise<string> {
    const session = this.#session;
    const answered = new Set<string>();
    for (;;) {
      let answer = await session.post(url, null, signal);
      let order = readOrder(answer.json);
      if (order.status === "pending") await this.#answerChallenges(order, answered, signal);
      if (order.status === "ready") {
        answer = (await this.#finalize(order, name, keyPem, signal)) ?? answer;
        order = readOrder(answer.json);
      }
      if (order.status === "invalid") throw await this.#refusal(order, signal);
      if (order.status === "valid" && order.certificate !== "") {
        return (await session.post(order.certificate, null, signal)).text;
      }
      await sleep(this.#clock, Math.min(POLL_MAX_MS, answer.retryAfterMs || POLL_MS), signal);
    }
  }

  /**
   * Tells the authority to check the pending challenges. Nothing needs preparing, because every proxy
   * can answer any challenge. Each is triggered only once: Let's Encrypt leaves a challenge pending
   * during its check, and refuses a second request.
   */
  async #answerChallenges(
    { authorizations }: Order,
    answered: Set<string>,
    signal: AbortSignal,
  ): Promise<void> {
    for (const url of authorizations) {
      const { json } = await this.#session.post(url, null, signal);
      const { status, challenge, problem } = readAuthorization(json);
      if (status !== "pending") continue;
      // The proxies can only answer HTTP-01 challenges, in which the authority fetches a URL of the name.
      if (challenge === null) throw refused("it offers no HTTP-01 challenge for this name");
      if (challenge.status === "pending" && !answered.has(challenge.url)) {
        answered.add(challenge.url);
        await this.#session.post(challenge.url, {}, signal).catch((error: unknown) => {
          // A conflict means that an earlier leader has already triggered the challenge.
          if (!isSwarmError(error) || error.details["status"] !== CONFLICT) throw error;
        });
      } else if (problem !== "") {
        // The check has failed, but step-ca and ZeroSSL leave the order pending then. Report it instead of
        // waiting.
        throw new SwarmError("unavailable", refusalText(problem));
      }
    }
  }

  /** Sends the CSR and returns the updated order. Null if an earlier leader has just sent the CSR. */
  async #finalize(
    { finalize }: Order,
    name: string,
    keyPem: string,
    signal: AbortSignal,
  ): Promise<AcmeAnswer | null> {
    const pem = makeSiteCsr(loadPrivateKey(keyPem, "the order"), name);
    const csr = decodePem("CERTIFICATE REQUEST", pem, "the order").toString("base64url");
    try {
      return await this.#session.post(finalize, { csr }, signal);
    } catch (error) {
      if (isProblem(error, "orderNotReady")) return null;
      throw error;
    }
  }

  /** The error for an invalid order. The reason is in the failed challenge, or else in the order itself. */
  async #refusal({ authorizations, problem }: Order, signal: AbortSignal): Promise<SwarmError> {
    for (const url of authorizations) {
      const found = readAuthorization((await this.#session.post(url, null, signal)).json).problem;
      if (found !== "") return refused(found);
    }
    return refused(problem || "it gives no reason");
  }
}

function contactsOf(email: string): readonly string[] {
  return email === "" ? [] : [`mailto:${email}`];
}

function refused(reason: string): SwarmError {
  return new SwarmError("failed_precondition", refusalText(reason));
}

function locationOf({ location }: AcmeAnswer): string {
  if (location !== null) return location;
  throw new SwarmError(
    "unavailable",
    "the response of the certificate authority has no Location header",
  );
}
