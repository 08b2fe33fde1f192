import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createSecureContext } from "node:tls";
import { errorMessage, SwarmError } from "../base/errors.ts";
import type { Logger } from "../base/logger.ts";
import { readCertificates } from "../pki/certificate.ts";

export interface MetricsTls {
  /** Paths of PEM files. */
  readonly cert: string;
  readonly key: string;
  /** Clients need a certificate from one of the CAs in this file. */
  readonly clientCa: string;
}

/** The content of the files. */
export interface TlsContents {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
}

type Name = keyof TlsContents;

const FLAGS: Readonly<Record<Name, string>> = {
  cert: "http-cert",
  key: "http-key",
  ca: "http-client-ca",
};

/** The files of a server's certificate. Other programs may replace them at any time. */
export class TlsFiles {
  readonly #paths: Readonly<Record<Name, string>>;
  readonly #logger: Logger;
  #inUse: TlsContents;
  /** The last fault that was logged; null if there is none. */
  #loggedFault: string | null = null;

  /**
   * Throws invalid_argument if a file cannot be read or is invalid, or if the key is not the certificate's.
   */
  constructor({ cert, key, clientCa }: MetricsTls, deps: { readonly logger: Logger }) {
    this.#paths = { cert, key, ca: clientCa };
    this.#logger = deps.logger;
    this.#inUse = {
      cert: readPem("cert", cert),
      key: readPem("key", key),
      ca: readPem("ca", clientCa),
    };
    try {
      checkContents(this.#inUse);
    } catch (error) {
      throw new SwarmError("invalid_argument", errorMessage(error));
    }
  }

  get inUse(): TlsContents {
    return this.#inUse;
  }

  /**
   * Returns the content of the files if it has changed and is valid, else null. Files that are
   * being written, or that do not match yet, are logged once and checked again later.
   */
  async changed(): Promise<TlsContents | null> {
    try {
      const [cert, key, ca] = await Promise.all([
        readFile(this.#paths.cert, "utf8"),
        readFile(this.#paths.key, "utf8"),
        readFile(this.#paths.ca, "utf8"),
      ]);
      const { inUse } = this;
      if (cert === inUse.cert && key === inUse.key && ca === inUse.ca) return null;
      const contents = { cert, key, ca };
      checkContents(contents);
      this.#inUse = contents;
      this.#loggedFault = null;
      this.#logger.info("reloaded the metrics certificate", { path: this.#paths.cert });
      return contents;
    } catch (error) {
      this.#logOnce(errorMessage(error));
      return null;
    }
  }

  #logOnce(fault: string): void {
    if (fault === this.#loggedFault) return;
    this.#loggedFault = fault;
    this.#logger.warn("the new metrics certificate cannot be used; keeping the old one", {
      error: fault,
    });
  }
}

/**
 * Throws if a file is invalid, or if the key is not the certificate's. An empty CA file is refused, because
 * Node.js would then trust its built-in public CAs instead.
 */
function checkContents(contents: TlsContents): void {
  readCertificates(contents.ca, `--${FLAGS.ca}`);
  readCertificates(contents.cert, `--${FLAGS.cert}`);
  if (contents.key.trim() === "") throw new Error(`--${FLAGS.key} contains no key`);
  try {
    createSecureContext(contents);
  } catch (error) {
    const flags = Object.values(FLAGS).map(flag => `--${flag}`);
    throw new Error(`${flags.join(", ")}: ${errorMessage(error)}`);
  }
}

function readPem(name: Name, path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    throw new SwarmError("invalid_argument", `--${FLAGS[name]}: ${errorMessage(error)}`);
  }
}
