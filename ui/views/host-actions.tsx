import { useState } from "preact/hooks";
import type { ApiNode } from "../../cli/types.ts";
import { listed } from "../../src/base/text.ts";
import { lossLines, type NodePlan } from "../../src/model/answers/service-plan.ts";
import type { Availability } from "../../src/model/state/rows.ts";
import type { FeedNode } from "../../src/state/feed/core/objects.ts";
import { call, callOwn } from "../access.ts";
import { taskEffects } from "../core/plans.ts";
import { quorumText } from "../core/quorum.ts";
import { ActionButtons, type Change, ChangePane } from "./change-pane.tsx";

interface Props {
  readonly node: FeedNode;
  /** Number of managers in the cluster. */
  readonly managers: number;
  /** Whether services use volumes on the host. */
  readonly hasData: boolean;
}

/** Buttons that change a host's part in the cluster, for `swarmd ui --write`. */
export function HostActions({ node, managers, hasData }: Props) {
  const [change, setChange] = useState<Change | null>(null);
  if (change !== null) return <ChangePane change={change} onClose={() => setChange(null)} />;
  const isActive = node.availability === "active";
  const actions = [
    isActive && { label: "Drain", change: availabilityChange("Drain", node, "drain") },
    !isActive && { label: "Activate", change: availabilityChange("Activate", node, "active") },
    hasData &&
      node.state === "ready" && { label: "Move the data and drain", change: drainWithData(node) },
    { label: node.role === "manager" ? "Demote" : "Promote", change: roleChange(node, managers) },
  ];
  return (
    <div class="tools">
      <ActionButtons actions={actions} onChoice={setChange} />
    </div>
  );
}

function planOf({ id: ref }: FeedNode, availability: Availability): Promise<NodePlan> {
  return callOwn("POST /swarmd/v1/nodes/{ref}/plan", { params: { ref }, query: { availability } });
}

function availabilityChange(verb: string, node: FeedNode, Availability: Availability): Change {
  return {
    title: `${verb} ${node.name}`,
    plan: async () => {
      const { harms = [], ...effects } = taskEffects(await planOf(node, Availability));
      return {
        ...effects,
        harms: [...harms, ...(Availability === "drain" ? await missingImages(node) : [])],
        make: () => update(node, { Availability }),
      };
    },
  };
}

/** Has the other hosts fetch the images of the node's tasks, without which these could not start there. */
function missingImages({ id: ref }: FeedNode): Promise<readonly string[]> {
  return callOwn("POST /swarmd/v1/nodes/{ref}/prepare-drain", { params: { ref } }).then(
    ({ lack }) => (lack === "" ? [] : [`Tasks would wait for an image: ${lack}`]),
    // A drain is often the remedy for a troubled cluster, so the user may go on.
    (error: Error) => [`The other hosts may lack the images: ${error.message}`],
  );
}

/** The leader drains the host when the moves are done. */
function drainWithData(node: FeedNode): Change {
  const move = (plan: boolean) =>
    callOwn("POST /swarmd/v1/nodes/{ref}/move-data", { params: { ref: node.id }, query: { plan } });
  return {
    title: `Move the data, and drain ${node.name}`,
    plan: async () => {
      const [moves, drain] = await Promise.all([move(true), planOf(node, "drain")]);
      if (moves.length === 0) throw new Error(`No volume of ${node.name} can be moved.`);
      const moved = new Set(moves.flatMap(({ volumes }) => volumes));
      const following = new Set(moves.flatMap(({ services }) => services));
      const stranded = drain.stopping.filter(
        name => !drain.starting.includes(name) && !following.has(name),
      );
      return {
        lines: moves.map(
          ({ volumes, to, services }) =>
            `Moving ${listed(volumes)} to ${to}` +
            (services.length > 0 ? `, with a restart of ${listed(services)}` : ""),
        ),
        harms: [
          ...moves.flatMap(({ to, replaced }) =>
            replaced.map(name => `This replaces the old data of ${to}/${name}`),
          ),
          ...lossLines({
            leftBehind: drain.leftBehind?.filter(({ name }) => !moved.has(name)) ?? [],
            recreated: [...new Set([...drain.recreated, ...following])],
          }),
          ...stranded.map(name => `${name} will stop on ${node.name}, and start on no other host`),
          ...(await missingImages(node)),
        ],
        make: () => move(false).then(() => []),
      };
    },
  };
}

function roleChange(node: FeedNode, managers: number): Change {
  const isManager = node.role === "manager";
  return {
    title: `${isManager ? "Demote" : "Promote"} ${node.name}`,
    plan: async () => ({
      lines: [quorumText(managers, isManager ? managers - 1 : managers + 1)],
      make: () => update(node, { Role: isManager ? "worker" : "manager" }),
    }),
  };
}

async function update({ id }: FeedNode, fields: Partial<ApiNode["Spec"]>): Promise<[]> {
  const { Spec, Version } = await call<ApiNode>("GET", `/nodes/${id}`);
  await call("POST", `/nodes/${id}/update?version=${Version.Index}`, { ...Spec, ...fields });
  return [];
}
