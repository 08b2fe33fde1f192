import { useContext } from "preact/hooks";
import { inodePercent, isUnderPressure } from "../../src/model/state/disk.ts";
import { mayWrite } from "../access.ts";
import { type ClusterView, type HostView, hasFigures } from "../core/cluster.ts";
import { bytes, rounded } from "../core/text.ts";
import { UsageContext } from "../usage.ts";
import { HistoryPane } from "./history-pane.tsx";
import { HostActions } from "./host-actions.tsx";
import { Commands, Fact, TaskTable } from "./parts.tsx";
import { Moves, useVolumes, Volumes } from "./volumes.tsx";

interface Props {
  readonly host: HostView;
  readonly view: ClusterView;
  readonly nowMs: number;
}

export function HostPage({ host, view, nowMs }: Props) {
  const { node, isLeader, tasks, reservedCpus, reservedMemoryBytes } = host;
  const used = useContext(UsageContext).hosts.get(node.id);
  const volumes = useVolumes();
  const hasData =
    volumes.value?.some(({ nodeId, state }) => nodeId === node.id && state === "in use") === true;
  const managers = view.hosts.filter(({ node: { role } }) => role === "manager").length;
  return (
    <>
      <h1>
        {node.name} <small>{isLeader ? "leader" : node.role}</small>
      </h1>
      {node.message !== "" && <p class="card urgent">{node.message}</p>}
      <dl class="summary">
        <Fact name="State" isBad={node.state !== "ready"}>
          {node.state}
        </Fact>
        <Fact name="Availability">{node.availability}</Fact>
        {used !== undefined && (
          <>
            <Fact name="CPU in use">
              {rounded(used.cpus)} <small>of {rounded(node.cpus)}</small>
            </Fact>
            <Fact name="Memory in use">
              {bytes(used.memoryBytes)} <small>of {bytes(node.memoryBytes)}</small>
            </Fact>
          </>
        )}
        {hasFigures(node) && (
          <>
            <Fact name="CPU reserved">
              {rounded(reservedCpus)} <small>of {rounded(node.cpus)}</small>
            </Fact>
            <Fact name="Memory reserved">
              {bytes(reservedMemoryBytes)} <small>of {bytes(node.memoryBytes)}</small>
            </Fact>
            {node.disk !== undefined && (
              <Fact name="Disk free" isBad={isUnderPressure(node.disk)}>
                {bytes(node.disk.freeBytes)}{" "}
                <small>
                  of {bytes(node.disk.totalBytes)}, {Math.floor(100 - inodePercent(node.disk))}% of
                  inodes
                </small>
              </Fact>
            )}
            <Fact name="Address">{node.addr}</Fact>
            <Fact name="Engine">{node.engine}</Fact>
          </>
        )}
      </dl>
      {mayWrite() && (
        <HostActions key={node.id} node={node} managers={managers} hasData={hasData} />
      )}
      <section>
        <h2>Tasks</h2>
        <TaskTable tasks={tasks} view={view} nowMs={nowMs} isOfHost />
      </section>
      <Volumes volumes={volumes} isShown={({ nodeId }) => nodeId === node.id} nowMs={nowMs} />
      <Moves host={node.name} />
      <HistoryPane
        key={node.name}
        title="History"
        subjects={{ kind: "host", of: node.name }}
        nowMs={nowMs}
      />
      <Commands
        lines={[`swarmd node inspect --pretty ${node.name}`, `swarmd node ps ${node.name}`]}
      />
    </>
  );
}
