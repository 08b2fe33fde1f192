import {
  addressesOf,
  backendsAmong,
  type OverlayEndpoint,
  type OverlayService,
  overlayItemId,
  type Side,
  sparesFor,
} from "../../model/state/overlay.ts";
import { type Answer, type AnswerRecord, RCODE, reverseAddress, TYPE } from "./dns-message.ts";
import { RowIndex } from "./row-index.ts";
import type { NetworkTable } from "./table.ts";

/** Lifetime of answers in seconds. It is short, because the tables may change. */
const TTL_S = 1;
const TASKS_PREFIX = "tasks.";

/**
 * What a name can mean, in order of precedence. The order applies within a network and across networks.
 * - "own name", "own alias": a service in the same stack as the container that asks.
 * - "name", "alias": any other service. The name of a task's container also counts as "name".
 * - "removed": a removed service that still has tasks.
 * - "hostname": the host name of a task.
 * - "standalone": a container that belongs to no service.
 */
const KINDS = [
  "own name",
  "own alias",
  "name",
  "alias",
  "removed",
  "hostname",
  "standalone",
] as const;

interface Found {
  readonly kind: (typeof KINDS)[number];
  readonly addrs: readonly string[];
}

/**
 * The names of one network. A service name and its aliases lead to the virtual address, or without
 * one to the tasks. There are also `tasks.<service>`, containers, and host names of tasks. Each
 * name is also valid with the network's name appended.
 *
 * Stacks that share a network often have the same short names, so services of the asker's own stack
 * come first.
 *
 * A service resolves to its tasks that accept connections. If there are none, it resolves to the tasks that
 * are stopping, because the members of a clustered program must still reach each other to leave.
 */
export class NetworkNames {
  readonly #table: NetworkTable;
  readonly #nodeId: string;
  readonly #services = new RowIndex(serviceKeys);
  readonly #endpoints = new RowIndex(endpointKeys);
  /** Caches lookups by stack, side and name until the next change. */
  readonly #cache = new Map<string, Found>();

  constructor(table: NetworkTable, nodeId = "") {
    this.#nodeId = nodeId;
    this.#table = table;
    this.update();
  }

  /** Reindexes the network's tables after a change. */
  update(): void {
    this.#services.update(this.#table.services);
    this.#endpoints.update(this.#table.endpoints);
    this.#cache.clear();
  }

  /**
   * Resolves a lower-case name for a client in `stack`. Undefined if the name does not exist. The list
   * of addresses is empty if the name currently has none. A client with a `side` gets spare tasks first.
   */
  lookUp(name: string, stack: string | null, side?: Side): Found | undefined {
    const key = `${stack ?? ""}/${side ? `${side.stack} ${side.role}` : ""}/${name}`;
    const known = this.#cache.get(key);
    if (known !== undefined) return known;
    const suffix = `.${this.#table.network.name.toLowerCase()}`;
    const names = name.endsWith(suffix) ? [name, name.slice(0, -suffix.length)] : [name];
    const all = names.flatMap(other => this.#meanings(other, stack, side));
    const kind = best(all)?.kind;
    if (kind === undefined) return undefined;
    // Merge all matches of the best kind: services can share an alias, and tasks a host name.
    const addrs = all.filter(other => other.kind === kind).flatMap(other => other.addrs);
    const found = { kind, addrs: [...new Set(addrs)] };
    this.#cache.set(key, found);
    return found;
  }

  /** The stack of the task with this address; null if it is unknown. */
  stackAt(addr: string): string | null {
    const serviceId = this.#endpoints.get(KEY.address + addr).at(-1)?.serviceId ?? "";
    const service = this.#table.services.get(overlayItemId(this.#table.network.id, serviceId));
    return service === undefined ? null : stackOf(service) || null;
  }

  sideAt(addr: string): Side | undefined {
    return this.#endpoints.get(KEY.address + addr).at(-1)?.side;
  }

  /** Whether the name is an allowed destination of the fork's task with this address. */
  isAllowedAt(addr: string, name: string): boolean {
    const allowed = this.#endpoints.get(KEY.address + addr).at(-1)?.allowed ?? [];
    return allowed.some(({ host }) => host === name);
  }

  /** The name for a reverse lookup of a virtual address or a container's address. */
  nameOf(addr: string): string | undefined {
    const owner =
      this.#services.get(KEY.address + addr).at(-1) ??
      this.#endpoints.get(KEY.address + addr).at(-1);
    return owner === undefined ? undefined : `${owner.name}.${this.#table.network.name}`;
  }

  #meanings(name: string, stack: string | null, side?: Side): readonly Found[] {
    const containers = this.#endpoints.get(KEY.name + name);
    return [
      ...containers.map((container): Found => ({ kind: "name", addrs: addressesOf(container) })),
      ...this.#servicesNamed(name, stack, service => {
        const vips = vipsOf(service);
        return vips.length > 0 ? vips : this.#tasksOf(service, side);
      }),
      ...this.#servicesNamed(serviceIn(name), stack, service => this.#tasksOf(service, side)),
      ...this.#removed(name),
      ...this.#byHostname(name, side),
      ...this.#standalone(name),
    ];
  }

  #servicesNamed(
    name: string,
    stack: string | null,
    addrsOf: (service: OverlayService) => readonly string[],
  ): readonly Found[] {
    return this.#services.get(KEY.name + name).map(service => {
      const as = service.name.toLowerCase() === name ? "name" : "alias";
      const kind = stack !== null && stackOf(service) === stack ? (`own ${as}` as const) : as;
      return { kind, addrs: addrsOf(service) };
    });
  }

  /** Resolves the name of a removed service, as long as it still has tasks. */
  #removed(name: string): readonly Found[] {
    const services = [name, serviceIn(name)].flatMap(candidate =>
      this.#services.get(KEY.formerName + candidate),
    );
    const addrs = services.flatMap(service => this.#tasksOf(service));
    return addrs.length === 0 ? [] : [{ kind: "removed", addrs }];
  }

  #byHostname(name: string, side?: Side): readonly Found[] {
    const all = this.#endpoints.get(KEY.hostname + name);
    if (all.length === 0) return [];
    // Old and new tasks can have the same host name. Prefer the client's side, and tasks that are not ending.
    const staying = all.filter(({ ending }) => ending !== true);
    // A spare task looks up its own host name before it is ready.
    const spares = isSpare(side)
      ? staying.filter(one => isSpare(one.side))
      : sparesFor(side, staying);
    const usual = staying.filter(one => !isSpare(one.side));
    const chosen = [spares, usual, staying].find(endpoints => endpoints.length > 0) ?? all;
    return [{ kind: "hostname", addrs: chosen.flatMap(addressesOf) }];
  }

  /**
   * Resolves a standalone container. If a local one has this name, returns nothing, so the Engine
   * answers.
   */
  #standalone(name: string): readonly Found[] {
    const all = this.#endpoints.get(KEY.standalone + name).filter(({ serving }) => serving);
    if (all.length === 0 || all.some(({ nodeId }) => nodeId === this.#nodeId)) return [];
    return [{ kind: "standalone", addrs: all.flatMap(addressesOf) }];
  }

  #tasksOf({ serviceId }: OverlayService, side?: Side): readonly string[] {
    const all = this.#endpoints.get(KEY.service + serviceId);
    const spares = sparesFor(side, all);
    const serving = spares.length > 0 ? spares : backendsAmong(all);
    const chosen = serving.length > 0 ? serving : all.filter(endpoint => endpoint.ending);
    return chosen.flatMap(addressesOf);
  }
}

/** Prefixes of the keys in `#services` and `#endpoints`, so that one index can find rows in several ways. */
const KEY = {
  name: "name:",
  formerName: "former:",
  hostname: "host:",
  standalone: "standalone:",
  service: "service:",
  address: "address:",
} as const;

function serviceKeys(service: OverlayService): readonly string[] {
  const { name, aliases, formerNames = [] } = service;
  // A removed service has an empty name, and is found only by its former names.
  const names = name === "" ? [] : [name, ...aliases];
  const addrs = name === "" ? [] : vipsOf(service);
  return [
    ...namesAs(KEY.name, names),
    ...namesAs(KEY.formerName, formerNames),
    ...addrs.map(addr => KEY.address + addr),
  ];
}

function endpointKeys(endpoint: OverlayEndpoint): readonly string[] {
  const { name, hostname = "", serviceId, aliases = [] } = endpoint;
  // Leave out the addresses of unnamed containers: their own Engine answers reverse lookups.
  const addrs = name === "" ? [] : addressesOf(endpoint);
  return [
    ...(name === "" ? [] : [KEY.name + name.toLowerCase()]),
    ...(hostname === "" ? [] : [KEY.hostname + hostname.toLowerCase()]),
    ...namesAs(KEY.standalone, aliases),
    ...(serviceId === "" ? [] : [KEY.service + serviceId]),
    ...addrs.map(addr => KEY.address + addr),
  ];
}

/** Index keys for these names, without duplicates and empty names. */
function namesAs(prefix: string, names: readonly string[]): ReadonlySet<string> {
  return new Set(names.filter(name => name !== "").map(name => prefix + name.toLowerCase()));
}

function isSpare(side: Side | undefined): boolean {
  return side !== undefined && side.role !== "caller";
}

function vipsOf({ vip, vip6 = "" }: OverlayService): readonly string[] {
  return addressesOf({ addr: vip, addr6: vip6 });
}

/** The service in `tasks.<service>`; empty for other names. */
function serviceIn(name: string): string {
  return name.startsWith(TASKS_PREFIX) ? name.slice(TASKS_PREFIX.length) : "";
}

/** A service's stack. Without one, the part of its name before "_", so `shop_db` belongs to `shop`. */
function stackOf({ stack, name }: OverlayService): string {
  return stack ?? name.split("_", 1)[0] ?? "";
}

/** The first match whose kind has the highest precedence. */
function best(all: readonly Found[]): Found | undefined {
  return all.toSorted((a, b) => KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind))[0];
}

/**
 * Looks the name up in the networks of the container that asks. If several know it equally well, the
 * first one answers. Null if none knows it.
 */
export function resolve(
  networks: readonly NetworkNames[],
  query: { readonly name: string; readonly type: number },
  stack: string | null = null,
  side?: Side,
): Answer | null {
  if (query.type === TYPE.ptr) return resolveReverse(networks, query.name);
  const found = best(networks.flatMap(names => names.lookUp(query.name, stack, side) ?? []));
  if (found === undefined) return null;
  return { rcode: RCODE.ok, ttlS: TTL_S, records: addressRecords(found.addrs, query.type) };
}

function addressRecords(addrs: readonly string[], type: number): AnswerRecord[] {
  const records: AnswerRecord[] = [];
  for (const addr of addrs) {
    const own = addr.includes(":") ? TYPE.aaaa : TYPE.a;
    if (type === own || type === TYPE.any) records.push({ type: own, addr });
  }
  return records;
}

function resolveReverse(networks: readonly NetworkNames[], name: string): Answer | null {
  const addr = reverseAddress(name);
  if (addr === null) return null;
  for (const names of networks) {
    const found = names.nameOf(addr);
    if (found === undefined) continue;
    return { rcode: RCODE.ok, ttlS: TTL_S, records: [{ type: TYPE.ptr, name: found }] };
  }
  return null;
}
