import { groupBy } from "../../src/base/group-by.ts";
import type { FeedTask } from "../../src/feed/core/objects.ts";
import type { Picture } from "../../src/feed/core/picture.ts";
import { counted } from "../../src/feed/core/service-counts.ts";
import type { SiteView } from "../../src/model/answers/edge-view.ts";
import { isNotReady } from "../../src/model/service/task-counts.ts";
import { updateText } from "../../src/model/state/update-text.ts";
import type { ClusterView } from "./cluster.ts";
import { byName, duration, plural } from "./text.ts";

/** A problem that the page shows to the operator at once. */
export interface Problem {
  readonly isUrgent: boolean;
  readonly text: string;
  /** The message of the cluster. */
  readonly detail: string;
  /** Route of the page with details. */
  readonly link: string;
}

const FAILURES_OF_MS = 10 * 60_000;
const NAMES_SHOWN = 5;

export function problemsOf(
  picture: Picture,
  view: ClusterView,
  sites: readonly SiteView[],
  nowMs: number,
): Problem[] {
  return [
    ...managerProblems(picture, view),
    ...hostProblems(view),
    ...waitingProblems(view),
    ...orderProblems(view),
    ...readinessProblems(view),
    ...dataProblems(view),
    ...siteProblems(sites),
    ...updateProblems(view),
    ...failureProblems(picture, view, nowMs),
  ];
}

function managerProblems({ leader, reachable }: Picture, { hosts }: ClusterView): Problem[] {
  const problems: Problem[] = [];
  if (leader === "") {
    const detail = "No change is possible, and this view may be out of date.";
    problems.push({ isUrgent: true, text: "There is no leader", detail, link: "#/managers" });
  }
  const away = hosts.filter(({ node }) => reachable.get(node.id) === false);
  if (away.length > 0) {
    const names = away.map(({ node }) => node.name);
    const text = `${plural(away.length, "manager")} unreachable: ${listed(names)}`;
    problems.push({ isUrgent: true, text, detail: "", link: "#/managers" });
  }
  return problems;
}

function hostProblems({ hosts }: ClusterView): Problem[] {
  const byState = groupBy(
    hosts.filter(({ node }) => node.state !== "ready"),
    ({ node }) => node.state,
  );
  return [...byState].map(([state, some]) => ({
    isUrgent: state === "down",
    text: `${plural(some.length, "host")} ${state}: ${listed(some.map(({ node }) => node.name))}`,
    detail: some[0]?.node.message ?? "",
    link: `#/hosts/${some[0]?.node.id}`,
  }));
}

/** Services that start after others: nothing is wrong with them yet. */
function orderProblems({ services }: ClusterView): Problem[] {
  return [...services.values()].flatMap(({ service: { id, name, waits } }) =>
    waits ? [{ isUrgent: false, text: name, detail: waits, link: `#/services/${id}` }] : [],
  );
}

function waitingProblems({ waiting, services }: ClusterView): Problem[] {
  const groups = groupBy(
    waiting.filter(({ err, serviceId }) => err !== "" && !services.get(serviceId)?.service.waits),
    task => task.serviceId,
  );
  return [...groups].map(([serviceId, tasks]) => ({
    isUrgent: true,
    text: `${plural(tasks.length, "task")} of ${nameOf(services, serviceId)} without a host`,
    detail: tasks[0]?.err ?? "",
    link: `#/services/${serviceId}`,
  }));
}

/** Tasks that run and get no connections, because their checks fail. */
function readinessProblems({ hosts, services }: ClusterView): Problem[] {
  const tasks = hosts.flatMap(host => host.tasks).filter(task => isNotReady(counted(task)));
  return [...groupBy(tasks, ({ serviceId }) => serviceId)].map(([serviceId, some]) => ({
    isUrgent: services.get(serviceId)?.running === 0,
    text: `${plural(some.length, "task")} of ${nameOf(services, serviceId)} not ready`,
    detail: some[0]?.err ?? "",
    link: `#/services/${serviceId}`,
  }));
}

function dataProblems({ hosts, services }: ClusterView): Problem[] {
  const tasks = hosts.flatMap(host => host.tasks).filter(task => task.mayLackData === true);
  return [...groupBy(tasks, ({ serviceId }) => serviceId)].map(([serviceId, some]) => ({
    isUrgent: true,
    text: `${nameOf(services, serviceId)} may run without its data`,
    detail: some[0]?.err ?? "",
    link: "#/storage",
  }));
}

function siteProblems(sites: readonly SiteView[]): Problem[] {
  return sites
    .filter(({ problem }) => problem !== "")
    .map(({ host, path, problem, serviceId }) => ({
      isUrgent: true,
      text: `${host}${path} does not work`,
      detail: problem,
      link: `#/services/${serviceId}`,
    }));
}

function updateProblems({ services }: ClusterView): Problem[] {
  return [...services.values()].flatMap(({ service: { id, name, update } }) => {
    if (update === null || !update.state.includes("pause")) return [];
    const what = update.state.startsWith("rollback") ? "rollback" : "update";
    const text = `The ${what} of ${name} is paused`;
    return [{ isUrgent: true, text, detail: updateText(update.message), link: `#/services/${id}` }];
  });
}

/** Failed tasks are replaced at once, so a service that never starts shows only by their number. */
function failureProblems(picture: Picture, { services }: ClusterView, nowMs: number): Problem[] {
  const failed = [...picture.tables.task.values()].filter(
    ({ state, sinceMs }) =>
      (state === "failed" || state === "rejected") && nowMs - sinceMs < FAILURES_OF_MS,
  );
  return [...groupBy(failed, ({ serviceId }) => serviceId)].map(([serviceId, tasks]) => {
    const last = tasks.reduce((a, b) => (a.sinceMs > b.sinceMs ? a : b));
    return {
      isUrgent: false,
      text: `${plural(tasks.length, "task")} of ${nameOf(services, serviceId)} failed`,
      // The text can be in a script that runs from right to left, so nothing follows it.
      detail: `${duration(nowMs - last.sinceMs)} ago: ${failureText(last)}`,
      link: `#/services/${serviceId}`,
    };
  });
}

/** Returns an empty string if the task has not failed. */
export function failureText({ err, exitCode }: FeedTask): string {
  return err || (exitCode === 0 ? "" : `exit code ${exitCode}`);
}

function nameOf(services: ClusterView["services"], id: string): string {
  return services.get(id)?.service.name ?? "no service";
}

function listed(names: readonly string[]): string {
  const shown = [...names].sort(byName).slice(0, NAMES_SHOWN);
  const more = names.length - shown.length;
  return `${shown.join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
