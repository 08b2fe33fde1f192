import { createHash, X509Certificate } from "node:crypto";
import { allOf } from "../../../base/async.ts";
import { withDeadline } from "../../../base/deadline.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../../base/errors.ts";
import { changesNames, wantedNames } from "../../../model/service/host-routes.ts";
import type { Change } from "../../../model/state/change.ts";
import { EDGE_ID } from "../../../model/state/edge.ts";
import type { Edge, SiteCertificate } from "../../../model/state/rows.ts";
import { type Validity, validityOf } from "../../../pki/certificate.ts";
import { loadPrivateKey, newKeyPair } from "../../../pki/keys.ts";
import { type Duty, onChanges } from "../../../state/on-changes.ts";
import { limitedRetryMs, planOrders, renewalIn, renewalMs, retryMs } from "../core/orders.ts";
import { AcmeClient, type RenewalAdvice } from "./client.ts";
import { passSelfCheck, type SelfCheckDeps } from "./self-check.ts";
import { isProblem } from "./session.ts";

/** The most orders that run at the same time. */
const ORDERS_MAX = 4;
const ORDER_TIMEOUT_MS = 120_000;
/** The most names that one step examines. */
const NAMES_MAX = 32;

/**
 * How often the certificate authority is asked for a certificate's *renewal window*, the period in which it
 * wants the renewal. Its Retry-After overrides this, within the two limits below.
 */
const ASK_MS = 6 * 60 * 60_000;
const ASK_MIN_MS = 60_000;
const ASK_MAX_MS = 24 * 60 * 60_000;
const ASK_TIMEOUT_MS = 30_000;

type Fields = Partial<Omit<SiteCertificate, "id" | "version" | "createdAtMs" | "updatedAtMs">>;

/**
 * Orders and renews the certificates of host names. Runs on the leader. Each order is stored as soon as
 * it is placed, so that the next leader finishes it instead of ordering again.
 */
export class CertificateOrders {
  readonly #deps: SelfCheckDeps;
  /** Concurrent orders share the client, so that only one registers the account. */
  #client: Promise<AcmeClient> | null = null;
  /** The settings for which the client was made. */
  #clientSettings: string | null = null;
  /** When to ask the authority for the renewal window next, by host name. */
  readonly #askAtMs = new Map<string, number>();

  constructor(deps: SelfCheckDeps) {
    this.#deps = deps;
  }

  run(signal: AbortSignal): Promise<void> {
    const duty: Duty = {
      tables: ["edge", "services", "certificates", "cluster"],
      concerns: event => event.table !== "services" || changesNames(event.before, event.after),
      failure: "cannot order certificates",
      step: () => this.#step(signal),
    };
    return onChanges(duty, this.#deps, signal);
  }

  /** Does the work that is due. Returns the delay until the next step, or null if none is planned. */
  async #step(signal: AbortSignal): Promise<number | null> {
    const { store, clock } = this.#deps;
    const edge = store.view.table("edge").get(EDGE_ID);
    if (edge === undefined) return null;
    const { due, obsolete, nextMs } = planOrders(store.view, clock.nowMs());
    if (obsolete.length > 0) {
      await store.submit(
        obsolete.map((id): Change => ({ op: "delete", table: "certificates", id })),
        signal,
      );
    }
    if (due.length > 0) {
      const names = due.slice(0, NAMES_MAX);
      await this.#createRows(names, signal);
      // Only names that lead to this cluster are ordered. `passSelfCheck` tests that, and postpones the
      // others.
      const passed = await passSelfCheck(names, edge.thumbprint, this.#deps, signal);
      // Waits for all orders before the next step, so that no order runs twice.
      await allOf(passed.slice(0, ORDERS_MAX).map(name => this.#obtain(edge, name, signal)));
      return 0;
    }
    const askMs = await this.#applyRenewalWindow(edge, signal);
    const wakeMs = Math.min(nextMs ?? Number.POSITIVE_INFINITY, askMs);
    return Number.isFinite(wakeMs) ? Math.max(0, wakeMs - clock.nowMs()) : null;
  }

  /**
   * Fetches the renewal window of one certificate, and moves its renewal into that window. The
   * authority may want an early renewal because it has to revoke the certificate. Only one is fetched
   * per step, because new names wait meanwhile. Returns when to ask again.
   */
  async #applyRenewalWindow(edge: Edge, signal: AbortSignal): Promise<number> {
    const { store, clock } = this.#deps;
    const names = wantedNames(store.view);
    const rows = [...store.view.table("certificates").all()].filter(
      row => names.has(row.id) && isIssuedBy(edge, row) && row.failures === 0,
    );
    const askAtMs = ({ id }: SiteCertificate): number => this.#askAtMs.get(id) ?? 0;
    const row = rows.find(certificate => askAtMs(certificate) <= clock.nowMs());
    if (row !== undefined) {
      const { window, retryAfterMs } = await this.#askRenewal(edge, row, signal);
      const waitMs = Math.min(ASK_MAX_MS, Math.max(ASK_MIN_MS, retryAfterMs || ASK_MS));
      this.#askAtMs.set(row.id, clock.nowMs() + waitMs);
      // Ignores a window that ends after the certificate has expired.
      if (window !== null && window.endMs < row.expiresAtMs) {
        const orderAtMs = renewalIn(window, row.orderAtMs, shareOf(row));
        if (orderAtMs !== row.orderAtMs) await this.#patch(edge, row.id, { orderAtMs }, signal);
      }
    }
    return Math.min(...rows.map(askAtMs));
  }

  /** Asks the authority for the renewal window. On failure there is none, and the planned time stays. */
  async #askRenewal(
    edge: Edge,
    { id, certificatePem }: SiteCertificate,
    signal: AbortSignal,
  ): Promise<RenewalAdvice> {
    const { clock, logger } = this.#deps;
    try {
      return await withDeadline(clock, "the renewal window", ASK_TIMEOUT_MS, signal, async inner =>
        (await this.#clientFor(edge, inner)).renewal(certificatePem, inner),
      );
    } catch (error) {
      if (signal.aborted) throw error;
      this.#client = null;
      logger.info("no renewal window", { name: id, reason: errorMessage(error) });
      return { window: null, retryAfterMs: 0 };
    }
  }

  /** Gets one certificate, or stores why there is none and when to try again. */
  async #obtain(edge: Edge, name: string, signal: AbortSignal): Promise<void> {
    const { store, clock, logger } = this.#deps;
    const row = store.view.table("certificates").get(name);
    if (row === undefined) return;
    let fields: Fields;
    try {
      fields = await withDeadline(
        clock,
        `the certificate for ${name}`,
        ORDER_TIMEOUT_MS,
        signal,
        inner => this.#order(edge, row, inner),
      );
      logger.info("a certificate was issued", { name });
    } catch (error) {
      // `out_of_sequence` means that a user has changed the row meanwhile.
      if (signal.aborted || isSwarmError(error, "out_of_sequence")) throw error;
      fields = await this.#failed(edge, row, error, signal);
      logger.warn("no certificate was issued", { name, problem: errorMessage(error) });
    }
    this.#askAtMs.delete(name);
    await this.#patch(edge, name, fields, signal);
  }

  /** Returns the fields to store after a failure. Forgets an account that the authority has lost. */
  async #failed(
    edge: Edge,
    row: SiteCertificate,
    error: unknown,
    signal: AbortSignal,
  ): Promise<Fields> {
    // Drops the client, so that the next attempt fetches the authority's directory again.
    this.#client = null;
    if (isProblem(error, "accountDoesNotExist")) await this.#storeAccount(edge, "", signal);
    const askedMs = isSwarmError(error) ? Number(error.details["retryAfterMs"] ?? 0) : 0;
    const failures = row.failures + 1;
    const nowMs = this.#deps.clock.nowMs();
    const waitMs =
      askedMs > 0 && isProblem(error, "rateLimited")
        ? limitedRetryMs(failures, askedMs)
        : retryMs(failures, askedMs, row.expiresAtMs - nowMs);
    return {
      failures,
      problem: errorMessage(error),
      orderAtMs: nowMs + waitMs,
      // A stored order is continued by the next attempt, because a slow authority may still issue the
      // certificate. It is dropped if the authority has refused it, or if this attempt was already such a
      // continuation.
      ...((isSwarmError(error, "failed_precondition") || row.order !== null) && { order: null }),
    };
  }

  async #order(edge: Edge, row: SiteCertificate, signal: AbortSignal): Promise<Fields> {
    const client = await this.#clientFor(edge, signal);
    let { order } = row;
    if (order === null) {
      const { keyPem } = await newKeyPair();
      const replacedPem = isIssuedBy(edge, row) ? row.certificatePem : "";
      order = { url: await client.order(row.id, replacedPem, signal), keyPem };
      await this.#patch(edge, row.id, { order }, signal);
    }
    const { url, keyPem } = order;
    const certificatePem = await client.finish(url, { name: row.id, keyPem }, signal);
    const certificate = new X509Certificate(certificatePem);
    if (!certificate.checkPrivateKey(loadPrivateKey(keyPem, "the order"))) {
      // Throws, so that the current certificate, which may still be valid, is not replaced.
      throw new SwarmError("failed_precondition", "the new certificate is for another key");
    }
    const validity = validityOf(certificate);
    const issued = { certificatePem, keyPem, expiresAtMs: validity.notAfterMs, order: null };
    return { ...issued, authority: edge.authority, ...this.#planRenewal(row, validity) };
  }

  /**
   * Schedules the renewal of a new certificate. If it is already due, a clock is wrong: that counts as
   * a failure, so that the leader backs off instead of ordering in a loop.
   */
  #planRenewal(row: SiteCertificate, validity: Validity): Fields {
    const nowMs = this.#deps.clock.nowMs();
    const orderAtMs = renewalMs(validity);
    if (orderAtMs > nowMs) return { orderAtMs, failures: 0, problem: "" };
    const failures = row.failures + 1;
    const [began, now] = [validity.notBeforeMs, nowMs].map(ms => new Date(ms).toISOString());
    const problem = `the new certificate is valid from ${began}, and the leader's clock shows ${now}`;
    return { orderAtMs: nowMs + retryMs(failures), failures, problem };
  }

  #clientFor(edge: Edge, signal: AbortSignal): Promise<AcmeClient> {
    const settings = `${edge.thumbprint} ${edge.authorityRootPem}`;
    if (this.#client === null || this.#clientSettings !== settings) {
      this.#client = this.#newClient(edge, signal);
      this.#clientSettings = settings;
    }
    return this.#client;
  }

  /** Creates a client, and registers the account unless `swarmd edge on` has done so. */
  async #newClient(edge: Edge, signal: AbortSignal): Promise<AcmeClient> {
    const { authority, authorityRootPem: rootPem, accountKeyPem: keyPem, accountUrl } = edge;
    const client = new AcmeClient({ authority, rootPem, keyPem, account: accountUrl }, this.#deps);
    if (accountUrl === "") {
      await this.#storeAccount(edge, await client.register(edge.email, signal), signal);
    }
    return client;
  }

  async #createRows(names: readonly string[], signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#deps;
    const none = { certificatePem: "", keyPem: "", expiresAtMs: 0 };
    const untried = { orderAtMs: clock.nowMs(), order: null, failures: 0, problem: "" };
    const changes = names
      .filter(id => store.view.table("certificates").get(id) === undefined)
      .map(
        (id): Change => ({ op: "create", table: "certificates", row: { id, ...none, ...untried } }),
      );
    if (changes.length > 0) await store.submit(changes, signal);
  }

  /** Updates a certificate's row, unless a user has since imported a certificate or changed the account. */
  async #patch(edge: Edge, id: string, fields: Fields, signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    const row = store.view.table("certificates").get(id);
    if (row === undefined || row.imported === true || !this.#isInUse(edge)) return;
    const ifVersion = row.version;
    await store.submit([{ op: "patch", table: "certificates", id, fields, ifVersion }], signal);
  }

  async #storeAccount(edge: Edge, accountUrl: string, signal: AbortSignal): Promise<void> {
    if (!this.#isInUse(edge)) return;
    const change: Change = { op: "patch", table: "edge", id: EDGE_ID, fields: { accountUrl } };
    await this.#deps.store.submit([change], signal);
  }

  /**
   * Whether the cluster still has the account of these settings. `thumbprint` identifies the account's key.
   */
  #isInUse({ thumbprint }: Edge): boolean {
    return this.#deps.store.view.table("edge").get(EDGE_ID)?.thumbprint === thumbprint;
  }
}

/** Whether the current authority issued the certificate. */
function isIssuedBy({ authority }: Edge, row: SiteCertificate): boolean {
  return row.certificatePem !== "" && !row.imported && row.authority === authority;
}

/** A number between 0 and 1, hashed from the certificate, so that all leaders choose the same time. */
function shareOf({ certificatePem }: SiteCertificate): number {
  return createHash("sha256").update(certificatePem).digest().readUInt32BE() / 2 ** 32;
}
