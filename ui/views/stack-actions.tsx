import { useState } from "preact/hooks";
import type { StackReport } from "../../src/model/answers/stack-report.ts";
import { call } from "../access.ts";
import { stackEffects } from "../core/plans.ts";
import type { StackView } from "../core/stacks.ts";
import { ActionButtons, type Change, ChangePane } from "./change-pane.tsx";
import { projectAction, projectDown, rollback } from "./project-changes.ts";

/** The files that this page has deployed, by stack. The cluster does not keep them. */
const deployed = new Map<string, string>();

const request = (stack: string, action: string, file = "", prune = false): Promise<StackReport> =>
  call("POST", `/stacks/${encodeURIComponent(stack)}/${action}`, { file, prune });

interface Props {
  /** Empty to deploy a new stack. */
  readonly stack: string;
}

/** A compose project has no deployment here: that needs variables, files and builds of the user. */
export function ProjectActions({ stack: { name, services } }: { readonly stack: StackView }) {
  const [change, setChange] = useState<Change | null>(null);
  if (change !== null) return <ChangePane change={change} onClose={() => setChange(null)} />;
  const actions =
    services.length === 0
      ? [{ label: "Bring it back", change: rollback(`Bring ${name} back`, name, 0) }]
      : [
          projectAction("Stop", name),
          projectAction("Start", name),
          projectAction("Restart", name),
          { label: "Down", change: projectDown(name) },
        ];
  return (
    <div class="tools">
      <ActionButtons actions={actions} onChoice={setChange} />
      <span class="quiet">
        To change the project, run <code>swarmd compose up</code> in its directory.
      </span>
    </div>
  );
}

/** Deploys, changes and removes stacks, for `swarmd ui --write`. */
export function StackActions({ stack }: Props) {
  const [isOpen, setIsOpen] = useState(false);
  const [change, setChange] = useState<Change | null>(null);
  const close = (): void => {
    setChange(null);
    setIsOpen(false);
  };
  return (
    <>
      {/* The form keeps its text while the plan is shown. */}
      {isOpen && (
        <StackForm
          stack={stack}
          isHidden={change !== null}
          onFile={(...file) => setChange(deployment(...file))}
          onCancel={close}
        />
      )}
      {change !== null && (
        <ChangePane change={change} onClose={() => setChange(null)} onDone={close} />
      )}
      {!isOpen && change === null && (
        <div class="tools">
          <button type="button" onClick={() => setIsOpen(true)}>
            {stack === "" ? "Deploy a stack…" : "Change the stack…"}
          </button>
          {stack !== "" && (
            <button type="button" onClick={() => setChange(removal(stack))}>
              Remove…
            </button>
          )}
        </div>
      )}
    </>
  );
}

function deployment(stack: string, file: string, prune: boolean): Change {
  return {
    title: `Deploy ${stack}`,
    plan: async () => ({
      ...stackEffects(await request(stack, "plan", file, prune)),
      make: async () => {
        const { warnings } = await request(stack, "deploy", file, prune);
        deployed.set(stack, file);
        return warnings;
      },
    }),
  };
}

/** As `swarmd stack rm`. */
function removal(stack: string): Change {
  return {
    title: `Remove the stack ${stack}`,
    plan: async () => ({
      lines: ["All its services, networks, secrets and configs would be removed. Volumes stay."],
      harms: ["Its releases would be deleted, so no rollback brings it back. No backup is made."],
      make: async () => (await request(stack, "remove")).warnings,
    }),
  };
}

interface FormProps extends Pick<Props, "stack"> {
  readonly isHidden: boolean;
  readonly onFile: (stack: string, file: string, prune: boolean) => void;
  readonly onCancel: () => void;
}

function StackForm({ stack, isHidden, onFile, onCancel }: FormProps) {
  const [name, setName] = useState(stack);
  const [text, setText] = useState(deployed.get(stack) ?? "");
  const [prune, setPrune] = useState(false);
  const read = async (files: FileList | null): Promise<void> => {
    const file = files?.[0];
    if (file !== undefined) setText(await file.text());
  };
  return (
    <form
      class="card stack-form"
      hidden={isHidden}
      onSubmit={event => {
        event.preventDefault();
        onFile(name.trim(), text, prune);
      }}
    >
      {stack === "" && (
        <label>
          Name{" "}
          <input
            type="text"
            required
            pattern="[A-Za-z0-9][A-Za-z0-9_.\-]*"
            title="Letters, digits, and _ . - after the first"
            value={name}
            onInput={event => setName(event.currentTarget.value)}
          />
        </label>
      )}
      <label>
        Compose file{" "}
        <input
          type="file"
          accept=".yml,.yaml"
          onChange={event => void read(event.currentTarget.files)}
        />
      </label>
      <textarea
        required
        rows={16}
        spellcheck={false}
        aria-label="Content of the compose file"
        placeholder={"services:\n  web:\n    image: nginx\n    ports: [8080:80]"}
        value={text}
        onInput={event => setText(event.currentTarget.value)}
      />
      <label>
        <input
          type="checkbox"
          checked={prune}
          onChange={event => setPrune(event.currentTarget.checked)}
        />{" "}
        Remove services that are not in the file
      </label>
      <p class="quiet">
        The file cannot refer to variables or other files of your machine. For those, use{" "}
        <code>swarmd compose up</code> or <code>swarmd stack deploy</code>.
      </p>
      <p class="tools">
        <button type="submit">Show the plan</button>
        <button type="button" onClick={onCancel}>
          Cancel
        </button>
      </p>
    </form>
  );
}
