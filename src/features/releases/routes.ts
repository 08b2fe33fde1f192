import { boolParam, countParam, textParam } from "../../api/http/query.ts";
import { checkDigests, checkImages } from "../../api/images/rights.ts";
import { type ApiRoute, operationRoutesOf, ownRoute } from "../../api/route.ts";
import {
  DOWN_REQUEST_SHAPE,
  LIFECYCLE_REQUEST_SHAPE,
  type LifecycleAction,
} from "../../model/answers/project-plan.ts";
import { STACK_REQUEST_SHAPE } from "../../model/answers/stack-request.ts";
import { STRING, STRINGS, struct } from "../../model/api/shape.ts";
import type { ReleaseOperations } from "./operations.ts";

const operationRoute = operationRoutesOf<ReleaseOperations>();

const PROVENANCE = { user: textParam(), commit: textParam() };
const PROVENANCE_HELP = "`?commit=` and, on the socket, `?user=` are recorded in the history.";

const PLAN_QUERY = { plan: boolParam, interruptJobs: boolParam };
const PLAN_HELP =
  "Returns its plan. `?plan=true`: changes nothing. `?interruptJobs=true`: waits for no job.";

function lifecycleRoute<const Action extends LifecycleAction>(action: Action, help: string) {
  const route = operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/stacks/{name}/",
    page: "write",
    operation: "stack.operate",
    query: PLAN_QUERY,
    body: LIFECYCLE_REQUEST_SHAPE,
    args: ({ params, query, body }, { deps }) => ({
      ...params,
      id: deps.ids.newId(),
      action,
      request: body,
      isPlan: query.plan,
      interruptsJobs: query.interruptJobs,
    }),
    help: `${help} ${PLAN_HELP}`,
  });
  return { ...route, pattern: `${route.pattern}${action}` as const };
}

/** Routes of swarmd for whole stacks and their releases. */
export const STACK_ROUTES = [
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/stacks/{name}",
    operation: "stack.status",
    query: { release: countParam(0), specs: boolParam },
    args: ({ params, query }) => ({ ...params, release: query.release, withSpecs: query.specs }),
    help:
      "Returns whether each service of the stack is ready, and the newest release or `?release=N`. " +
      "`?specs=true`: also the specs, with the digests of all images.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/stacks/{name}/paths",
    operation: "stack.paths",
    query: { content: textParam() },
    help:
      "Returns the volumes of a compose project's paths, and whether each follows the project or is " +
      "data. `?content=VOLUME`: only that one, with the files that it got and has.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/stacks/{name}/directory-edits",
    operation: "stack.directoryEdits",
    help: "Returns the files that have changed in the directories of docker compose since they were copied.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/tasks/{ref}/writes",
    operation: "task.writes",
    query: { withinMs: countParam(0) },
    help:
      "Returns where files were written in the last `?withinMs=` to the paths of a compose project " +
      "that the task mounts. It searches only a part of a large volume.",
  }),
  ownRoute({
    method: "POST",
    pattern: "/swarmd/v1/stacks/{name}/deploy",
    access: "operations",
    query: {
      plan: boolParam,
      specs: boolParam,
      takeOver: boolParam,
      interruptJobs: boolParam,
      backup: countParam(0),
      ...PROVENANCE,
    },
    body: STACK_REQUEST_SHAPE,
    help:
      "Takes the networks, secrets, configs and services of a compose project, checks all, and deploys " +
      "them as one release. `?plan=true`: changes nothing, and with `?specs=true` returns the specs " +
      "that would change. `?takeOver=true`: also if another command " +
      "has made the stack. `?interruptJobs=true`: also while a job of the stack runs. " +
      "`?backup=`: the `moment` of the project's backup that precedes the release. " +
      PROVENANCE_HELP,
    answer: async ({ params, query, body: request }, exchange) => {
      // A user who is limited to some projects may deploy only images to which they have a right.
      if (exchange.limited !== null) {
        const { specs, removedSpecs } = await exchange.of<ReleaseOperations>().run("stack.status", {
          ...params,
          release: 0,
          withSpecs: true,
        });
        for (const spec of request.Services ?? []) {
          const present = specs.find(({ Name }) => Name === spec.Name) ?? {};
          const auth = request.RegistryAuth?.[spec.Name ?? ""] ?? "";
          await checkImages(exchange, spec, present, auth, [...specs, ...removedSpecs]);
          // A plan skips this check, because the client sends the images only after the plan.
          if (!query.plan) await checkDigests(exchange, spec);
        }
      }
      const id = exchange.deps.ids.newId();
      const options = {
        isPlan: query.plan,
        withSpecs: query.specs,
        user: query.user,
        commit: query.commit,
        takesOver: query.takeOver,
        interruptsJobs: query.interruptJobs,
        backup: query.backup,
      };
      return exchange
        .of<ReleaseOperations>()
        .run("stack.deploy", { ...params, ...options, id, request });
    },
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/stacks/{name}/releases",
    page: "read",
    operation: "stack.history",
    help: "Returns the last releases of the stack, and what other clients have changed since.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/stacks/{name}/lost-images",
    operation: "stack.lostImages",
    help: "Returns, by the number of a release, the services whose image or files are lost.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/stacks/{name}/releases",
    operation: "stack.record",
    query: PROVENANCE,
    help:
      "Records the current specs of the stack as a release, unless it has one " +
      `with these specs. ${PROVENANCE_HELP}`,
  }),
  operationRoute({
    method: "DELETE",
    pattern: "/swarmd/v1/stacks/{name}/releases",
    operation: "stack.forget",
    help: "Removes the releases of a stack without services.",
  }),
  lifecycleRoute(
    "stop",
    "Stops `Services`, or else all services of the stack, and keeps their containers.",
  ),
  lifecycleRoute(
    "start",
    "Starts each replica of `Services` and their dependencies that does not run, or else of all services.",
  ),
  lifecycleRoute(
    "restart",
    "Restarts `Services`, or else all services of the stack except its jobs.",
  ),
  lifecycleRoute("scale", "Sets the numbers of replicas, which `Replicas` has by service."),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/stacks/{name}/down",
    page: "write",
    operation: "stack.down",
    query: { ...PLAN_QUERY, user: textParam() },
    body: DOWN_REQUEST_SHAPE,
    args: ({ params, query: { plan, interruptJobs, user }, body }) => ({
      ...params,
      user,
      request: body,
      isPlan: plan,
      interruptsJobs: interruptJobs,
    }),
    help:
      "Removes `Services`, or else backs the stack up and removes all its services and networks. " +
      `It keeps its releases. ${PLAN_HELP}`,
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/stacks/{name}/grace",
    operation: "stack.grace",
    query: { seconds: countParam(0) },
    body: struct("grace", { Services: STRINGS }),
    args: ({ params, query, body }) => ({ ...params, ...query, services: body.Services ?? [] }),
    help:
      "Gives the tasks of `Services` `?seconds=N` to stop, instead of their grace period. That holds " +
      "only for the tasks that the next change of their service ends, if it comes within a minute.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/stacks/{name}/pulled",
    operation: "stack.pulled",
    body: struct("pulled", { Service: STRING, Image: STRING }),
    args: ({ params, body }) => ({
      ...params,
      service: body.Service ?? "",
      image: body.Image ?? "",
    }),
    help: "Records the `Image` with which the next `compose up` starts a `Service` that is down.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/stacks/{name}/rollback",
    page: "write",
    operation: "stack.rollback",
    query: { to: countParam(0), plan: boolParam, interruptJobs: boolParam, user: textParam() },
    args: ({ params, query }, { deps }) => ({
      ...params,
      id: deps.ids.newId(),
      to: query.to,
      user: query.user,
      isPlan: query.plan,
      interruptsJobs: query.interruptJobs,
    }),
    help:
      "Returns the stack to its previous release, or to `?to=N`. `?plan=true`: changes nothing. " +
      "`?interruptJobs=true`: also while a job of the stack runs. `?user=`: as for a deployment.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/stacks/{name}/data",
    operation: "stack.data",
    help: "Returns how far the backup of each volume of a compose project is, and its recent restores.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/stacks/{name}/backups",
    operation: "stack.backups",
    help: "Returns the backups of a compose project, the newest first.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/stacks/{name}/backups",
    operation: "stack.backUp",
    query: { prepare: boolParam, claim: boolParam },
    args: ({ params, query }) => ({ ...params, ...query }),
    help:
      "Requests one consistent backup of all volumes of a compose project, and returns their names. " +
      "With `prepare`, it stops before its pause, and is dropped unless `claim` follows within 20 s.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/stacks/{name}/restore",
    operation: "stack.restore",
    query: {
      at: countParam(0),
      rollback: boolParam,
      to: countParam(0),
      lastRelease: countParam(0),
      force: boolParam,
      ifOff: boolParam,
      plan: boolParam,
      interruptJobs: boolParam,
      lostDirectories: boolParam,
      user: textParam(),
    },
    args: ({ params, query }, { deps }) => ({
      ...params,
      id: deps.ids.newId(),
      isForLostDirectories: query.lostDirectories,
      atMs: query.at === 0 ? null : query.at,
      to: query.rollback ? query.to : null,
      lastRelease: query.lastRelease,
      force: query.force,
      ifOff: query.ifOff,
      isPlan: query.plan,
      interruptsJobs: query.interruptJobs,
      user: query.user,
    }),
    help:
      "Starts to restore all volumes of a compose project from its newest backup, or the last one until " +
      "`?at=` in epoch milliseconds. `?rollback=true`: returns to the services and the data before the " +
      "last release instead, or to those of release `?to=N`. If several choices are reasonable, it needs " +
      "`?at=`. `?lastRelease=N`: only if that is still the " +
      "newest. `?force=true`: also if a node that is down may still run services. `?ifOff=true`: the same, " +
      "unless other nodes reach its host. `?lostDirectories=true`: only the directories of hosts that a " +
      "restored cluster lacks. `?plan=true`, " +
      "`?interruptJobs=true` and `?user=`: as for a rollback.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/stacks/{name}/consent",
    operation: "stack.consent",
    query: { mixedData: boolParam, interruptJobs: boolParam },
    help:
      "`?mixedData=true`: accepts the data that a restore has left when it failed half-way. " +
      "`?interruptJobs=true`: the restore that is in progress waits for no job.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/reports/sites",
    operation: "site.reports",
    query: { services: textParam(), stack: textParam(), patient: boolParam },
    help:
      "Asks the sites that may depend on the selected services, and returns the condition of each. " +
      "With `?patient=true`, a site has 30 s for its answer.",
  }),
] as const satisfies readonly ApiRoute[];
