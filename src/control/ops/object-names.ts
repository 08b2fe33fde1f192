import { ifValid } from "../../base/errors.ts";
import { taskName } from "../../model/service/task-context.ts";
import { hostnameOf } from "../../model/state/rows.ts";
import type { StateView } from "../../model/state/view.ts";
import { ADMINS } from "../access/subjects.ts";
import type { OperationContext } from "../context.ts";
import {
  findConfig,
  findNetwork,
  findNode,
  findSecret,
  findService,
  findTask,
} from "../core/lookup.ts";
import { findTaskContainer } from "../core/tasks/task-containers.ts";
import { operation } from "../operation.ts";
import type { Ref } from "../views.ts";

/** By the word in the paths of Docker's API. */
const NAMES: ReadonlyMap<string, (view: StateView, ref: string) => string | undefined> = new Map([
  ["services", (view, ref) => findService(view, ref).spec.Name],
  ["nodes", (view, ref) => hostnameOf(findNode(view, ref))],
  ["tasks", (view, ref) => taskName(findTask(view, ref))],
  ["secrets", (view, ref) => findSecret(view, ref).spec.Name],
  ["configs", (view, ref) => findConfig(view, ref).spec.Name],
  ["networks", (view, ref) => findNetwork(view, ref).spec.Name],
  [
    "containers",
    (view, ref) => {
      const task = findTaskContainer(view, ref);
      return task === null ? undefined : taskName(task);
    },
  ],
]);

/** Returns the reference itself if no object or several have it. */
function nameObject(
  { view }: OperationContext,
  { kind, ref }: Ref & { readonly kind: string },
): string {
  return ifValid(() => NAMES.get(kind)?.(view, ref)) || ref;
}

export const OBJECT_NAME_OPERATIONS = {
  /** The name of an object, for the audit log. `kind` is as in the path: `services`. */
  "object.name": operation({
    kind: "local",
    // Only the API itself asks for names.
    access: ADMINS,
    run: nameObject,
  }),
};
