import { useEffect, useRef, useState } from "preact/hooks";
import type { ApiService } from "../../cli/types.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { recreated, withImage, withReplicas } from "../../src/model/service/edit-spec.ts";
import { isProjectImage } from "../../src/model/service/options/project-files.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { specChanges } from "../../src/model/service/spec-changes.ts";
import { call, callOwn } from "../access.ts";
import type { ServiceView } from "../core/cluster.ts";
import { taskEffects } from "../core/plans.ts";
import { imageName } from "../core/text.ts";
import { ActionButtons, type Change, ChangePane } from "./change-pane.tsx";
import { projectAction, projectScale } from "./project-changes.ts";
import { stackLink } from "./service-list.tsx";

type Form = "scale" | "image";
const SAME_IMAGE = "registryAuthFrom=spec";
/** An image that only this manager has goes to all nodes. */
const NEW_IMAGE = "registryAuthFrom=spec&ownImage=true";
const ROLLBACK = "rollback=previous";

const LABELS = { scale: "Replicas", image: "Image" } as const;

interface Props {
  readonly found: ServiceView;
  readonly full: ApiService;
}

/** Buttons that change a service, for `swarmd ui --write`. */
export function ServiceActions({ found, full }: Props) {
  const [form, setForm] = useState<Form | null>(null);
  const [change, setChange] = useState<Change | null>(null);
  if (change !== null) return <ChangePane change={change} onClose={() => setChange(null)} />;
  const { id, name, stack, isCompose, isStopped } = found.service;
  const { mode, replicas, image, main } = readService(full.Spec);
  const propose = (next: Change): void => {
    setForm(null);
    setChange(next);
  };
  const scale = (count: number): Change =>
    isCompose
      ? projectScale(stack, name, count)
      : update(id, `Scale to ${count}`, ({ Spec }) => withReplicas(Spec, count));
  const newImage = (value: string): Change =>
    update(id, `Change the image to ${value}`, ({ Spec }) => withImage(Spec, value), NEW_IMAGE);
  const actions = isCompose
    ? [
        !isStopped && projectAction("Stop", stack, name),
        (isStopped || found.isShort || found.isDone) && projectAction("Start", stack, name),
        !isStopped && projectAction("Restart", stack, name),
      ]
    : [
        { label: "Restart", change: update(id, "Restart all tasks", forced) },
        full.PreviousSpec !== undefined && {
          label: "Roll back",
          change: update(id, "Roll back", previous, ROLLBACK),
        },
      ];
  return (
    <div class="tools">
      {mode === "replicated" && main === null && (
        <button type="button" onClick={() => setForm("scale")}>
          Scale…
        </button>
      )}
      {/* Only `compose up` can build another version of a project's image. */}
      {!isProjectImage(image) && (
        <button type="button" onClick={() => setForm("image")}>
          New image…
        </button>
      )}
      <ActionButtons actions={actions} onChoice={propose} />
      {isCompose && <a href={stackLink(stack)}>Roll back to a release of {stack}</a>}
      {form !== null && (
        <ValueForm
          key={form}
          form={form}
          value={form === "scale" ? `${replicas}` : image}
          onCancel={() => setForm(null)}
          onValue={value => propose(form === "scale" ? scale(Number(value)) : newImage(value))}
        />
      )}
    </div>
  );
}

function forced({ Spec }: ApiService): ServiceSpec {
  return recreated(Spec);
}

function previous({ PreviousSpec }: ApiService): ServiceSpec {
  if (PreviousSpec === undefined) throw new Error("The service has no previous version.");
  return PreviousSpec;
}

/** An update through Docker's API. It starts from the spec that the service has at the time of the plan. */
function update(
  id: string,
  title: string,
  edit: (service: ApiService) => ServiceSpec,
  query = SAME_IMAGE,
): Change {
  return {
    title,
    plan: async () => {
      const service = await call<ApiService>("GET", `/services/${id}`);
      const { Spec, Version } = service;
      const next = edit(service);
      const plan = await callOwn("POST /swarmd/v1/plan", { query: { service: id }, body: next });
      // For a rollback the daemon takes the previous spec by itself.
      const body = query === ROLLBACK ? Spec : next;
      return {
        ...taskEffects(plan),
        settings: edit === forced ? [] : [{ name: Spec.Name, changes: specChanges(Spec, next) }],
        make: async () => {
          const path = `/services/${id}/update?version=${Version.Index}&${query}`;
          return (await call<{ Warnings?: string[] | null }>("POST", path, body)).Warnings ?? [];
        },
      };
    },
  };
}

interface FormProps {
  readonly form: Form;
  readonly value: string;
  readonly onValue: (value: string) => void;
  readonly onCancel: () => void;
}

function ValueForm({ form, value, onValue, onCancel }: FormProps) {
  const input = useRef<HTMLInputElement>(null);
  // What is typed replaces the old value.
  useEffect(() => input.current?.select(), []);
  const label = LABELS[form];
  const common = { ref: input, name: "value", required: true, defaultValue: imageName(value) };
  return (
    <form
      class="tools"
      onKeyDown={({ key }) => {
        if (key === "Escape") onCancel();
      }}
      onSubmit={event => {
        event.preventDefault();
        onValue(String(new FormData(event.currentTarget).get("value")).trim());
      }}
    >
      {label}
      {form === "scale" ? (
        <input type="number" min="0" aria-label={label} {...common} />
      ) : (
        <input type="text" size={40} aria-label={label} {...common} />
      )}
      <button type="submit">Show the plan</button>
      <button type="button" onClick={onCancel}>
        Cancel
      </button>
    </form>
  );
}
