import { MS_PER_S } from "../../base/units.ts";
import { Sites } from "../../control/core/services/sites.ts";
import { wantedNames } from "../../model/service/host-routes.ts";
import { fixedReplicas, TaskCounts } from "../../model/service/task-counts.ts";
import type { SiteCertificate } from "../../model/state/rows.ts";
import { isSilent } from "../../model/state/serving.ts";
import { TASK_STATES, type TaskState } from "../../model/state/task-state.ts";
import type { StateView } from "../../model/state/view.ts";
import { conditionFamily } from "./condition-families.ts";
import { diskFamilies } from "./disk-families.ts";
import { type Family, family, gauge, type Sample } from "./exposition.ts";

/** These states always appear, also with a count of 0. */
const NODE_STATES = ["ready", "down", "unknown", "disconnected"] as const;

interface ServiceCounts {
  readonly name: string;
  readonly tasks: TaskCounts;
  /** The tasks that are not running, by observed state. */
  readonly others: Map<TaskState, number>;
}

interface ClusterCounts {
  readonly byState: Map<TaskState, number>;
  /** Keyed by id, because a new service may have the name of a removed one whose tasks still run. */
  readonly byService: Map<string, ServiceCounts>;
}

function add<K>(map: Map<K, number>, key: K): void {
  map.set(key, (map.get(key) ?? 0) + 1);
}

/**
 * Counts tasks by state and by service. Tasks on a node that is down have an unknown state, so they are
 * left out of their service's counts by state.
 */
function countTasks(view: StateView): ClusterCounts {
  const byState = new Map<TaskState, number>();
  const byService = new Map<string, ServiceCounts>();
  for (const task of view.table("tasks").unordered()) {
    const { state } = task.status;
    add(byState, state);
    if (task.serviceId === "") continue;
    const service = byService.getOrInsertComputed(task.serviceId, () => ({
      name: task.serviceName,
      tasks: new TaskCounts(),
      others: new Map(),
    }));
    const isUnknown = isSilent(view.table("nodes").get(task.nodeId)?.status.state);
    service.tasks.add(task, isUnknown);
    if (!isUnknown && state !== "running") add(service.others, state);
  }
  return { byState, byService };
}

function nodesByState(view: StateView): Sample[] {
  const counts = new Map<string, number>();
  for (const node of view.table("nodes").all()) add(counts, node.status.state);
  const states = new Set<string>([...NODE_STATES, ...counts.keys()]);
  return [...states].map(state => ({ labels: { state }, value: counts.get(state) ?? 0 }));
}

const TASKS_HELP =
  "Tasks of a service by observed state. Running tasks that get no connections, because their " +
  "checks fail, have the state not_ready.";

function serviceFamilies(view: StateView, { byService }: ClusterCounts): Family[] {
  const tasks: Sample[] = [];
  const wanted: Sample[] = [];
  for (const [id, { name, tasks: counts, others }] of byService) {
    const labels = { service: name, service_id: id };
    const service = view.table("services").get(id);
    // Only a replicated service has a fixed number of replicas. For other services and removed ones, the
    // tasks that should run are counted instead.
    const fixed = service === undefined || service.pendingDelete ? null : fixedReplicas(service);
    wanted.push({ labels, value: fixed ?? counts.wanted });
    const states = [["running", counts.ready], ["not_ready", counts.notReady], ...others] as const;
    for (const [state, value] of states) {
      if (value > 0) tasks.push({ labels: { ...labels, state }, value });
    }
  }
  return [
    family("gauge", "swarmd_service_tasks", TASKS_HELP, tasks),
    family("gauge", "swarmd_service_tasks_desired", "Tasks of a service that should run.", wanted),
  ];
}

function scheduleFamily(view: StateView): Family {
  const samples = [...view.table("services").all()].flatMap(({ id, spec, schedule }) => {
    if (!schedule) return [];
    const labels = { service: spec.Name, service_id: id };
    return [
      { labels: { ...labels, result: "complete" }, value: schedule.completed },
      { labels: { ...labels, result: "failed" }, value: schedule.failed },
    ];
  });
  const help = "Finished runs of scheduled services, by result.";
  return family("counter", "swarmd_cron_runs_total", help, samples);
}

function certificateFamilies(view: StateView): Family[] {
  // Leave out stored certificates that no service uses and no user has imported: their expiry is harmless.
  const names = wantedNames(view);
  const rows = [...view.table("certificates").all()].filter(
    ({ id, imported }) => imported === true || names.has(id),
  );
  const samples = (read: (row: SiteCertificate) => number): Sample[] =>
    rows.map(row => ({ labels: { host: row.id }, value: read(row) }));
  return [
    family(
      "gauge",
      "swarmd_certificate_expiry_timestamp_seconds",
      "When the certificate of a host name expires, in seconds since 1970. 0: there is none.",
      samples(({ expiresAtMs }) => expiresAtMs / MS_PER_S),
    ),
    family(
      "gauge",
      "swarmd_certificate_failures",
      "Failed orders since the last certificate of a host name.",
      samples(({ failures }) => failures),
    ),
  ];
}

/** Whether each site works. Not cached with the state's metrics, because certificates expire over time. */
export function siteFamily(view: StateView, nowMs: number): Family {
  const samples = new Sites(view, nowMs).all().map(({ host, path, service, problem }) => ({
    labels: { site: `${host}${path}`, service, problem },
    value: problem === "" ? 1 : 0,
  }));
  const help =
    "1 if a host name of a service works. 0 if it does not, or soon will not: the label problem says why.";
  return family("gauge", "swarmd_site_up", help, samples);
}

/**
 * The Prometheus metrics that depend only on the replicated state, so that the caller can cache them until
 * it changes. A *family* is one metric with its name, help text and samples.
 */
export function stateFamilies(view: StateView): Family[] {
  const counts = countTasks(view);
  const tables = ["services", "networks", "secrets", "configs"] as const;
  return [
    family("gauge", "swarm_manager_nodes", "Nodes of the cluster by state.", nodesByState(view)),
    family(
      "gauge",
      "swarm_manager_tasks_total",
      "Tasks of the cluster by observed state.",
      TASK_STATES.map(state => ({ labels: { state }, value: counts.byState.get(state) ?? 0 })),
    ),
    ...diskFamilies(view),
    conditionFamily(view),
    ...tables.map(table =>
      gauge(
        `swarm_manager_${table}_total`,
        `Number of ${table} in the cluster.`,
        view.table(table).size,
      ),
    ),
    ...serviceFamilies(view, counts),
    scheduleFamily(view),
    ...certificateFamilies(view),
  ];
}
