import type { ClusterView } from "../core/cluster.ts";
import { mayFail } from "../core/quorum.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { Commands, Fact, HostLink } from "./parts.tsx";

const RENEWAL = { everyMs: 2_000 };

/** A manager as the leader knows it. */
interface ManagerInfo {
  readonly nodeId: string;
  readonly raftId: number;
  readonly addr: string;
  readonly leader: boolean;
  readonly voter: boolean;
  readonly reachable: boolean;
  readonly lagEntries?: number;
}

export function ManagersPage({ view }: { readonly view: ClusterView }) {
  const { value: managers, error } = useOwnAnswer("GET /swarmd/v1/managers", {}, RENEWAL);
  const { value: status } = useOwnAnswer("GET /swarmd/v1/status", {}, RENEWAL);
  const voters = (managers ?? []).filter(({ voter }) => voter);
  const reachable = voters.filter(manager => manager.reachable).length;
  const left = mayFail(voters.length) - (voters.length - reachable);
  return (
    <>
      <h1>Managers</h1>
      {error !== "" && <p class="card urgent">{error}</p>}
      <dl class="summary">
        {managers !== null && (
          <Fact name="Failures tolerated" isBad={left <= 0}>
            {Math.max(0, left)} <small>of {voters.length}</small>
          </Fact>
        )}
        {status?.raft && (
          <>
            <Fact name="Term">{status.raft.term}</Fact>
            <Fact name="Committed entry">{status.raft.commit}</Fact>
            <Fact name="Queried manager">
              <HostLink id={status.raft.nodeId} view={view} />{" "}
              <small>swarmd {status.version}</small>
            </Fact>
          </>
        )}
      </dl>
      <section>
        <table class="rows">
          <thead>
            <tr>
              <th>Manager</th>
              <th>Role</th>
              <th>Answers</th>
              <th>Entries behind</th>
              <th>Address</th>
            </tr>
          </thead>
          <tbody>
            {(managers ?? []).map(manager => (
              <tr key={manager.raftId}>
                <td>
                  <HostLink id={manager.nodeId} view={view} />
                </td>
                <td>{roleOf(manager)}</td>
                <td class={manager.reachable ? "" : "bad"} data-label="answers">
                  {manager.reachable ? "yes" : "no"}
                </td>
                <td class="number" data-label="entries behind">
                  {manager.lagEntries ?? "unknown"}
                </td>
                <td>{manager.addr}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </section>
      <Commands lines={["swarmd node ls --filter role=manager"]} />
    </>
  );
}

function roleOf({ leader, voter }: ManagerInfo): string {
  if (leader) return "leader";
  return voter ? "follower" : "learner";
}
