import type { Right } from "../access/person.ts";

/** A key of a person, as `swarmd access ls` shows it. */
export interface AccessView extends Right {
  readonly name: string;
  readonly createdAtMs: number;
  readonly expiresAtMs: number;
  /** When the key was last used, to the hour. 0: never. */
  readonly usedAtMs: number;
}

/** What a new key's owner needs to reach the cluster. */
export interface AccessGrant {
  readonly certificatePem: string;
  /** Signs the certificates of the managers' API ports. */
  readonly rootPem: string;
  readonly clusterId: string;
  /** `tcp://HOST:PORT` of each manager that serves the API with TLS. */
  readonly hosts: readonly string[];
  readonly expiresAtMs: number;
  /** All rights of the person, with those of earlier keys. */
  readonly rights: readonly Right[];
}
