import type { Node, Service, ServiceSpecVersion, TableName, Tables, Task } from "./rows.ts";
import { specRowId } from "./rows.ts";
import type { SlotVolume } from "./volume-rows.ts";

/** Read access to one table; iteration is in order of id. */
export interface TableView<Row> {
  readonly size: number;
  get(id: string): Row | undefined;
  /** All rows in order of id. */
  all(): Iterable<Row>;
  /** The rows after this id, in order of id. For reading a large table in portions. */
  after(id: string): Iterable<Row>;
  /** All rows in any order. This is fast even for a large table. */
  unordered(): readonly Row[];
}

/**
 * Read access to the current state. Planners read it synchronously, because it may change during any
 * await. The lookups of tasks, services and volumes use indexes, and do not scan their tables.
 */
export interface StateView {
  /** Raft index of the last applied entry. */
  readonly index: number;
  /** The leader's time in the last applied transaction. */
  readonly nowMs: number;
  table<T extends TableName>(name: T): TableView<Tables[T]>;
  /** The tasks of a service, in order of id. */
  tasksOfService(serviceId: string): readonly Task[];
  /** The tasks assigned to a node, in order of id. */
  tasksOfNode(nodeId: string): readonly Task[];
  /** The stored spec versions of a service, in order of id. */
  specsOfService(serviceId: string): readonly ServiceSpecVersion[];
  /** The service of that exact name that is not being deleted. */
  serviceByName(name: string): Service | undefined;
  /** The services of that exact name that are being deleted. */
  departingServices(name: string): readonly Service[];
  /** The companions of the service of that name (companions.ts), without those being deleted. */
  companionsOf(name: string): readonly Service[];
  /** The services that start after the service of that name, including those being deleted. */
  dependentsOf(name: string): readonly Service[];
  /** The services whose affinity rules may refer to that name, including those being deleted. */
  neighboursOf(name: string): readonly Service[];
  nodesByHostname(hostname: string): readonly Node[];
  /** The recorded volumes of a slot on all nodes. */
  volumesOfSlot(serviceName: string, slot: number): readonly SlotVolume[];
  /** The recorded volumes of that name on all nodes. */
  volumesNamed(name: string): readonly SlotVolume[];
  /** The services that mount a local volume of that name, without those being deleted. */
  servicesMounting(name: string): readonly Service[];
  /** The stored spec versions that mount a local volume of that name, in order of id. */
  specsMounting(name: string): readonly ServiceSpecVersion[];
  /** The services whose labels have that host name, without those being deleted. */
  servicesNaming(host: string): readonly Service[];
}

/** The spec version from which the task was created. */
export function specOfTask(
  view: StateView,
  task: Pick<Task, "serviceId" | "specVersion">,
): ServiceSpecVersion | undefined {
  return view.table("serviceSpecs").get(specRowId(task.serviceId, task.specVersion));
}
