import type { KeyObject } from "node:crypto";
import https from "node:https";
import { isIP } from "node:net";
import { connect } from "node:tls";
import type { Clock } from "../base/clock.ts";
import { startDeadline } from "../base/deadline.ts";
import { errorMessage, SwarmError, toSwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { readBytes } from "../base/read-bytes.ts";
import { MS_PER_S } from "../base/units.ts";
import { decodeDer, encodeDer } from "../pki/asn1.ts";
import type { RootCa } from "../pki/ca.ts";
import { nodeNameOfCertificate, parseCertificate, subjectDer } from "../pki/certificate.ts";
import type { NodeName } from "../pki/core/names.ts";
import { makeCsr } from "../pki/csr.ts";
import { loadCaKey } from "../pki/keys.ts";
import { trustAnchors } from "../pki/trust.ts";
import { basicConstraintsOfRoot } from "../pki/x509-parts.ts";
import { certificateOfAnswer, crossSignRequest, nodeSignRequest } from "./core/sign-request.ts";

/** The same time-out as in SwarmKit (ca/external.go). */
const REQUEST_TIMEOUT_MS = 5_000;
const MAX_ANSWER_BYTES = 256 * 1024;
const HTTPS_PORT = 443;
/** Further URLs of a spec are ignored. */
const MAX_URLS = 8;

/** The client certificate that this manager presents to the CA; null before it has one. */
export type OwnCertificate = { readonly certPem: string; readonly keyPem: string } | null;

/** The URLs of the external CAs, and the roots that verify their server certificates. */
export interface Authorities {
  readonly urls: readonly string[];
  readonly caPem: string;
}

/** An external CA with CFSSL's `api/v1/cfssl/sign`, as in swarm mode. */
export interface ExternalSigner {
  /**
   * Requests a node's certificate under the root `rootPem`, from each URL in turn until one succeeds.
   * Throws `unavailable` if no CA could be reached, and failed_precondition if the CA has refused or
   * the certificate is wrong.
   */
  signNode(
    request: { readonly csrPem: string; readonly publicKey: KeyObject; readonly name: NodeName },
    rootPem: string,
    authorities: Authorities,
    signal: AbortSignal,
  ): Promise<string>;
}

export interface ExternalCaDeps {
  readonly own: () => OwnCertificate;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The client of the cluster's external CAs, which hold the root's key and sign on the cluster's behalf. */
export class ExternalCa implements ExternalSigner {
  readonly #deps: ExternalCaDeps;

  constructor(deps: ExternalCaDeps) {
    this.#deps = deps;
  }

  async signNode(
    request: { readonly csrPem: string; readonly publicKey: KeyObject; readonly name: NodeName },
    rootPem: string,
    authorities: Authorities,
    signal: AbortSignal,
  ): Promise<string> {
    const body = nodeSignRequest(request.csrPem, request.name);
    return this.#signAtAnyUrl(authorities, body, signal, certPem => {
      checkNodeCertificate(certPem, request, rootPem);
    });
  }

  /**
   * For a rotation of the root: has the external CA issue a certificate with the name and key of the `next`
   * root, signed by the current root (`presentPem`). With it, nodes that trust only the current root accept
   * certificates from the next one.
   */
  async crossSign(
    next: RootCa,
    presentPem: string,
    urls: readonly string[],
    signal: AbortSignal,
  ): Promise<string> {
    const nextCert = parseCertificate(next.certPem, "the next root certificate");
    const subject = subjectDer(nextCert);
    const key = loadCaKey(next.keyPem, "the next root's key");
    const body = crossSignRequest(makeCsr(key, decodeDer(subject, "the next root's subject")), {
      commonName: String((nextCert.toLegacyObject().subject as { CN?: unknown }).CN ?? ""),
      basicConstraintsHex: encodeDer(basicConstraintsOfRoot()).toString("hex"),
    });
    return this.#signAtAnyUrl({ urls, caPem: presentPem }, body, signal, certPem => {
      const cert = parseCertificate(certPem, "its response");
      const present = parseCertificate(presentPem, "the root certificate");
      const hasNextKey = cert.ca && cert.publicKey.equals(nextCert.publicKey);
      const isCrossSigned =
        hasNextKey && cert.verify(present.publicKey) && subjectDer(cert).equals(subject);
      if (!isCrossSigned) {
        throw new SwarmError(
          "failed_precondition",
          "its response is not a certificate of the next root",
        );
      }
    });
  }

  /** Whether any of the URLs completes a TLS handshake with a certificate that `rootPem` verifies. */
  async reaches(urls: readonly string[], rootPem: string, signal: AbortSignal): Promise<boolean> {
    const tries = urls.slice(0, MAX_URLS).map(async url => {
      try {
        await this.#withTimeout(signal, inner => this.#handshake(new URL(url), rootPem, inner));
        return true;
      } catch (error) {
        const why = { url, error: errorMessage(error) };
        this.#deps.logger.warn("an external CA is unreachable or invalid", why);
        return false;
      }
    });
    return (await Promise.all(tries)).includes(true);
  }

  /**
   * Tries the URLs in order, and returns the first certificate that passes `check`. Throws the last
   * failure.
   */
  async #signAtAnyUrl(
    { urls, caPem }: Authorities,
    body: string,
    signal: AbortSignal,
    check: (certPem: string) => void,
  ): Promise<string> {
    let failure = new SwarmError("unavailable", "the cluster has no external CA for its root");
    for (const url of urls.slice(0, MAX_URLS)) {
      signal.throwIfAborted();
      try {
        const certPem = await this.#post(url, body, caPem, signal);
        check(certPem);
        return certPem;
      } catch (error) {
        const { code, message } = toSwarmError(error, "unavailable");
        const text = `the external CA at ${url} issued no certificate: ${message}`;
        failure = new SwarmError(code === "unavailable" ? code : "failed_precondition", text);
        this.#deps.logger.warn("an external CA issued no certificate", { url, error: message });
      }
    }
    throw failure;
  }

  async #post(url: string, body: string, caPem: string, signal: AbortSignal): Promise<string> {
    const target = new URL(url);
    const tls = this.#tls(target, caPem);
    const { status, text } = await this.#withTimeout(signal, inner =>
      post(target, body, { ...tls, signal: inner }),
    );
    return certificateOfAnswer(status, text);
  }

  async #withTimeout<T>(
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    using deadline = startDeadline(this.#deps.clock, "external CA", REQUEST_TIMEOUT_MS, signal);
    try {
      return await work(deadline.signal);
    } catch (error) {
      if (!deadline.expired || signal.aborted) throw error;
      throw new SwarmError("unavailable", `no answer within ${REQUEST_TIMEOUT_MS / MS_PER_S} s`);
    }
  }

  #tls(target: URL, caPem: string): https.RequestOptions {
    if (target.protocol !== "https:") throw new Error("invalid HTTP scheme");
    const own = this.#deps.own();
    return {
      ca: trustAnchors(caPem),
      minVersion: "TLSv1.2",
      agent: false,
      ...(own === null ? {} : { cert: own.certPem, key: own.keyPem }),
    };
  }

  #handshake(target: URL, rootPem: string, signal: AbortSignal): Promise<void> {
    const host = target.hostname.replace(/^\[(.*)\]$/, "$1");
    const { ca, cert, key } = this.#tls(target, rootPem);
    return new Promise((resolve, reject) => {
      const socket = connect({
        host,
        port: Number(target.port || HTTPS_PORT),
        minVersion: "TLSv1.2",
        ca,
        cert,
        key,
        ...(isIP(host) === 0 ? { servername: host } : {}),
      });
      const settle = (act: () => void): void => {
        signal.removeEventListener("abort", onAbort);
        socket.destroy();
        act();
      };
      const onAbort = (): void => settle(() => reject(signal.reason));
      signal.addEventListener("abort", onAbort, { once: true });
      socket.once("secureConnect", () => settle(resolve));
      socket.once("error", error => settle(() => reject(error)));
    });
  }
}

function post(
  target: URL,
  body: string,
  options: https.RequestOptions,
): Promise<{ readonly status: number; readonly text: string }> {
  return new Promise((resolve, reject) => {
    const headers = {
      "Content-Type": "application/json",
      "Content-Length": Buffer.byteLength(body),
    };
    const request = https.request(target, { ...options, method: "POST", headers });
    request.on("error", reject);
    request.on("response", response => {
      readBytes(response, MAX_ANSWER_BYTES, () => new Error("its response is too large")).then(
        bytes => resolve({ status: response.statusCode ?? 0, text: bytes.toString("utf8") }),
        reject,
      );
    });
    request.end(body);
  });
}

/** Checks that the certificate is for this key and node, and is signed by the cluster's root. */
function checkNodeCertificate(
  certPem: string,
  asked: { readonly publicKey: KeyObject; readonly name: NodeName },
  rootPem: string,
): void {
  const refuse = (why: string): never => {
    throw new SwarmError("failed_precondition", `its certificate ${why}`);
  };
  const leaf = parseCertificate(certPem, "its response");
  const root = parseCertificate(rootPem, "the root certificate");
  if (!leaf.verify(root.publicKey)) refuse("is not signed by the cluster's root itself");
  if (!leaf.checkIssued(root)) refuse("names another issuer than the cluster's root");
  if (!leaf.publicKey.equals(asked.publicKey)) refuse("is for another key");
  const name = nodeNameOfCertificate(leaf);
  const { nodeId, role, clusterId } = asked.name;
  const isAsked =
    name?.nodeId === nodeId && name.role === role && name.clusterId === clusterId && !leaf.ca;
  if (!isAsked) refuse("names another node, role or cluster than was asked for");
}
