import { useEffect, useRef, useState } from "preact/hooks";
import type { ApiService } from "../../cli/types.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { withImage, withReplicas } from "../../src/model/service/edit-spec.ts";
import { restarted } from "../../src/model/service/kept-containers.ts";
import { isProjectImage } from "../../src/model/service/options/project-files.ts";
import { readService } from "../../src/model/service/read-service.ts";
import { call, callOwn } from "../access.ts";
import { imageName } from "../core/text.ts";
import { type Change, ChangePane, Plan } from "./change-pane.tsx";

type Form = "scale" | "image";
/** An image that only this manager has goes to all nodes. */
const NEW_IMAGE = "registryAuthFrom=spec&ownImage=true";

const LABELS = { scale: "Replicas", image: "Image" } as const;

/** Buttons that change a service, for `swarmd ui --write`. */
export function ServiceActions({ service }: { readonly service: ApiService }) {
  const [form, setForm] = useState<Form | null>(null);
  const [change, setChange] = useState<Change | null>(null);
  const { Spec: spec, PreviousSpec: previous } = service;
  const { mode, replicas, image, main } = readService(spec);
  const propose = (title: string, next: ServiceSpec, query = "registryAuthFrom=spec"): void => {
    setForm(null);
    setChange(changeOf(service, title, next, query));
  };
  if (change !== null) {
    return <ChangePane key={change.title} change={change} onClose={() => setChange(null)} />;
  }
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
      <button type="button" onClick={() => propose("Restart all tasks", restarted(spec))}>
        Restart…
      </button>
      {previous !== undefined && (
        <button
          type="button"
          onClick={() => propose(rollbackTitle(spec, previous), previous, "rollback=previous")}
        >
          Roll back…
        </button>
      )}
      {form !== null && (
        <ValueForm
          key={form}
          form={form}
          value={form === "scale" ? `${replicas}` : image}
          onCancel={() => setForm(null)}
          onValue={value => {
            if (form === "scale") propose(`Scale to ${value}`, withReplicas(spec, Number(value)));
            else propose(`Change the image to ${value}`, withImage(spec, value), NEW_IMAGE);
          }}
        />
      )}
    </div>
  );
}

/** Names the image that returns, if it is another one. */
function rollbackTitle(spec: ServiceSpec, previous: ServiceSpec): string {
  const [now = "", before = ""] = [spec, previous].map(version =>
    imageName(readService(version).image),
  );
  return now === before ? "Roll back" : `Roll back to ${before}`;
}

function changeOf(service: ApiService, title: string, next: ServiceSpec, query: string): Change {
  const { ID: id, Version, Spec } = service;
  // For a rollback the daemon takes the previous spec by itself.
  const body = query.startsWith("rollback") ? Spec : next;
  return {
    title,
    plan: async () => {
      const plan = await callOwn("POST /swarmd/v1/plan", { query: { service: id }, body: next });
      return <Plan plan={plan} />;
    },
    make: () => call("POST", `/services/${id}/update?version=${Version.Index}&${query}`, body),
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
