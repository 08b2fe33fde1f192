import { useState } from "preact/hooks";
import type {
  DoctorReport,
  NetworkStatus,
  NodeOnNetwork,
} from "../../src/model/answers/data-path-status.ts";
import { duration } from "../../src/model/text/durations.ts";
import type { FeedNetwork } from "../../src/state/feed/core/objects.ts";
import { callOwn } from "../access.ts";
import { doctorMatrix, PROBED } from "../core/doctor.ts";
import { plural } from "../core/text.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { Commands, Fact } from "./parts.tsx";

/** The leader asks every node of the network. */
const ASK_EVERY_MS = 10_000;
const MAX_ENDPOINTS = 500;

interface ListProps {
  readonly networks: readonly FeedNetwork[];
}

export function NetworksPage({ networks }: ListProps) {
  return (
    <>
      <h1>Networks</h1>
      <section>
        <table class="rows">
          <thead>
            <tr>
              <th>Network</th>
              <th>Subnets</th>
              <th>Encrypted</th>
              <th>Attachable</th>
            </tr>
          </thead>
          <tbody>
            {networks.map(({ id, name, subnets, encrypted, attachable }) => (
              <tr key={id}>
                <td class="first">
                  <a href={`#/networks/${id}`}>{name}</a>
                </td>
                <td>{subnets.join(", ")}</td>
                <td data-label="encrypted">{encrypted ? "yes" : "no"}</td>
                <td data-label="attachable">{attachable ? "yes" : "no"}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </section>
      <Doctor />
      <Commands lines={["swarmd network ls --filter driver=overlay", "swarmd network doctor"]} />
    </>
  );
}

/** Lets the hosts probe each other on request. */
function Doctor() {
  const [report, setReport] = useState<DoctorReport | null>(null);
  const [state, setState] = useState("");
  const probe = (): void => {
    setState("The hosts probe each other. This takes up to 20 s.");
    callOwn("POST /swarmd/v1/network-doctor").then(
      answer => {
        setReport(answer);
        setState("");
      },
      (error: Error) => setState(error.message),
    );
  };
  return (
    <section>
      <h2>Connections between hosts</h2>
      <p class="tools">
        <button type="button" onClick={probe}>
          Test them
        </button>
        <span role="status">{state}</span>
      </p>
      {report !== null && <Report report={report} />}
    </section>
  );
}

function Report({ report }: { readonly report: DoctorReport }) {
  const { ways, findings, moreFindings } = report;
  const { hosts, isCut, problemOf } = doctorMatrix(report);
  return (
    <>
      <dl class="summary">
        {ways.map(({ what, tried, open }) => (
          <Fact key={what} name={PROBED[what]} isBad={open < tried}>
            {open} <small>of {plural(tried, "way")}</small>
          </Fact>
        ))}
      </dl>
      {isCut && <p class="quiet">Only hosts with a problem are shown.</p>}
      {hosts.length > 0 && (
        <table class="matrix">
          <thead>
            <tr>
              <th>from \ to</th>
              {hosts.map(to => (
                <th key={to}>{to}</th>
              ))}
            </tr>
          </thead>
          <tbody>
            {hosts.map(from => (
              <tr key={from}>
                <th>{from}</th>
                {hosts.map(to => {
                  const problem = problemOf(from, to);
                  return (
                    <td key={to} class={problem === "" ? "" : "bad"} title={problem}>
                      {from === to ? "" : problem === "" ? "ok" : "blocked"}
                    </td>
                  );
                })}
              </tr>
            ))}
          </tbody>
        </table>
      )}
      <ul>
        {findings.map(({ what, from, to, problem, advice }) => (
          <li key={`${what} ${from} ${to}`} class="card urgent">
            <b>
              {from}
              {to === "" ? "" : ` → ${to}`}, {PROBED[what]}:
            </b>{" "}
            {problem}
            <p class="quiet">{advice}</p>
          </li>
        ))}
      </ul>
      {moreFindings > 0 && <p>and {moreFindings} more</p>}
    </>
  );
}

interface NetworkProps {
  readonly network: FeedNetwork;
  readonly nowMs: number;
}

export function NetworkPage({ network, nowMs }: NetworkProps) {
  const params = { ref: network.id };
  const { value, error } = useOwnAnswer(
    "GET /swarmd/v1/networks/{ref}",
    { params },
    { everyMs: ASK_EVERY_MS },
  );
  return (
    <>
      <h1>{network.name}</h1>
      {error !== "" && <p class="card urgent">{error}</p>}
      <dl class="summary">
        <Fact name="Subnets">{network.subnets.join(", ")}</Fact>
        <Fact name="Encrypted">{network.encrypted ? "yes" : "no"}</Fact>
        {value !== null && (
          <Fact name="All nodes in sync" isBad={!value.inStep}>
            {value.inStep ? "yes" : "no"}
          </Fact>
        )}
      </dl>
      {value === null && error === "" && <p class="quiet">Querying the nodes…</p>}
      {value !== null && <Status status={value} nowMs={nowMs} />}
      <Commands lines={[`swarmd network inspect --pretty ${network.name}`]} />
    </>
  );
}

function Status({ status, nowMs }: { readonly status: NetworkStatus; readonly nowMs: number }) {
  const endpoints = status.nodes.flatMap(({ hostname, endpoints: own }) =>
    own.map(endpoint => ({ ...endpoint, hostname })),
  );
  return (
    <>
      <section>
        <h2>Nodes</h2>
        <table>
          <thead>
            <tr>
              <th>Node</th>
              <th>Assignments applied</th>
              <th>Programmed</th>
              <th>Repairs</th>
              <th>Checked</th>
              <th>Problems</th>
            </tr>
          </thead>
          <tbody>
            {status.nodes.map(node => (
              <NodeRow key={node.nodeId} node={node} nowMs={nowMs} />
            ))}
          </tbody>
        </table>
      </section>
      <section>
        <h2>
          Endpoints <small>{plural(endpoints.length, "endpoint")}</small>
        </h2>
        <table>
          <thead>
            <tr>
              <th>Task</th>
              <th>Node</th>
              <th>Addresses</th>
              <th>State</th>
              <th>Receives traffic</th>
            </tr>
          </thead>
          <tbody>
            {endpoints
              .slice(0, MAX_ENDPOINTS)
              .map(({ hostname, taskId, name, addresses, state, serving }) => (
                <tr key={`${taskId} ${name}`}>
                  <td>
                    {taskId === "" ? (
                      name
                    ) : (
                      <a href={`#/tasks/${taskId}`}>{shortName(name, taskId)}</a>
                    )}
                  </td>
                  <td>{hostname}</td>
                  <td>{addresses.join(", ")}</td>
                  <td>{state}</td>
                  <td>{serving ? "yes" : "no"}</td>
                </tr>
              ))}
          </tbody>
        </table>
        {endpoints.length > MAX_ENDPOINTS && (
          <p class="quiet">The first {MAX_ENDPOINTS} are shown. The command below lists all.</p>
        )}
      </section>
    </>
  );
}

/** `web.2` of `web.2.TASK_ID`. */
function shortName(name: string, taskId: string): string {
  return name.endsWith(`.${taskId}`) ? name.slice(0, -taskId.length - 1) : name;
}

function NodeRow({ node, nowMs }: { readonly node: NodeOnNetwork; readonly nowMs: number }) {
  const { nodeId, hostname, sequence, report, problems } = node;
  const repairs = (report?.findings ?? []).map(
    ({ atMs, what }) => `${duration(nowMs - atMs)} ago: ${what}`,
  );
  const audited = report?.auditedAtMs ?? 0;
  return (
    <tr>
      <td>
        <a href={`#/hosts/${nodeId}`}>{hostname}</a>
      </td>
      <td class="number">{sequence !== null && followedText(sequence)}</td>
      <td>{programmedText(node)}</td>
      <td class="number" title={repairs.join("\n")}>
        {report?.repairs ?? ""}
      </td>
      <td class="number">{audited === 0 ? "" : `${duration(nowMs - audited)} ago`}</td>
      <td class="bad">{problems.join("; ")}</td>
    </tr>
  );
}

/** A node also follows assignments that concern other networks, so its number may be the higher one. */
function followedText({ programmed, sent }: NonNullable<NodeOnNetwork["sequence"]>): string {
  return programmed >= sent ? "all" : `${programmed} of ${sent}`;
}

/** Counts what the kernel holds, and what it should hold where something is missing. */
function programmedText({ report }: NodeOnNetwork): string {
  const wanted = report?.wanted;
  if (!wanted) return "";
  const kinds = ["locals", "routes", "vips", "ports", "backends"] as const;
  return kinds
    .filter(kind => wanted[kind] > 0)
    .map(kind => {
      const has = report?.programmed?.[kind] ?? 0;
      return has === wanted[kind] ? `${has} ${kind}` : `${has} of ${wanted[kind]} ${kind}`;
    })
    .join(", ");
}
