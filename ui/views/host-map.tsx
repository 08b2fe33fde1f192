import { Component } from "preact";
import { useContext } from "preact/hooks";
import type { FeedTask } from "../../src/state/feed/core/objects.ts";
import {
  type ClusterView,
  freeOf,
  type HostView,
  hasFigures,
  stateText,
  taskLabel,
  taskPhase,
} from "../core/cluster.ts";
import { matches } from "../core/filter.ts";
import { bytes, plural, rounded } from "../core/text.ts";
import { UsageContext } from "../usage.ts";

/** With more hosts, or more tasks on a host, tasks are shown as squares without names. */
const MAX_HOSTS_WITH_NAMES = 12;
const MAX_TASKS_WITH_NAMES = 30;

interface MapProps {
  readonly view: ClusterView;
  readonly filter: string;
}

/** Hosts as columns, with their tasks in the colours of the services. */
export function HostMap({ view, filter }: MapProps) {
  const { hosts, services, waiting } = view;
  const isMeant = ({ serviceId }: FeedTask): boolean => {
    const service = services.get(serviceId)?.service;
    return matches(filter, service?.name ?? "", service?.image ?? "");
  };
  const shown = hosts.flatMap(host => {
    if (matches(filter, host.node.name, host.node.addr)) return host;
    const tasks = host.tasks.filter(isMeant);
    return tasks.length === 0 ? [] : { ...host, tasks };
  });
  const left = waiting.filter(isMeant);
  const mostTasks = Math.max(0, ...hosts.map(({ tasks }) => tasks.length));
  const isNamed = hosts.length <= MAX_HOSTS_WITH_NAMES && mostTasks <= MAX_TASKS_WITH_NAMES;
  return (
    <section class={`map ${isNamed ? "named" : "dense"}`} aria-label="Hosts" onKeyDown={moveFocus}>
      {left.length > 0 && (
        <article class="host without">
          <h3>No host yet</h3>
          <p class="room">{plural(left.length, "task")}</p>
          <Tasks tasks={left} view={view} isNamed={isNamed} />
        </article>
      )}
      {shown.map(host => (
        <Host key={host.node.id} host={host} view={view} isNamed={isNamed} />
      ))}
      {shown.length === 0 && <p>No host or service matches the filter.</p>}
      <p class="legend" hidden={!hosts.some(({ node }) => hasFigures(node))}>
        <span class="track">
          <i />
          <b />
        </span>
        The bar shows what is in use, and the mark what tasks reserve.
      </p>
    </section>
  );
}

interface HostProps {
  readonly host: HostView;
  readonly view: ClusterView;
  readonly isNamed: boolean;
}

/** Renders only after a change on this host, because a cluster may have hundreds of hosts. */
class Host extends Component<HostProps> {
  override shouldComponentUpdate({ host, view, isNamed }: HostProps): boolean {
    const before = this.props;
    return (
      isNamed !== before.isNamed ||
      host.node !== before.host.node ||
      host.isLeader !== before.host.isLeader ||
      host.tasks.length !== before.host.tasks.length ||
      host.tasks.some((task, i) => task !== before.host.tasks[i]) ||
      host.tasks.some(({ serviceId: id }) => {
        const [now, then] = [view, before.view].map(({ services }) => services.get(id));
        return (
          now?.service !== then?.service ||
          now?.colour !== then?.colour ||
          now?.shortName !== then?.shortName
        );
      })
    );
  }

  override render({ host, view, isNamed }: HostProps) {
    const { node, tasks } = host;
    return (
      <article class={`host ${isOpen(node) ? "" : "closed"} ${node.state}`} aria-label={node.name}>
        <h3>
          <a href={`#/hosts/${node.id}`} title={hostTitle(host)} tabIndex={0}>
            {node.name}
          </a>
          <small title={node.message}>{tagOf(host)}</small>
        </h3>
        {hasFigures(node) && <Room host={host} isNamed={isNamed} />}
        <Tasks tasks={tasks} view={view} isNamed={isNamed} />
      </article>
    );
  }
}

/** Whether the host takes tasks. */
function isOpen({ state, availability }: HostView["node"]): boolean {
  return state === "ready" && availability === "active";
}

function tagOf({ node, isLeader }: HostView): string {
  if (node.state !== "ready") return node.state;
  if (node.availability !== "active") return node.availability;
  if (isLeader) return "leader";
  return node.role === "manager" ? "manager" : "";
}

function hostTitle({ node, tasks, reservedCpus, reservedMemoryBytes }: HostView): string {
  return [
    `${node.name} (${node.addr})`,
    `${plural(tasks.length, "task")}, Engine ${node.engine}`,
    `${rounded(reservedCpus)} of ${rounded(node.cpus)} CPU reserved`,
    `${bytes(reservedMemoryBytes)} of ${bytes(node.memoryBytes)} memory reserved`,
  ].join("\n");
}

function Room({ host, isNamed }: Pick<HostProps, "host" | "isNamed">) {
  const { node, reservedCpus, reservedMemoryBytes } = host;
  const used = useContext(UsageContext).hosts.get(node.id);
  const cpus = { reserved: reservedCpus, used: used?.cpus, all: node.cpus };
  const memory = {
    reserved: reservedMemoryBytes,
    used: used?.memoryBytes,
    all: node.memoryBytes,
  };
  const common = { isNamed, isOpen: isOpen(node) };
  return (
    <div class="room">
      <Bar name="CPU" amounts={cpus} format={rounded} {...common} />
      <Bar name="Memory" amounts={memory} format={bytes} {...common} />
    </div>
  );
}

interface BarProps {
  readonly name: string;
  readonly amounts: {
    readonly reserved: number;
    /** Undefined if the host does not say it. */
    readonly used: number | undefined;
    readonly all: number;
  };
  readonly format: (amount: number) => string;
  readonly isNamed: boolean;
  /** Whether the host takes tasks. */
  readonly isOpen: boolean;
}

/** The bar shows what is in use, and the mark on it what is reserved. */
function Bar({ name, amounts: { reserved, used, all }, format, isNamed, isOpen }: BarProps) {
  const share = (amount: number): string => `${Math.min(100, (100 * amount) / (all || 1))}%`;
  const inUse = used === undefined ? "" : `, ${format(used)} in use`;
  return (
    <div class="bar" title={`${name}: ${format(reserved)} of ${format(all)} reserved${inUse}`}>
      {isNamed && (
        <span>
          {name} {isOpen && <small>{format(freeOf(all, reserved, used))} free</small>}
        </span>
      )}
      <div class="track">
        <i style={{ width: share(used ?? 0) }} />
        {reserved > 0 && <b style={{ left: share(reserved) }} />}
      </div>
    </div>
  );
}

interface TasksProps {
  readonly tasks: readonly FeedTask[];
  readonly view: ClusterView;
  readonly isNamed: boolean;
}

function Tasks({ tasks, view, isNamed }: TasksProps) {
  return (
    <ul class="tasks">
      {tasks.map(task => {
        const found = view.services.get(task.serviceId);
        const label = taskLabel(task, found?.service);
        const phase = taskPhase(task);
        const state = stateText(task, view);
        return (
          <li key={task.id}>
            <a
              class={`task ${phase} c${found?.colour ?? 0}`}
              data-service={task.serviceId}
              href={`#/tasks/${task.id}`}
              tabIndex={-1}
              title={`${label}: ${state}${task.err === "" ? "" : `\n${task.err}`}`}
            >
              {isNamed && (
                <>
                  <span class="name">
                    {taskLabel(task, found && { ...found.service, name: found.shortName })}
                  </span>{" "}
                  <small>{phase === "running" && state === "running" ? "" : state}</small>
                </>
              )}
            </a>
          </li>
        );
      })}
    </ul>
  );
}

/** Tab moves between hosts and the arrow keys between tasks, because there may be thousands. */
function moveFocus(event: KeyboardEvent & { readonly currentTarget: HTMLElement }): void {
  const step = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 }[event.key];
  if (step === undefined || !(event.target instanceof HTMLAnchorElement)) return;
  const links = [...event.currentTarget.querySelectorAll("a")];
  links[links.indexOf(event.target) + step]?.focus();
  event.preventDefault();
}
