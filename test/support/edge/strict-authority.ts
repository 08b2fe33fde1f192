import type { KeyObject, webcrypto } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingHttpHeaders, type RequestListener } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { signLeaf } from "../../../src/pki/ca.ts";
import { TestCa, testRng } from "../test-ca.ts";
import {
  checkBinding,
  checkContacts,
  checkCsr,
  checkPost,
  checkSignature,
  demand,
  type Json,
  type Jws,
  Problem,
  readCsr,
  readJws,
} from "./acme-rules.ts";

const LIFE_MS = 90 * 86_400_000;

interface Answer {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: object | string;
}

export interface SeenAcmeRequest {
  readonly method: string;
  /** Without the number of the object, such as `/challenge`. */
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  readonly jws: Jws | null;
}

interface Order {
  readonly name: string;
  readonly account: string;
  /** Number of reads until the check has ended; null before the challenge is answered. */
  readsLeft: number | null;
  key: KeyObject | null;
}

/**
 * A certificate authority that is as strict as Let's Encrypt (acme-rules.ts), and keeps a challenge
 * pending during its check as that does. It has renewal windows (RFC 9773), which Debian's pebble lacks.
 * It connects to nobody: each check succeeds, unless `checkProblem` is set.
 */
export class StrictAuthority {
  readonly requests: SeenAcmeRequest[] = [];
  /** The bodies of orders, and the certificates whose renewal window was asked for. */
  readonly asked: (Json | string)[] = [];
  /** The suggested window in the answers, by the number of certificates so far. */
  window: (issued: number) => readonly [number, number] = () => [0, 0];
  /** Refuses orders that replace a certificate with this kind of problem. Empty: none. */
  refusal = "";
  /** Answers requests to a path in place of the authority. Null: the authority answers. */
  trouble: (path: string) => Answer | null = () => null;
  /** Certificates are for this key. Null: for that of the order. */
  otherKey: KeyObject | null = null;
  /** If set, each account needs one of these HMAC keys, and uses it up as at Google. */
  bindings: Map<string, Buffer> | null = null;
  /** A check lasts for this number of reads of its order or authorization. */
  checkReads = 3;
  /** The checks fail with this reason, and the order gets this status. step-ca leaves it pending. */
  checkProblem: { readonly detail: string; readonly status: "invalid" | "pending" } | null = null;
  issued = 0;
  /** The time of the last certificate. */
  issuedAtMs = 0;
  readonly ca: TestCa;
  #url = "";
  readonly #nonces = new Set<string>();
  readonly #accounts = new Map<string, webcrypto.JsonWebKey>();
  readonly #orders: Order[] = [];

  private constructor(ca: TestCa) {
    this.ca = ca;
  }

  static async start(
    t: { teardown(end: () => void): void },
    tls?: { key: string; cert: string },
    place = { addr: "127.0.0.1", port: 0 },
  ): Promise<StrictAuthority> {
    const authority = new StrictAuthority(await TestCa.create());
    const listener: RequestListener = async (request, response) => {
      const { method = "", url = "", headers } = request;
      const answer = authority.#serve(method, url, headers, await text(request));
      const { status = 200, body = {} } = answer;
      const nonce = `nonce${authority.requests.length}`;
      authority.#nonces.add(nonce);
      response.writeHead(status, { "Replay-Nonce": nonce, ...answer.headers });
      response.end(typeof body === "string" ? body : JSON.stringify(body));
    };
    const server = tls ? createSecureServer(tls, listener) : createServer(listener);
    await once(server.listen(place.port, place.addr), "listening");
    t.teardown(() => server.close());
    const { port } = server.address() as AddressInfo;
    authority.#url = `${tls ? "https" : "http"}://${place.addr}:${port}`;
    return authority;
  }

  get directory(): string {
    return `${this.#url}/dir`;
  }

  forgetAccounts(): void {
    this.#accounts.clear();
  }

  count(path: string): number {
    return this.requests.filter(request => request.path === path).length;
  }

  #serve(method: string, url: string, headers: IncomingHttpHeaders, body: string): Answer {
    const [, path = "", id = ""] = /^(\/[^/]*)\/?(.*)$/.exec(url) ?? [];
    try {
      const jws = method === "POST" ? readJws(JSON.parse(body)) : null;
      this.requests.push({ method, path, headers, jws });
      demand(headers["user-agent"], "no User-Agent");
      const trouble = this.trouble(path);
      if (trouble !== null) return trouble;
      if (jws === null) return this.#get(path, id);
      checkPost(this.#url + url, headers, jws);
      demand(this.#nonces.delete(String(jws.head["nonce"])), "unknown nonce", "badNonce");
      return path === "/account" ? this.#register(jws) : this.#post(path, Number(id), jws);
    } catch (error) {
      if (!(error instanceof Problem)) throw error;
      const type = `urn:ietf:params:acme:error:${error.kind}`;
      return { status: error.status, body: { type, detail: error.message } };
    }
  }

  #get(path: string, id: string): Answer {
    const url = this.#url;
    if (path === "/nonce") return {};
    if (path === "/renewal") {
      this.asked.push(id);
      const [start, end] = this.window(this.issued).map(ms => new Date(ms));
      return { body: { suggestedWindow: { start, end } } };
    }
    demand(path === "/dir", "only POST is allowed");
    return {
      body: {
        newNonce: `${url}/nonce`,
        newAccount: `${url}/account`,
        newOrder: `${url}/order`,
        renewalInfo: `${url}/renewal`,
        meta: { externalAccountRequired: this.bindings !== null },
      },
    };
  }

  #register(jws: Jws): Answer {
    const jwk = jws.head["jwk"] as webcrypto.JsonWebKey | undefined;
    demand(jwk, "a new account needs its key in the JWS");
    checkSignature(jws, jwk);
    const Location = `${this.#url}/accounts/${jwk.x}`;
    const answer = { headers: { Location }, body: { status: "valid" } };
    if (this.#accounts.has(Location)) return answer;
    demand(jws.payload?.["termsOfServiceAgreed"] === true, "the terms are not accepted");
    checkContacts(jws.payload["contact"]);
    this.bindings?.delete(checkBinding(jws, this.bindings));
    this.#accounts.set(Location, jwk);
    return { ...answer, status: 201 };
  }

  #post(path: string, id: number, jws: Jws): Answer {
    const account = String(jws.head["kid"]);
    const jwk = this.#accounts.get(account);
    demand(jwk, "the account is unknown", "accountDoesNotExist");
    checkSignature(jws, jwk);
    const { payload } = jws;
    if (path === "/accounts") {
      checkContacts(payload?.["contact"]);
      return { body: { status: "valid" } };
    }
    if (path === "/order") return this.#newOrder(account, payload ?? {});
    const order = this.#orders[id];
    if (order?.account !== account) throw new Problem(404, "malformed", "no such order");
    if (path === "/challenge") {
      if (payload !== null && order.readsLeft)
        throw new Problem(409, "conflict", "being validated");
      if (payload !== null) order.readsLeft ??= this.checkReads;
      const Link = `<${this.#url}/authz/${id}>;rel="up"`;
      return { headers: { Link }, body: this.#challenge(id, order) };
    }
    if (path === "/finalize") {
      if (this.#status(order) !== "ready") throw new Problem(403, "orderNotReady", "not ready");
      const csr = readCsr(payload?.["csr"]);
      checkCsr(csr, order.name, jwk);
      order.key = csr.key;
      return { body: { ...this.#order(id, order), status: "processing", certificate: undefined } };
    }
    demand(payload === null, "a request that only reads has an empty payload");
    if (path === "/cert") return { body: this.#issue(order) };
    if (order.readsLeft) order.readsLeft -= 1;
    if (path === "/orders") return { body: this.#order(id, order) };
    const challenge = this.#challenge(id, order);
    const identifier = { type: "dns", value: order.name };
    return { body: { status: challenge["status"], identifier, challenges: [challenge] } };
  }

  #newOrder(account: string, payload: Json): Answer {
    this.asked.push(payload);
    const { identifiers, replaces, ...others } = payload;
    demand(Object.keys(others).length === 0, "notBefore and notAfter are not supported");
    if (replaces !== undefined && this.refusal !== "") throw new Problem(409, this.refusal, "no");
    const [{ type, value: name }] = identifiers as [{ type: string; value: string }];
    demand(
      type === "dns" && /^[a-z0-9-]+(\.[a-z0-9-]+)+$/.test(name),
      "bad name",
      "rejectedIdentifier",
    );
    const order = { name, account, readsLeft: null, key: null };
    const id = this.#orders.push(order) - 1;
    const headers = { Location: `${this.#url}/orders/${id}` };
    return { status: 201, headers, body: this.#order(id, order) };
  }

  #status({ readsLeft, key }: Order): string {
    if (readsLeft !== 0) return "pending";
    return this.checkProblem?.status ?? (key === null ? "ready" : "valid");
  }

  #order(id: number, order: Order): Json {
    return {
      status: this.#status(order),
      identifiers: [{ type: "dns", value: order.name }],
      authorizations: [`${this.#url}/authz/${id}`],
      finalize: `${this.#url}/finalize/${id}`,
      ...(order.key && { certificate: `${this.#url}/cert/${id}` }),
    };
  }

  #challenge(id: number, order: Order): Json {
    const problem = order.readsLeft === 0 ? this.checkProblem : null;
    return {
      type: "http-01",
      url: `${this.#url}/challenge/${id}`,
      token: `token${id}`,
      status: this.#status(order).replace("ready", "valid"),
      ...(problem && { error: { detail: problem.detail } }),
    };
  }

  #issue({ key, name }: Order): string {
    demand(key, "the order is not finalized");
    this.issued += 1;
    const notBeforeMs = Date.now();
    this.issuedAtMs = notBeforeMs;
    const validity = { notBeforeMs, notAfterMs: notBeforeMs + LIFE_MS };
    const request = {
      publicKey: this.otherKey ?? key,
      subject: "site",
      names: [name],
      ...validity,
    };
    return signLeaf({ ...request, use: "server" }, this.ca.root, testRng) + this.ca.root.certPem;
  }
}
