import type { Clock } from "../../base/clock.ts";
import { deepEqual } from "../../base/deep-equal.ts";
import type { Rng } from "../../base/rng.ts";
import { MS_PER_DAY } from "../../base/units.ts";
import type { Right } from "../../model/access/person.ts";
import { personOf } from "../../model/state/access-entries.ts";
import { apiNames } from "../../model/state/api-port.ts";
import type { Commit } from "../../model/state/change.ts";
import type { AccessEntry, Cluster } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { signServer } from "../../pki/access.ts";
import type { StateStore } from "../../state/ports.ts";
import type { ApiCredentials, ApiCredentialsSource } from "../ports.ts";

const LIFE_MS = 60 * MS_PER_DAY;
const RENEW_AFTER_MS = 20 * MS_PER_DAY;
/** The certificate's names come from these tables. */
const NAME_TABLES: ReadonlySet<string> = new Set(["cluster", "members", "nodes"]);

/** What the certificate depends on: the root that signs it, and the names in it. */
interface CertificateInputs {
  readonly root: Cluster["rootCa"];
  readonly names: readonly string[];
}

interface Issued extends CertificateInputs {
  readonly atMs: number;
  readonly credentials: ApiCredentials;
}

/**
 * The server certificate that this manager shows to remote users. It is signed by the access root, the CA
 * that also signs the users' certificates. All managers have the root's key, so each signs its own
 * certificate and keeps it in memory. It is replaced when the names or addresses of the managers change.
 */
export class OwnApiCredentials implements ApiCredentialsSource {
  readonly #deps: { readonly clock: Clock; readonly rng: Rng };
  readonly #listeners = new Set<() => void>();
  #view: StateView | null = null;
  #unsubscribers: readonly (() => void)[] = [];
  #issued: Issued | null = null;

  constructor(deps: { readonly clock: Clock; readonly rng: Rng }) {
    this.#deps = deps;
  }

  /** Follows the state of a manager. `store` is null while this node is not a manager. */
  follow(store: StateStore | null): void {
    for (const unsubscribe of this.#unsubscribers) unsubscribe();
    this.#view = store?.view ?? null;
    this.#unsubscribers =
      store === null
        ? []
        : [store.onCommit(commit => this.#onCommit(commit)), store.onRestore(() => this.#notify())];
    this.#notify();
  }

  /** The certificate and its key. Signs a new one if it is old, or if its root or names have changed. */
  current(): ApiCredentials | null {
    const inputs = this.#inputs();
    if (inputs === null) {
      this.#issued = null;
      return null;
    }
    const { clock, rng } = this.#deps;
    const nowMs = clock.nowMs();
    const issued = this.#issued;
    const isOld = issued === null || Math.abs(nowMs - issued.atMs) > RENEW_AFTER_MS;
    if (!isOld && isSame(issued, inputs)) return issued.credentials;
    const { root, names } = inputs;
    const request = { names, nowMs, expiresAtMs: nowMs + LIFE_MS };
    const credentials = { ...signServer(request, root, rng), caPem: root.certPem };
    this.#issued = { ...inputs, atMs: nowMs, credentials };
    return credentials;
  }

  /** Here and in `rightsOf`, `key` identifies the public key of a user's certificate. */
  entryOf(key: string): AccessEntry | null {
    return this.#view?.table("access").get(key) ?? null;
  }

  rightsOf(key: string): readonly Right[] {
    if (this.#view === null) return [];
    return personOf(this.#view.table("access"), key, this.#deps.clock.nowMs())?.rights ?? [];
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Notifies the listeners if the access of a user has changed, or the certificate must be replaced. */
  #onCommit({ events }: Commit): void {
    const hasAccessChanged = events.some(({ table }) => table === "access");
    const mayDiffer = events.some(({ table }) => NAME_TABLES.has(table));
    if (hasAccessChanged || (mayDiffer && !isSame(this.#issued, this.#inputs()))) this.#notify();
  }

  /** The current root and names. Null on a worker, and while no remote user has access. */
  #inputs(): CertificateInputs | null {
    if (this.#view === null) return null;
    const [cluster] = this.#view.table("cluster").all();
    const root = cluster?.accessRoot ?? null;
    return root === null ? null : { root, names: apiNames(this.#view) };
  }

  #notify(): void {
    for (const listener of [...this.#listeners]) listener();
  }
}

function isSame(a: CertificateInputs | null, b: CertificateInputs | null): boolean {
  if (a === null || b === null) return a === b;
  return a.root.certPem === b.root.certPem && deepEqual(a.names, b.names);
}
