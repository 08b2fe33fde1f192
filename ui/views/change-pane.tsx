import { useEffect, useState } from "preact/hooks";
import { deepEqual } from "../../src/base/deep-equal.ts";
import type { Effects } from "../core/plans.ts";
import { ChangeTable } from "./change-table.tsx";

/** A change that the user confirms after seeing its plan. */
export interface Change {
  readonly title: string;
  /** Changes nothing, except that hosts may fetch images. */
  plan(): Promise<Plan>;
}

export interface Plan extends Effects {
  /** Returns the warnings of the change. */
  readonly make: () => Promise<readonly string[]>;
}

interface Props {
  readonly change: Change;
  readonly onClose: () => void;
  /** Called instead of `onClose` when the change is made. */
  readonly onDone?: () => void;
}

type Step =
  | { readonly kind: "planning" | "making" }
  | { readonly kind: "planned" | "replanned"; readonly effects: Effects }
  | { readonly kind: "failed"; readonly reason: string }
  | { readonly kind: "done"; readonly warnings: readonly string[] };

/** Shows the plan of a change, and applies it when the user confirms. Give each change its own `key`. */
export function ChangePane({ change, onClose, onDone = onClose }: Props) {
  const [step, setStep] = useState<Step>({ kind: "planning" });
  const fail = (error: Error): void => setStep({ kind: "failed", reason: error.message });
  useEffect(() => {
    change.plan().then(({ make, ...effects }) => setStep({ kind: "planned", effects }), fail);
  }, []);
  // The plan may have been open for long, so the change is made only if it still has the same effects.
  const confirm = async (seen: Effects): Promise<void> => {
    setStep({ kind: "making" });
    const { make, ...effects } = await change.plan();
    if (!deepEqual(effects, seen)) return setStep({ kind: "replanned", effects });
    const warnings = (await make()).filter(line => !seen.lines.includes(line));
    if (warnings.length > 0) setStep({ kind: "done", warnings });
    else onDone();
  };
  return (
    <section class="card change" aria-label={change.title}>
      <h2>{change.title}</h2>
      <div role="status">
        {step.kind === "planning" && <p>Planning…</p>}
        {step.kind === "making" && <p>Applying the change…</p>}
        {step.kind === "failed" && <p class="bad">{step.reason}</p>}
        {step.kind === "replanned" && (
          <p>
            <strong>
              The cluster has changed meanwhile, so nothing was done. This is the new plan.
            </strong>
          </p>
        )}
        {step.kind === "done" && (
          <EffectList effects={{ lines: ["The change is made."], harms: step.warnings }} />
        )}
        {"effects" in step && <EffectList effects={step.effects} />}
      </div>
      <p class="tools">
        {"effects" in step && (
          <button type="button" class="main" onClick={() => confirm(step.effects).catch(fail)}>
            {change.title}
          </button>
        )}
        <button
          type="button"
          disabled={step.kind === "making"}
          onClick={step.kind === "done" ? onDone : onClose}
        >
          {step.kind === "done" ? "Close" : "Cancel"}
        </button>
      </p>
    </section>
  );
}

function EffectList({ effects }: { readonly effects: Effects }) {
  const { lines, harms = [], hosts = [], settings = [] } = effects;
  if (lines.length + harms.length + settings.length === 0) return <p>Nothing would change.</p>;
  return (
    <>
      <ul>
        {lines.map(line => (
          <li key={line}>{line}</li>
        ))}
        {harms.map(line => (
          <li key={line} class="bad">
            {line}
          </li>
        ))}
        {settings.map(({ name, changes }) => (
          <li key={name}>
            Changed: service {name}
            <ChangeTable changes={changes} />
          </li>
        ))}
      </ul>
      {hosts.length > 0 && (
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
            {hosts.map(({ nodeId, hostname, kept, added, removed }) => (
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

export interface Action {
  /** The text of the button, without its dots. */
  readonly label: string;
  readonly change: Change;
}

/** A button for each change, which shows its plan. */
export function ActionButtons({
  actions,
  onChoice,
}: {
  readonly actions: readonly (Action | false)[];
  readonly onChoice: (change: Change) => void;
}) {
  return actions
    .filter(action => action !== false)
    .map(({ label, change }) => (
      <button key={label} type="button" onClick={() => onChoice(change)}>
        {label}…
      </button>
    ));
}
