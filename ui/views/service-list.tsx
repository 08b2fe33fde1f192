import type { ProjectSummary } from "../../src/model/answers/project-summary.ts";
import { listedImage } from "../../src/model/service/options/project-files.ts";
import { type ClusterView, countText, nameInStack, type ServiceView } from "../core/cluster.ts";
import { matches } from "../core/filter.ts";
import { stacksOf } from "../core/stacks.ts";
import { emphasise } from "../emphasis.ts";

interface Props {
  readonly view: ClusterView;
  readonly projects: readonly ProjectSummary[];
  readonly filter: string;
  /** Id of the service whose page is open. */
  readonly chosen: string;
}

/** Lists the services by stack and explains the colours of the tasks. */
export function ServiceList({ view, projects, filter, chosen }: Props) {
  const all = [...view.services.values()];
  const found = all.filter(({ service }) => matches(filter, service.name, service.image));
  // If no service matches, the filter is meant for hosts.
  const shown = found.length === 0 ? all : found;
  const stacks = stacksOf(
    shown,
    projects.filter(({ name, isDown }) => isDown && matches(filter, name)),
  );
  return (
    <nav class="services" aria-label="Services" onMouseLeave={() => emphasise("")}>
      <h2>
        Services{" "}
        <small>
          {shown.length === all.length ? all.length : `${shown.length} of ${all.length}`}
        </small>
      </h2>
      {stacks.map(({ name, services }) => (
        <section key={name}>
          {name !== "" && (
            <h3 title={name}>
              <a href={stackLink(name)}>{name}</a> {services.length === 0 && <small>down</small>}
            </h3>
          )}
          {name === "" && stacks.length > 1 && <h3>No stack</h3>}
          <ul>
            {services.map(view => (
              <Entry key={view.service.id} view={view} isChosen={view.service.id === chosen} />
            ))}
          </ul>
        </section>
      ))}
    </nav>
  );
}

export function stackLink(name: string): string {
  return `#/stacks/${encodeURIComponent(name)}`;
}

interface EntryProps {
  readonly view: ServiceView;
  readonly isChosen: boolean;
}

function Entry({ view, isChosen }: EntryProps) {
  const { service, colour, isShort } = view;
  const isUpdating = service.update?.state === "updating";
  return (
    <li class={isShort ? "short" : ""}>
      <a
        href={`#/services/${service.id}`}
        aria-current={isChosen ? "page" : undefined}
        onMouseEnter={() => emphasise(service.id)}
        // A touch also enters the entry, and never leaves it.
        onClick={() => emphasise("")}
      >
        <i class={`swatch c${colour}`} />
        <span class="name" title={`${service.name}\n${listedImage(service.image, service.name)}`}>
          {nameInStack(service)}
        </span>
        <span class="count">
          {isUpdating && <small>updating </small>}
          {countText(view)}
        </span>
      </a>
    </li>
  );
}
