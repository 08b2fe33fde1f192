import { SwarmError } from "../../base/errors.ts";
import { owns } from "../access/projects.ts";
import type { Labels } from "../api/service-spec.ts";
import type { AccessEntry } from "./rows.ts";
import { stackOf } from "./stack-names.ts";
import type { StateView } from "./view.ts";

/**
 * Rights follow names, so a key for `shop` would also open a stack `shop_billing`: a *subproject*. A key and
 * a subproject may exist together only if an admin has said that the user's right includes subprojects.
 */

/** A user's right in a project. */
type Holder = Pick<AccessEntry, "name" | "project">;

function isSubproject(view: StateView, stack: string, { project }: Holder): boolean {
  // The fork of a rehearsal is meant for those who may deploy its production.
  const isRehearsal = view.table("forks").get(stack)?.purpose === "rehearsal";
  return project !== "" && stack !== project && owns(project, stack) && !isRehearsal;
}

/** The stacks that have services, or releases to which they can return. */
function stackNames(view: StateView): ReadonlySet<string> {
  const services = view.table("services").unordered();
  const releases = view.table("releases").unordered();
  return new Set([
    ...services.map(({ spec }) => stackOf(spec.Labels)),
    ...releases.map(({ stack }) => stack),
  ]);
}

export function subprojectsOf(view: StateView, holder: Holder): readonly string[] {
  return [...stackNames(view)].filter(stack => isSubproject(view, stack, holder)).sort();
}

/** Whether any key of this user for this project was made for its subprojects too. */
export function includesSubprojects(view: StateView, { name, project }: Holder): boolean {
  return view
    .table("access")
    .unordered()
    .some(key => key.name === name && key.project === project && key.subprojects === true);
}

/** Refuses a key that would open existing subprojects. */
export function checkNewKey(view: StateView, holder: Holder): void {
  const opened = subprojectsOf(view, holder);
  if (opened.length === 0) return;
  throw new SwarmError(
    "failed_precondition",
    `a key for ${holder.project} would also open ${opened.join(", ")}, because of the name. ` +
      "If that is intended, add --subprojects",
  );
}

/** Refuses an object with these labels if it begins a stack that the key of another project would open. */
export function checkNewStack(view: StateView, labels: Labels | undefined): void {
  const stack = stackOf(labels);
  const key = view
    .table("access")
    .unordered()
    .find(entry => isSubproject(view, stack, entry) && !includesSubprojects(view, entry));
  if (key === undefined || stackNames(view).has(stack)) return;
  const other = stack.replaceAll("_", "-");
  throw new SwarmError(
    "failed_precondition",
    `the key of ${key.name} for ${key.project} would also open the new project ${stack}, because ` +
      `of its name. Call it ${other}, or give ${key.name} a key with swarmd access add --subprojects`,
  );
}
