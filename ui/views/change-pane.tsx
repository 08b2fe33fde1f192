import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { TasksPlan } from "../../src/model/answers/service-plan.ts";
import { plural } from "../core/text.ts";

/** A change that the user confirms after seeing its plan. */
export interface Change {
  readonly title: string;
  /** Returns a description of the effects. Changes nothing. */
  plan(): Promise<ComponentChildren>;
  make(): Promise<unknown>;
}

interface Props {
  readonly change: Change;
  readonly onClose: () => void;
  /** Called instead of `onClose` when the change is made. */
  readonly onDone?: () => void;
}

type Step =
  | { readonly kind: "planning" | "making" }
  | { readonly kind: "planned"; readonly plan: ComponentChildren }
  | { readonly kind: "failed"; readonly reason: string };

/** Shows the plan of a change and applies it when the user confirms. */
export function ChangePane({ change, onClose, onDone = onClose }: Props) {
  const [step, setStep] = useState<Step>({ kind: "planning" });
  useEffect(() => {
    change.plan().then(
      plan => setStep({ kind: "planned", plan }),
      (error: Error) => setStep({ kind: "failed", reason: error.message }),
    );
  }, [change]);
  const make = (): void => {
    setStep({ kind: "making" });
    change
      .make()
      .then(onDone, (error: Error) => setStep({ kind: "failed", reason: error.message }));
  };
  return (
    <section class="card" aria-label={change.title}>
      <h2>{change.title}</h2>
      <div role="status">
        {step.kind === "planning" && <p>Planning…</p>}
        {step.kind === "making" && <p>Applying the change…</p>}
        {step.kind === "failed" && <p class="bad">{step.reason}</p>}
        {step.kind === "planned" && step.plan}
      </div>
      <p class="tools">
        {step.kind === "planned" && (
          <button type="button" class="main" onClick={make}>
            {change.title}
          </button>
        )}
        <button type="button" onClick={onClose}>
          Cancel
        </button>
      </p>
    </section>
  );
}

/** Lists the tasks that a change would start, stop and leave waiting. */
export function Plan({ plan }: { readonly plan: TasksPlan }) {
  const { nodes, waiting, unfinished } = plan;
  const sum = (kind: "kept" | "added" | "removed"): number =>
    nodes.reduce((total, node) => total + node[kind], 0);
  const changed = nodes.filter(({ added, removed }) => added + removed > 0);
  return (
    <>
      <p>
        {plural(sum("added"), "task")} would start, {sum("removed")} would stop, {sum("kept")} would
        stay as they are.
      </p>
      {waiting.map(({ tasks, reason }) => (
        <p key={reason} class="bad">
          {plural(tasks, "task")} would wait: {reason}
        </p>
      ))}
      {unfinished && (
        <p class="bad">The update would not continue until these tasks have a host.</p>
      )}
      {changed.length > 0 && (
        <table class="plan">
          <thead>
            <tr>
              <th>Host</th>
              <th>Kept</th>
              <th>New</th>
              <th>Removed</th>
            </tr>
          </thead>
          <tbody>
            {changed.map(({ nodeId, hostname, kept, added, removed }) => (
              <tr key={nodeId}>
                <td>{hostname}</td>
                <td>{kept}</td>
                <td>{added}</td>
                <td>{removed}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </>
  );
}
