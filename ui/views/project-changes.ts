import type { ProjectPlan } from "../../src/model/answers/project-plan.ts";
import { callOwn } from "../access.ts";
import type { Effects } from "../core/plans.ts";
import type { Action, Change } from "./change-pane.tsx";

/** The operations on a compose project. The daemon has their rules, and words their plans. */

function effectsOf({
  changes,
  losses,
  warnings,
}: Pick<ProjectPlan, "changes" | "losses" | "warnings">): Effects {
  return { lines: [...changes, ...warnings], harms: losses };
}

function changeOf(title: string, ask: (plan: boolean) => Promise<ProjectPlan>): Change {
  return {
    title,
    plan: async () => ({
      ...effectsOf(await ask(true)),
      make: async () => (await ask(false)).warnings,
    }),
  };
}

const VERBS = { Stop: "stop", Start: "start", Restart: "restart" } as const;

/** For one service, or else for the whole project. */
export function projectAction(label: keyof typeof VERBS, name: string, service?: string): Action {
  const body = service === undefined ? {} : { Services: [service] };
  const route = `POST /swarmd/v1/stacks/{name}/${VERBS[label]}` as const;
  return {
    label,
    change: changeOf(`${label} ${service ?? name}`, plan =>
      callOwn(route, { params: { name }, query: { plan }, body }),
    ),
  };
}

export function projectScale(name: string, service: string, replicas: number): Change {
  const body = { Replicas: { [service]: replicas } };
  return changeOf(`Scale to ${replicas}`, plan =>
    callOwn("POST /swarmd/v1/stacks/{name}/scale", { params: { name }, query: { plan }, body }),
  );
}

export function projectDown(name: string): Change {
  return changeOf(`Take ${name} down`, async plan => {
    const input = { params: { name }, query: { plan }, body: {} };
    const result = await callOwn("POST /swarmd/v1/stacks/{name}/down", input);
    return { ...result, warnings: [...result.warnings, ...result.failures] };
  });
}

/** `to` is the number of a release, or 0 for the one that the daemon chooses. */
export function rollback(title: string, name: string, to: number): Change {
  const ask = (query: { readonly to: number; readonly plan: boolean }) =>
    callOwn("POST /swarmd/v1/stacks/{name}/rollback", { params: { name }, query });
  return {
    title,
    plan: async () => {
      const outcome = await ask({ to, plan: true });
      const { returnsTo } = outcome;
      const first = `Returning to release ${returnsTo}. No job runs again, and volumes keep their data.`;
      const changes = outcome.changes.length === 0 ? [] : [first, ...outcome.changes];
      return {
        ...effectsOf({ ...outcome, changes }),
        make: async () => (await ask({ to: returnsTo, plan: false })).warnings,
      };
    },
  };
}
