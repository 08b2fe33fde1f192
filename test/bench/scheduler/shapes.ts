import type { IdSource } from "../../../src/base/ids.ts";
import type { Change } from "../../../src/model/state/change.ts";
import { aNode, aService, aStatus, aTask, createService } from "../../support/rows.ts";

export interface Shape {
  readonly name: string;
  readonly nodes: number;
  readonly services: number;
  readonly tasks: number;
  /** Whether nine of ten nodes are unsuitable. */
  readonly constrained: boolean;
  /** Each service but the first has this rule about an earlier one. */
  readonly affinity?: "near" | "apart";
  /** Each task has so many kept volumes of its own. */
  readonly volumes?: number;
}

/** The number of tasks of each service, unless a shape says otherwise. */
const TASKS_A_SERVICE = 2_000;
const K = 1_000;
const RESERVED = { MemoryBytes: 4 * 2 ** 20, NanoCPUs: 1e6 };

function shape(nodes: number, tasks: number, constrained = false): Shape {
  const text = (count: number): string =>
    count >= K * K ? `${count / (K * K)}M` : `${count / K}k`;
  const name = `${text(tasks)} tasks, ${text(nodes)} nodes${constrained ? ", constrained" : ""}`;
  return { name, nodes, services: Math.max(1, tasks / TASKS_A_SERVICE), tasks, constrained };
}

/** The shapes of swarmkit's own benchmarks, and larger ones. */
export const SHAPES: readonly Shape[] = [
  shape(K, K),
  shape(K, 10 * K),
  shape(K, 100 * K),
  shape(100 * K, K),
  shape(100 * K, 100 * K),
  shape(K, 10 * K, true),
  shape(5 * K, 100 * K, true),
  { ...shape(100, K), services: K, name: "1k services of 1 task, 0.1k nodes" },
  { ...shape(100, K), services: K, affinity: "apart", name: "the same, each apart from another" },
  { ...shape(100, K), services: K, affinity: "near", name: "the same, each near another" },
  shape(10 * K, K * K),
  { ...shape(K, 100 * K), services: 1, name: "100k tasks of 1 service, 1k nodes" },
  { ...shape(100, 5 * K), services: 1, volumes: 2, name: "5k tasks, 2 kept volumes each" },
];

/**
 * Returns the rows of a cluster of that shape, whose tasks wait for nodes. The ids are like those
 * of a daemon.
 */
export function* rowsOf(shape: Shape, ids: IdSource): Generator<Change> {
  for (let i = 0; i < shape.nodes; i++) {
    const base = aNode({ id: ids.newId() });
    const Labels = { zone: String(i % 10) };
    yield { op: "create", table: "nodes", row: { ...base, spec: { ...base.spec, Labels } } };
  }
  for (let s = 0; s < shape.services; s++) yield* serviceOf(shape, s, ids);
}

function* serviceOf(shape: Shape, number: number, ids: IdSource): Generator<Change> {
  const Name = `service-${number}`;
  const other = `service-${Math.floor(number / 10)}`;
  const Labels = {
    ...(shape.affinity && number > 0 && { [`swarmd.${shape.affinity}`]: other }),
    ...(shape.volumes && { "swarmd.data": "keep" }),
  };
  const Mounts = Array.from({ length: shape.volumes ?? 0 }, (_, i) => {
    return { Source: `${Name}-{{.Task.Slot}}-${i}`, Target: `/${i}` };
  });
  const id = ids.newId();
  const Placement = { Constraints: shape.constrained ? ["node.labels.zone==3"] : [] };
  const TaskTemplate = {
    Resources: { Reservations: RESERVED },
    Placement,
    ...(shape.volumes && { ContainerSpec: { Mounts } }),
  };
  yield* createService(aService({ id, spec: { Name, Labels, TaskTemplate } }));
  for (let slot = 1; slot <= shape.tasks / shape.services; slot++) {
    const fields = { serviceId: id, serviceName: Name, slot, status: aStatus("pending") };
    yield { op: "create", table: "tasks", row: aTask({ id: ids.newId(), ...fields }) };
  }
}
