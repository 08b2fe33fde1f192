import { assert } from "../../base/errors.ts";
import { newSortedTexts, type SortedSet } from "../../base/sorted-set.ts";
import { affinityNames } from "../../model/service/affinity.ts";
import { labelledHosts } from "../../model/service/host-routes.ts";
import { hasMounts } from "../../model/service/local-volumes.ts";
import { mainNameOf } from "../../model/service/options/companion.ts";
import { awaitedNames } from "../../model/service/start-order.ts";
import { withStopFields } from "../../model/service/stored-stops.ts";
import type { Backup, Bucket as BucketRow } from "../../model/state/bucket-rows.ts";
import type { Fork } from "../../model/state/fork-rows.ts";
import type { Receiver } from "../../model/state/receiver-rows.ts";
import type { Release } from "../../model/state/release-rows.ts";
import type { RowMeta } from "../../model/state/row-meta.ts";
import type {
  AccessEntry,
  Cluster,
  Config,
  Edge,
  Maintenance,
  Member,
  Network,
  Node,
  Secret,
  Service,
  ServiceSpecVersion,
  SiteCertificate,
  TableName,
  Tables,
  Task,
} from "../../model/state/rows.ts";
import { hostnameOf } from "../../model/state/rows.ts";
import type { Standby } from "../../model/state/standby-rows.ts";
import type { StateView, TableView } from "../../model/state/view.ts";
import type { SlotVolume, VolumeMove } from "../../model/state/volume-rows.ts";
import { type Mounting, mountedNames } from "../../model/volumes/users.ts";
import { ServiceNamesIndex } from "./service-names-index.ts";

/**
 * The replicated state in memory: its tables, and the secondary indexes behind the lookups of `StateView`.
 */

/**
 * A secondary index: the key under which a row is found. Rows with the key null are not indexed.
 */
export interface IndexRule<Row> {
  keyOf(row: Row): string | null;
}

/**
 * The rows that an index has under one key. It is unrelated to the table `bucket`, which is about backups.
 */
interface Bucket<Row> {
  readonly ids: SortedSet<string>;
  /**
   * The rows, cached by the last read. An update replaces its row here; an insert or delete clears the
   * cache.
   */
  rows: Row[] | null;
}

/** The position of an id in the rows, which are in order of id. The id must exist. */
function positionOf(rows: readonly RowMeta[], id: string): number {
  let low = 0;
  let high = rows.length - 1;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((rows[middle]?.id ?? "") < id) low = middle + 1;
    else high = middle;
  }
  assert(rows[low]?.id === id, `row ${id} is missing from its index`);
  return low;
}

/** A secondary index, which its table notifies of every change. */
export interface RowIndex<Row> {
  /** Whether the index can read the row. May throw for a malformed row. */
  admits(row: Row): boolean;
  /** Called after the table has replaced `before` with `after`. */
  changed(before: Row | undefined, after: Row | undefined): void;
}

/** The rows of each key, in order of id. The index stores ids, and the table stores the rows. */
export class Index<Row extends RowMeta> implements RowIndex<Row> {
  readonly #rule: IndexRule<Row>;
  readonly #get: (id: string) => Row | undefined;
  readonly #buckets = new Map<string, Bucket<Row>>();

  constructor(rule: IndexRule<Row>, get: (id: string) => Row | undefined) {
    this.#rule = rule;
    this.#get = get;
  }

  admits(row: Row): boolean {
    const key = this.#rule.keyOf(row);
    return key === null || typeof key === "string";
  }

  changed(before: Row | undefined, after: Row | undefined): void {
    const from = before === undefined ? null : this.#rule.keyOf(before);
    const to = after === undefined ? null : this.#rule.keyOf(after);
    if (from !== to) {
      if (from !== null && before !== undefined) this.#remove(from, before.id);
      if (to !== null && after !== undefined) this.#add(to, after.id);
      return;
    }
    // The key is the same, so only the cached row, if there is one, must be replaced.
    const rows = to === null ? null : (this.#buckets.get(to)?.rows ?? null);
    if (rows !== null && after !== undefined) rows[positionOf(rows, after.id)] = after;
  }

  rows(key: string): readonly Row[] {
    const bucket = this.#buckets.get(key);
    if (bucket === undefined) return [];
    bucket.rows ??= this.#collect(bucket.ids);
    return bucket.rows;
  }

  #collect(ids: SortedSet<string>): Row[] {
    const rows: Row[] = [];
    for (const id of ids) {
      const row = this.#get(id);
      if (row !== undefined) rows.push(row);
    }
    return rows;
  }

  #add(key: string, id: string): void {
    const bucket = this.#buckets.getOrInsertComputed(key, () => ({
      ids: newSortedTexts(),
      rows: null,
    }));
    bucket.ids.add(id);
    bucket.rows = null;
  }

  #remove(key: string, id: string): void {
    const bucket = this.#buckets.get(key);
    if (bucket === undefined) return;
    bucket.ids.remove(id);
    bucket.rows = null;
    if (bucket.ids.size === 0) this.#buckets.delete(key);
  }
}

/** One table: rows by id, in order of id, with secondary indexes. */
export class Table<Row extends RowMeta> implements TableView<Row> {
  readonly #rows = new Map<string, Row>();
  readonly #ids = newSortedTexts();
  readonly #indexes: RowIndex<Row>[] = [];

  /** Converts a stored row for its readers. `asStored` must reverse that. */
  protected read(stored: Row): Row {
    return stored;
  }

  get size(): number {
    return this.#rows.size;
  }

  get(id: string): Row | undefined {
    return this.#rows.get(id);
  }

  /** All rows in any order. This is fast even for a large table. */
  unordered(): Row[] {
    return [...this.#rows.values()];
  }

  all(): Generator<Row> {
    return this.#rowsOf(this.#ids);
  }

  after(id: string): Generator<Row> {
    return this.#rowsOf(this.#ids.after(id));
  }

  *#rowsOf(ids: Iterable<string>): Generator<Row> {
    for (const id of ids) {
      const row = this.#rows.get(id);
      if (row !== undefined) yield row;
    }
  }

  addIndex(rule: IndexRule<Row>): Index<Row> {
    const index = new Index<Row>(rule, id => this.#rows.get(id));
    this.follow(index);
    return index;
  }

  /** Registers an index, which is told of every later change. The table must still be empty. */
  follow(index: RowIndex<Row>): void {
    this.#indexes.push(index);
  }

  /** Whether the row has all fields that the indexes read. A row that lacks one must not be stored. */
  admits(stored: Row): boolean {
    try {
      const row = this.read(stored);
      return this.#indexes.every(index => index.admits(row));
    } catch {
      return false;
    }
  }

  /** Stores a row, or deletes it if `stored` is undefined. */
  put(id: string, stored: Row | undefined): void {
    const before = this.#rows.get(id);
    const after = stored && this.read(stored);
    if (after !== undefined) {
      this.#rows.set(id, after);
      if (before === undefined) this.#ids.add(id);
    } else if (before !== undefined) {
      this.#rows.delete(id);
      this.#ids.remove(id);
    }
    for (const index of this.#indexes) index.changed(before, after);
  }
}

class ServiceTable extends Table<Service> {
  protected override read(stored: Service): Service {
    return withStopFields(stored);
  }
}

type TableSet = { readonly [T in TableName]: Table<Tables[T]> };

function newTables(): TableSet {
  return {
    cluster: new Table<Cluster>(),
    nodes: new Table<Node>(),
    members: new Table<Member>(),
    services: new ServiceTable(),
    serviceSpecs: new Table<ServiceSpecVersion>(),
    tasks: new Table<Task>(),
    secrets: new Table<Secret>(),
    configs: new Table<Config>(),
    networks: new Table<Network>(),
    volumes: new Table<SlotVolume>(),
    moves: new Table<VolumeMove>(),
    bucket: new Table<BucketRow>(),
    backups: new Table<Backup>(),
    edge: new Table<Edge>(),
    certificates: new Table<SiteCertificate>(),
    maintenance: new Table<Maintenance>(),
    receivers: new Table<Receiver>(),
    access: new Table<AccessEntry>(),
    releases: new Table<Release>(),
    standbys: new Table<Standby>(),
    forks: new Table<Fork>(),
  };
}

/** A rule for unique names: the key to compare (swarm mode ignores case) and the message for a conflict. */
interface NameRule<Row> extends IndexRule<Row> {
  conflict(row: Row): string;
}

interface Named {
  readonly spec: { readonly Name?: string };
}

function nameOf(row: Named): string {
  return row.spec.Name ?? "";
}

const NAME_RULES = {
  services: {
    // The name of a service that is being removed can be used again at once.
    keyOf: (row: Service) => (row.pendingDelete ? null : nameOf(row).toLowerCase()),
    conflict: row =>
      `name conflicts with an existing object: service ${nameOf(row)} already exists`,
  } satisfies NameRule<Service>,
  secrets: {
    keyOf: (row: Secret) => nameOf(row).toLowerCase(),
    conflict: row => `secret ${nameOf(row)} already exists`,
  } satisfies NameRule<Secret>,
  configs: {
    keyOf: (row: Config) => nameOf(row).toLowerCase(),
    conflict: row => `config ${nameOf(row)} already exists`,
  } satisfies NameRule<Config>,
  networks: {
    keyOf: (row: Network) => nameOf(row).toLowerCase(),
    conflict: row => `network with name ${nameOf(row)} already exists`,
  } satisfies NameRule<Network>,
};

interface UniqueName {
  readonly index: Index<RowMeta>;
  readonly rule: NameRule<RowMeta>;
}

function unique<Row extends RowMeta>(table: Table<Row>, rule: NameRule<Row>): UniqueName {
  return { index: table.addIndex(rule) as Index<RowMeta>, rule: rule as NameRule<RowMeta> };
}

function nonEmpty(key: string): string | null {
  return key === "" ? null : key;
}

function volumeNamesOf(service: Mounting): Iterable<string> {
  // Skip services without mounts, so that followers need not parse their specs.
  return hasMounts(service.spec) ? mountedNames(service).keys() : [];
}

type NamesOf<Row> = (row: Row) => Iterable<string>;

function unlessMalformed<Row>(namesOf: NamesOf<Row>): NamesOf<Row> {
  return row => {
    try {
      return namesOf(row);
    } catch {
      // A malformed spec must not stop all managers. Planners report it.
      return [];
    }
  };
}

export interface StateTablesOptions {
  /**
   * Whether to freeze rows, so that code that modifies a shared row fails at once. Freezing more than
   * doubles the cost of a change, so the daemon turns it off. Default: true.
   */
  readonly freezesRows?: boolean;
}

/** The whole replicated state in memory. Only `apply` and `restore` change it. */
export class StateTables implements StateView {
  /** Raft index of the last applied entry. */
  index = 0;
  /**
   * The leader's time in the last applied transaction. A change of the Raft members carries no time, so its
   * row gets this one.
   */
  nowMs = 0;
  readonly #tables = newTables();
  readonly #tasksOfService = this.#tables.tasks.addIndex({ keyOf: row => nonEmpty(row.serviceId) });
  readonly #tasksOfNode = this.#tables.tasks.addIndex({ keyOf: row => nonEmpty(row.nodeId) });
  readonly #specsOfService = this.#tables.serviceSpecs.addIndex({ keyOf: row => row.serviceId });
  readonly #nodesByHostname = this.#tables.nodes.addIndex({
    keyOf: row => nonEmpty(hostnameOf(row)),
  });
  readonly #servicesByName = this.#tables.services.addIndex({
    keyOf: row => (row.pendingDelete ? null : nameOf(row)),
  });
  readonly #departingServices = this.#tables.services.addIndex({
    keyOf: row => (row.pendingDelete ? nameOf(row) : null),
  });
  readonly #volumesOfSlot = this.#tables.volumes.addIndex({
    keyOf: row => `${row.serviceName}.${row.slot}`,
  });
  /** A companion is a sidecar service. The key is the name of the main service beside which it runs. */
  readonly #companions = this.#tables.services.addIndex({
    keyOf: row => (row.pendingDelete ? null : mainNameOf(row.spec.Labels ?? {})),
  });
  readonly #volumesNamed = this.#tables.volumes.addIndex({ keyOf: row => row.name });
  // Services by the names that they refer to: the services that they start after, the services in their
  // affinity rules, the volumes that they mount, and the host names in their labels.
  readonly #dependents = new ServiceNamesIndex(({ spec }) => awaitedNames(spec));
  readonly #neighbours = new ServiceNamesIndex(({ spec }) => affinityNames(spec));
  readonly #mounting = new ServiceNamesIndex(unlessMalformed(volumeNamesOf));
  readonly #specsMounting = new ServiceNamesIndex<ServiceSpecVersion>(
    unlessMalformed(({ serviceId: id, spec }) => volumeNamesOf({ id, spec })),
  );
  readonly #naming = new ServiceNamesIndex<Service>(unlessMalformed(labelledHosts));
  readonly #uniqueNames: { readonly [T in TableName]?: UniqueName } = {
    services: unique(this.#tables.services, NAME_RULES.services),
    secrets: unique(this.#tables.secrets, NAME_RULES.secrets),
    configs: unique(this.#tables.configs, NAME_RULES.configs),
    networks: unique(this.#tables.networks, NAME_RULES.networks),
  };
  readonly freezesRows: boolean;

  constructor(options: StateTablesOptions = {}) {
    this.freezesRows = options.freezesRows ?? true;
    this.#tables.services.follow(this.#dependents);
    this.#tables.services.follow(this.#neighbours);
    this.#tables.services.follow(this.#mounting);
    this.#tables.services.follow(this.#naming);
    this.#tables.serviceSpecs.follow(this.#specsMounting);
  }

  table<T extends TableName>(name: T): TableView<Tables[T]> {
    return this.#tables[name];
  }

  /** The writable table, typed with only the fields that all rows share. For `apply`. */
  rows(name: TableName): Table<RowMeta> {
    return this.#tables[name] as Table<RowMeta>;
  }

  tasksOfService(serviceId: string): readonly Task[] {
    return this.#tasksOfService.rows(serviceId);
  }

  tasksOfNode(nodeId: string): readonly Task[] {
    return this.#tasksOfNode.rows(nodeId);
  }

  specsOfService(serviceId: string): readonly ServiceSpecVersion[] {
    return this.#specsOfService.rows(serviceId);
  }

  serviceByName(name: string): Service | undefined {
    return this.#servicesByName.rows(name)[0];
  }

  departingServices(name: string): readonly Service[] {
    return this.#departingServices.rows(name);
  }

  companionsOf(name: string): readonly Service[] {
    return this.#companions.rows(name);
  }

  dependentsOf(name: string): readonly Service[] {
    return [...this.#dependents.of(name)].flatMap(id => this.#tables.services.get(id) ?? []);
  }

  neighboursOf(name: string): readonly Service[] {
    return [...this.#neighbours.of(name)].flatMap(id => this.#tables.services.get(id) ?? []);
  }

  nodesByHostname(hostname: string): readonly Node[] {
    return this.#nodesByHostname.rows(hostname);
  }

  volumesOfSlot(serviceName: string, slot: number): readonly SlotVolume[] {
    return this.#volumesOfSlot.rows(`${serviceName}.${slot}`);
  }

  volumesNamed(name: string): readonly SlotVolume[] {
    return this.#volumesNamed.rows(name);
  }

  servicesMounting(name: string): readonly Service[] {
    return this.#undeletedServices(this.#mounting.of(name));
  }

  specsMounting(name: string): readonly ServiceSpecVersion[] {
    const ids = [...this.#specsMounting.of(name)].sort();
    return ids.flatMap(id => this.#tables.serviceSpecs.get(id) ?? []);
  }

  servicesNaming(host: string): readonly Service[] {
    return this.#undeletedServices(this.#naming.of(host));
  }

  #undeletedServices(ids: Iterable<string>): readonly Service[] {
    return [...ids]
      .sort()
      .flatMap(id => this.#tables.services.get(id) ?? [])
      .filter(row => !row.pendingDelete);
  }

  /** Returns an error message if another row of the table has the same name; else null. */
  nameConflict(table: TableName, row: RowMeta): string | null {
    const names = this.#uniqueNames[table];
    const key = names?.rule.keyOf(row) ?? null;
    if (names === undefined || key === null) return null;
    const taken = names.index.rows(key).some(other => other.id !== row.id);
    return taken ? names.rule.conflict(row) : null;
  }
}
