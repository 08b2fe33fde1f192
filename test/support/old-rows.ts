import type { Change } from "../../src/model/state/change.ts";
import type { TaskStatus } from "../../src/model/state/rows.ts";
import type { TaskState } from "../../src/model/state/task-state.ts";
import { OWN_VERSION } from "../../src/model/state/versions.ts";
import type { StateView } from "../../src/model/state/view.ts";
import { aCluster, aService, aStatus, aTask, createService } from "./rows.ts";

/** Rows as earlier releases have stored them. Each step of src/migrations/rows must find some here. */

export const AUTHORITY = "https://ca.example/directory";
export const FAILOVER = { atMs: 2_000, dataAtMs: 1_000, fromId: "n1", toId: "n2" };

/** Creates a row without a check of its type, which is that of an earlier release. */
export function createRow(table: string, row: object): Change {
  return { op: "create", table, row } as Change;
}

export function oldTask(
  id: string,
  state: TaskState,
  err: unknown,
  more: Partial<TaskStatus> = {},
): Change {
  const task = aTask({ id, serviceId: "auto", serviceName: "auto" });
  return createRow("tasks", { ...task, status: { ...aStatus(state, more), err } });
}

function oldService(id: string, message: string): readonly Change[] {
  const spec = { Name: id, TaskTemplate: { ContainerSpec: { Image: "app:1" } } };
  const state = "rollback_completed";
  const updateStatus = { state, startedAtMs: 1, completedAtMs: 2, message } as const;
  return createService(aService({ id, spec, updateStatus }));
}

function oldStoppedService(id: string): readonly Change[] {
  const previousSpec = { Name: id, Mode: { Replicated: { Replicas: 2 } } };
  const Labels = { "swarmd.compose.stopped": "2" };
  const spec = { Name: id, Labels, Mode: { Replicated: { Replicas: 0 } } };
  return createService(aService({ id, spec, previousSpec }));
}

function oldVolume(nodeId: string, name: string, isHome: boolean): Change {
  const place = { id: `${nodeId}/${name}`, name, nodeId, serviceName: "", slot: 0 };
  return createRow("volumes", { ...place, kind: "kept", releasedTask: isHome ? null : "" });
}

function oldStandby(name: string, failover: object): Change {
  const row = { id: name, names: [name], homeId: "n2", copy: null, nodeIds: ["n1"] };
  const ended = { ...FAILOVER, names: [name], ...failover };
  return createRow("standbys", { ...row, isArmed: false, reason: "", failover: ended });
}

function oldCertificate(id: string, fields: object = {}): Change {
  const times = { expiresAtMs: 9_000, orderAtMs: 6_000, order: null, failures: 0, problem: "" };
  return createRow("certificates", {
    id,
    certificatePem: "pem",
    keyPem: "key",
    ...times,
    ...fields,
  });
}

/** The rows, and the rise of the cluster's version for which some steps wait. */
export function upgradedRows(): readonly Change[] {
  const fields = { clusterVersion: OWN_VERSION };
  return [...oldRows(), { op: "patch", table: "cluster", id: "cluster", fields }];
}

export function oldRows(): readonly Change[] {
  const { lastMigration: _last, clusterVersion: _version, ...cluster } = aCluster();
  const told = { kind: "node", text: "n1 is down", owner: "" };
  return [
    createRow("cluster", cluster),
    ...oldService("auto", "rollback completed; update rolled back due to failure of task t1"),
    ...oldService("manual", "rollback completed"),
    ...oldStoppedService("halted"),
    oldTask("unhealthy", "running", "dockerexec: unhealthy container"),
    oldTask("rebooted", "failed", "exit (255): the Docker Engine or the host was restarted"),
    oldTask("stopped", "failed", "the Docker Engine has stopped"),
    oldTask("crashed", "failed", "task: non-zero exit (1)"),
    oldTask("full", "rejected", "write /var/lib/docker/tmp: no space left on device"),
    oldTask("no-room", "rejected", "not enough disk space for the image app:1: 2 GB"),
    oldTask("quoted", "rejected", "no space left on device", { isDiskFull: false }),
    oldTask("odd", "failed", { code: 1 }),
    oldTask("moving", "pending", "waits until node n2 has volume db"),
    oldTask("seeking", "pending", "waits for an answer about its volumes from n1"),
    oldTask("at-home", "pending", "waits for node n1 (down), because its data is there"),
    oldTask("stranded", "pending", "waits for node n1 (removed), because its data is there"),
    oldTask("no-node", "pending", "no suitable node (1 node not available for new tasks)"),
    oldTask("too-large", "pending", "no suitable node (insufficient resources on 1 node)"),
    oldStandby("db", {}),
    oldVolume("n1", "db", false),
    oldVolume("n2", "db", true),
    oldStandby("files", { keptAs: ["files.before-20260102-150405"] }),
    oldVolume("n1", "files.before-20260102-150405", false),
    oldVolume("n1", "files", false),
    createRow("edge", { id: "edge", authority: AUTHORITY, constraints: [] }),
    oldCertificate("old.example"),
    oldCertificate("staging.example", { authority: "https://staging.example" }),
    oldCertificate("own.example", { imported: true }),
    oldCertificate("wanted.example", { certificatePem: "" }),
    createRow("receivers", {
      id: "chat",
      url: "",
      heartbeatUrl: "",
      project: "",
      told: [
        { ...told, key: "old" },
        { ...told, key: "new", grade: 0 },
      ],
    }),
  ];
}

/**
 * Everything in the state from which containers are made. It lists the fields that do not count, so that a
 * step that changes any other field of these tables must be justified here.
 */
export function containerSources(view: StateView): unknown {
  const whole = ["serviceSpecs", "secrets", "configs", "networks", "nodes"] as const;
  return {
    ...Object.fromEntries(whole.map(name => [name, [...view.table(name).all()]])),
    cluster: [...view.table("cluster").all()].map(
      ({ version, updatedAtMs, lastMigration, ...rest }) => rest,
    ),
    services: [...view.table("services").all()].map(
      ({ version, updatedAtMs, updateStatus, ...rest }) => ({
        ...rest,
        state: updateStatus?.state,
      }),
    ),
    tasks: [...view.table("tasks").all()].map(({ version, updatedAtMs, obstacle, ...rest }) => {
      const { err, health, isInterrupted, isDiskFull, ...status } = rest.status;
      return { ...rest, status };
    }),
  };
}
