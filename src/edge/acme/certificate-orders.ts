import { createHash, X509Certificate } from "node:crypto";
import { allOf } from "../../base/async.ts";
import { withDeadline } from "../../base/deadline.ts";
import { errorMessage, isSwarmError, SwarmError } from "../../base/errors.ts";
import type { Change } from "../../model/state/change.ts";
import { EDGE_ID } from "../../model/state/edge.ts";
import type { Edge, SiteCertificate } from "../../model/state/rows.ts";
import { type Validity, validityOf } from "../../pki/certificate.ts";
import { loadPrivateKey, newKeyPair } from "../../pki/keys.ts";
import { type DutyDeps, onChanges } from "../../state/on-changes.ts";
import { planOrders, renewalIn, renewalMs, retryMs, wantedNames } from "../core/orders.ts";
import { AcmeClient, type RenewalAdvice } from "./client.ts";

/** Orders at the same time. */
const ORDERS_MAX = 4;
const ORDER_TIMEOUT_MS = 120_000;
const LOOK_TIMEOUT_MS = 5_000;
const LOOK_RETRY_MS = 30_000;
/** Some networks cannot reach their own public address, so the order is placed after this time. */
const LOOK_PATIENCE_MS = 10 * 60_000;
/** The authority has lost its accounts. */
const ACCOUNT_UNKNOWN = "urn:ietf:params:acme:error:accountDoesNotExist";

export interface CertificateOrdersDeps extends DutyDeps {
  /** Returns why the edge does not answer at a name; empty if it does. */
  readonly look: (name: string, thumbprint: string, signal: AbortSignal) => Promise<string>;
}

/** How often the authority is asked for the time of a renewal, unless it names a pause. */
const ASK_MS = 6 * 60 * 60_000;
const ASK_MIN_MS = 60_000;
const ASK_MAX_MS = 24 * 60 * 60_000;
const ASK_TIMEOUT_MS = 30_000;

type Fields = Partial<Omit<SiteCertificate, "id" | "version" | "createdAtMs" | "updatedAtMs">>;

/**
 * Runs on the leader. It orders and renews the certificates of host names. Each order is stored before
 * it continues, so another leader finishes it and orders nothing twice.
 */
export class CertificateOrders {
  readonly #deps: CertificateOrdersDeps;
  #client: AcmeClient | null = null;
  /** The account and the connection's root for which the client was made. */
  #clientOf = "";
  /** When to ask for the time of a certificate's renewal, by host name. */
  readonly #askAtMs = new Map<string, number>();

  constructor(deps: CertificateOrdersDeps) {
    this.#deps = deps;
  }

  run(signal: AbortSignal): Promise<void> {
    const duty = {
      tables: ["edge", "services", "certificates", "cluster"],
      failure: "cannot order certificates",
      step: () => this.#step(signal),
    };
    return onChanges(duty, this.#deps, signal);
  }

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
    // All of them have ended before the next step, so no order runs twice.
    await allOf(due.slice(0, ORDERS_MAX).map(name => this.#obtain(edge, name, signal)));
    if (due.length > 0) return 0;
    const askMs = await this.#followAdvice(edge, signal);
    const wakeMs = Math.min(nextMs ?? Number.POSITIVE_INFINITY, askMs);
    return Number.isFinite(wakeMs) ? Math.max(0, wakeMs - clock.nowMs()) : null;
  }

  /**
   * Asks the authority when it wants a certificate to be renewed. It may want that soon, because it has
   * to revoke it. Returns when to ask again. One question at a time, because new names wait meanwhile.
   */
  async #followAdvice(edge: Edge, signal: AbortSignal): Promise<number> {
    const { store, clock } = this.#deps;
    const names = wantedNames(store.view);
    const rows = [...store.view.table("certificates").all()].filter(
      row => names.has(row.id) && row.certificatePem !== "" && !row.imported && row.failures === 0,
    );
    const askAtMs = ({ id }: SiteCertificate): number => this.#askAtMs.get(id) ?? 0;
    const row = rows.find(one => askAtMs(one) <= clock.nowMs());
    if (row !== undefined) {
      const { window, retryAfterMs } = await this.#askRenewal(edge, row, signal);
      const pauseMs = Math.min(ASK_MAX_MS, Math.max(ASK_MIN_MS, retryAfterMs || ASK_MS));
      this.#askAtMs.set(row.id, clock.nowMs() + pauseMs);
      // A certificate must not end before its renewal, whatever the authority says.
      if (window !== null && window.endMs < row.expiresAtMs) {
        const orderAtMs = renewalIn(window, row.orderAtMs, shareOf(row));
        if (orderAtMs !== row.orderAtMs) await this.#patch(row.id, { orderAtMs }, signal);
      }
    }
    return Math.min(...rows.map(askAtMs));
  }

  /** Without an answer, the certificate is renewed by its age. */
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
      logger.info("no renewal window", { name: id, reason: errorMessage(error) });
      return { window: null, retryAfterMs: 0 };
    }
  }

  /** Gets one certificate, or stores why there is none and when to try again. */
  async #obtain(edge: Edge, name: string, signal: AbortSignal): Promise<void> {
    const { store, clock, logger } = this.#deps;
    const row = store.view.table("certificates").get(name) ?? (await this.#create(name, signal));
    const isNew = row.certificatePem === "" && row.order === null && row.failures === 0;
    // `swarmd edge retry` orders without a look.
    const isAsked = (): boolean => store.view.table("certificates").get(name)?.orderAtMs === 0;
    if (isNew && !isAsked() && Math.abs(clock.nowMs() - row.createdAtMs) < LOOK_PATIENCE_MS) {
      const problem = await this.#look(edge, name, signal);
      if (problem !== "" && !isAsked()) {
        await this.#patch(name, { problem, orderAtMs: clock.nowMs() + LOOK_RETRY_MS }, signal);
        return;
      }
    }
    let fields: Fields;
    try {
      fields = await withDeadline(
        ...([clock, `the certificate for ${name}`, ORDER_TIMEOUT_MS, signal] as const),
        inner => this.#order(edge, row, inner),
      );
      logger.info("a certificate was issued", { name });
    } catch (error) {
      // Out of sequence: a user has changed the row meanwhile.
      if (signal.aborted || isSwarmError(error, "out_of_sequence")) throw error;
      fields = await this.#failed(edge, row, error, signal);
      logger.warn("no certificate was issued", { name, problem: errorMessage(error) });
    }
    this.#askAtMs.delete(name);
    await this.#patch(name, fields, signal);
  }

  /** Returns the fields to store after a failure. Forgets an account that the authority has lost. */
  async #failed(
    edge: Edge,
    row: SiteCertificate,
    error: unknown,
    signal: AbortSignal,
  ): Promise<Fields> {
    // The next try asks for the authority's directory again, which may have changed.
    this.#client = null;
    const { type = "", retryAfterMs = 0 } = isSwarmError(error) ? error.details : {};
    if (type === ACCOUNT_UNKNOWN) await this.#patchEdge(edge, { accountUrl: "" }, signal);
    const failures = row.failures + 1;
    return {
      ...{ failures, problem: errorMessage(error) },
      orderAtMs: this.#deps.clock.nowMs() + retryMs(failures, Number(retryAfterMs)),
      // A slow authority may still issue the certificate, so its order is continued once.
      ...((isSwarmError(error, "failed_precondition") || row.order !== null) && { order: null }),
    };
  }

  async #look({ thumbprint }: Edge, name: string, signal: AbortSignal): Promise<string> {
    const { clock, look } = this.#deps;
    try {
      return await withDeadline(clock, "the answer", LOOK_TIMEOUT_MS, signal, inner =>
        look(name, thumbprint, inner),
      );
    } catch (error) {
      if (signal.aborted) throw error;
      return `the name does not lead to this cluster: ${errorMessage(error)}`;
    }
  }

  async #order(edge: Edge, row: SiteCertificate, signal: AbortSignal): Promise<Fields> {
    const client = await this.#clientFor(edge, signal);
    let { order } = row;
    if (order === null) {
      const { keyPem } = await newKeyPair();
      order = { url: await client.order(row.id, row.certificatePem, signal), keyPem };
      await this.#patch(row.id, { order }, signal);
    }
    const { url, keyPem } = order;
    const certificatePem = await client.finish(url, { name: row.id, keyPem }, signal);
    const certificate = new X509Certificate(certificatePem);
    if (!certificate.checkPrivateKey(loadPrivateKey(keyPem, "the order"))) {
      // The present certificate may still be good.
      throw new SwarmError("failed_precondition", "the new certificate is for another key");
    }
    const validity = validityOf(certificate);
    const issued = { certificatePem, keyPem, expiresAtMs: validity.notAfterMs, order: null };
    return { ...issued, ...this.#planRenewal(row, validity) };
  }

  /** With a wrong clock, a new certificate seems old. The leader must not order again and again. */
  #planRenewal(row: SiteCertificate, validity: Validity): Fields {
    const nowMs = this.#deps.clock.nowMs();
    const orderAtMs = renewalMs(validity);
    if (orderAtMs > nowMs) return { orderAtMs, failures: 0, problem: "" };
    const failures = row.failures + 1;
    const [began, now] = [validity.notBeforeMs, nowMs].map(ms => new Date(ms).toISOString());
    const problem = `the new certificate began at ${began}, and the leader's clock shows ${now}`;
    return { orderAtMs: nowMs + retryMs(failures), failures, problem };
  }

  /** The account is registered at the first order. */
  async #clientFor(edge: Edge, signal: AbortSignal): Promise<AcmeClient> {
    const account = `${edge.thumbprint} ${edge.authorityRootPem}`;
    if (this.#client !== null && this.#clientOf === account) return this.#client;
    const client = new AcmeClient(
      {
        ...{ authority: edge.authority, rootPem: edge.authorityRootPem },
        ...{ keyPem: edge.accountKeyPem, account: edge.accountUrl },
      },
      this.#deps,
    );
    if (edge.accountUrl === "") {
      const accountUrl = await client.register(edge.email, signal);
      await this.#patchEdge(edge, { accountUrl }, signal);
    }
    this.#client = client;
    this.#clientOf = account;
    return client;
  }

  async #create(id: string, signal: AbortSignal): Promise<SiteCertificate> {
    const { store, clock } = this.#deps;
    const row = {
      ...{ id, certificatePem: "", keyPem: "", expiresAtMs: 0, orderAtMs: clock.nowMs() },
      ...{ order: null, failures: 0, problem: "" },
    };
    await store.submit([{ op: "create", table: "certificates", row }], signal);
    const created = store.view.table("certificates").get(id);
    return created ?? { ...row, version: 0, createdAtMs: 0, updatedAtMs: 0 };
  }

  /** A certificate that a user has stored meanwhile stays as it is. */
  async #patch(id: string, fields: Fields, signal: AbortSignal): Promise<void> {
    const { store } = this.#deps;
    const row = store.view.table("certificates").get(id);
    if (row === undefined || row.imported === true) return;
    const change = {
      op: "patch",
      table: "certificates",
      id,
      fields,
      ifVersion: row.version,
    } as const;
    await store.submit([change], signal);
  }

  /** The account of another authority stays as it is. */
  async #patchEdge(
    { thumbprint }: Edge,
    fields: { readonly accountUrl: string },
    signal: AbortSignal,
  ): Promise<void> {
    const { store } = this.#deps;
    if (store.view.table("edge").get(EDGE_ID)?.thumbprint !== thumbprint) return;
    await store.submit([{ op: "patch", table: "edge", id: EDGE_ID, fields }], signal);
  }
}

/** A number between 0 and 1. It depends on the certificate, so all leaders choose the same time. */
function shareOf({ certificatePem }: SiteCertificate): number {
  return createHash("sha256").update(certificatePem).digest().readUInt32BE() / 2 ** 32;
}
