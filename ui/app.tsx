import { useContext, useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { EdgeView } from "../src/model/answers/edge-view.ts";
import type { ProjectSummary } from "../src/model/answers/project-summary.ts";
import type { Picture } from "../src/state/feed/core/picture.ts";
import { type ClusterView, clusterView, freeOf, hasFigures } from "./core/cluster.ts";
import { stacksOf } from "./core/stacks.ts";
import { bytes, plural, rounded } from "./core/text.ts";
import type { ClusterFeed } from "./feed.ts";
import { UsageContext, useUsage } from "./usage.ts";
import { type Answer, useOwnAnswer } from "./use-answer.ts";
import { EventsPage } from "./views/events-page.tsx";
import { HistoryPane } from "./views/history-pane.tsx";
import { HostMap } from "./views/host-map.tsx";
import { HostPage } from "./views/host-page.tsx";
import { ManagersPage } from "./views/managers-page.tsx";
import { NetworkPage, NetworksPage } from "./views/networks-page.tsx";
import { Command, Fact, Missing, Stale, Unread } from "./views/parts.tsx";
import { Problems } from "./views/problems.tsx";
import { ProjectTable } from "./views/project-table.tsx";
import { ServiceList } from "./views/service-list.tsx";
import { ServicePage } from "./views/service-page.tsx";
import { ServicesPage, StackPage } from "./views/services-page.tsx";
import { EdgeContext } from "./views/site-links.tsx";
import { SitesPage } from "./views/sites-page.tsx";
import { StoragePage } from "./views/storage-page.tsx";
import { TaskPage } from "./views/task-page.tsx";

const VERDICTS_MS = 3_000;
const SITES_MS = 10_000;

const PAGES = [
  ["#/", "Overview"],
  ["#/services", "Services"],
  ["#/sites", "Sites"],
  ["#/networks", "Networks"],
  ["#/storage", "Storage"],
  ["#/events", "Events"],
  ["#/managers", "Managers"],
] as const;

interface AppProps {
  readonly feed: ClusterFeed;
  /** The address's fragment: `#/services/ID`. */
  readonly route: string;
}

export function App({ feed, route }: AppProps) {
  const [filter, setFilter] = useState("");
  const { picture, trouble, changes } = feed;
  const verdicts = useOwnAnswer("GET /swarmd/v1/verdicts", {}, { everyMs: VERDICTS_MS }).value;
  const view = useMemo(() => clusterView(picture, verdicts ?? []), [picture, changes, verdicts]);
  const usage = useUsage();
  const edge = useOwnAnswer("GET /swarmd/v1/edge", {}, { everyMs: SITES_MS });
  const stackNames = new Set(view.services.values().map(({ service }) => service.stack));
  const projects = useOwnAnswer("GET /swarmd/v1/stacks", {}, { version: [...stackNames].join() });
  const main = useRef<HTMLElement>(null);
  const search = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      const isTyping = event.target instanceof Element && event.target.matches("input, textarea");
      if (event.key !== "/" || isTyping) return;
      event.preventDefault();
      search.current?.focus();
    };
    addEventListener("keydown", focus);
    return () => removeEventListener("keydown", focus);
  }, []);
  useEffect(() => {
    const heading = main.current?.querySelector("h1")?.textContent?.trim();
    document.title = heading === undefined ? "swarmd" : `${heading} · swarmd`;
  });
  if (!picture.isWhole) return <Opening trouble={trouble} />;
  return (
    <UsageContext.Provider value={usage}>
      <button type="button" class="skip" onClick={() => main.current?.focus()}>
        Skip to the content
      </button>
      <header>
        <a class="brand" href="#/">
          swarmd
        </a>
        <nav aria-label="Pages">
          {PAGES.map(([path, name]) => (
            <a key={path} href={path} aria-current={isIn(route, path) ? "page" : undefined}>
              {name}
            </a>
          ))}
        </nav>
        {trouble === "" && <Summary view={view} />}
        <input
          type="search"
          ref={search}
          placeholder="Filter ( / )"
          title="By service, image or host"
          aria-label="Filter by service, image or host"
          value={filter}
          onInput={event => setFilter(event.currentTarget.value)}
        />
      </header>
      {trouble !== "" && (
        <p class="trouble" role="alert">
          {trouble} (What you see may be out of date. Trying again…)
        </p>
      )}
      <div class="columns">
        <ServiceList
          view={view}
          projects={projects.value ?? []}
          filter={filter}
          chosen={idIn(route, "services")}
        />
        <main ref={main} tabIndex={-1}>
          <EdgeContext.Provider value={edge.value}>
            <Page
              feed={feed}
              view={view}
              edge={edge}
              projects={projects}
              route={route}
              filter={filter}
            />
          </EdgeContext.Provider>
        </main>
      </div>
    </UsageContext.Provider>
  );
}

function isIn(route: string, page: string): boolean {
  if (page === "#/") return route === "" || /^#\/($|hosts)/.test(route);
  return route.startsWith(page) || (page === "#/services" && route.startsWith("#/stacks/"));
}

/** The id in a route of this kind, or an empty string. */
function idIn(route: string, kind: string): string {
  const start = `#/${kind}/`;
  if (!route.startsWith(start)) return "";
  try {
    return decodeURIComponent(route.slice(start.length));
  } catch {
    // Not an address that this page has made.
    return route.slice(start.length);
  }
}

interface PageProps extends AppProps {
  readonly edge: Answer<EdgeView>;
  readonly projects: Answer<readonly ProjectSummary[]>;
  readonly view: ClusterView;
  readonly filter: string;
}

function Page({ feed, view, edge, projects, route, filter }: PageProps) {
  const { picture, lives } = feed;
  const nowMs = feed.nowMs();
  const common = { view, nowMs };
  const [serviceId, taskId, hostId, networkId] = ["services", "tasks", "hosts", "networks"].map(
    kind => idIn(route, kind),
  );
  if (serviceId) {
    const found = view.services.get(serviceId);
    if (found === undefined) return <Missing what="service" />;
    const tasks = tasksOf(picture, serviceId);
    const networkName = (ref: string): string => picture.tables.network.get(ref)?.name ?? ref;
    return (
      <ServicePage
        key={serviceId}
        found={found}
        tasks={tasks}
        networkName={networkName}
        sites={edge.value?.sites ?? []}
        {...common}
      />
    );
  }
  if (taskId) {
    const task = picture.tables.task.get(taskId);
    if (task === undefined) return <Missing what="task" />;
    const others = tasksOf(picture, task.serviceId).filter(
      ({ id, slot, nodeId }) =>
        id !== taskId && slot === task.slot && (slot > 0 || nodeId === task.nodeId),
    );
    return <TaskPage key={taskId} task={task} life={lives.of(task)} others={others} {...common} />;
  }
  if (hostId) {
    const host = view.hosts.find(({ node }) => node.id === hostId);
    return host === undefined ? <Missing what="host" /> : <HostPage host={host} {...common} />;
  }
  if (networkId) {
    const network = picture.tables.network.get(networkId);
    if (network === undefined) return <Missing what="network" />;
    return <NetworkPage key={networkId} network={network} nowMs={nowMs} />;
  }
  const stacks = stacksOf(view.services.values(), projects.last ?? []);
  const stale = <Stale what="The projects" answer={projects} />;
  const stackName = idIn(route, "stacks");
  if (stackName) {
    const stack = stacks.find(({ name }) => name === stackName);
    if (stack !== undefined)
      return (
        <>
          {stale}
          <StackPage key={stackName} stack={stack} picture={picture} nowMs={nowMs} />
        </>
      );
    return projects.value ? (
      <Missing what="stack" />
    ) : (
      <Unread what="The stack" error={projects.error} />
    );
  }
  if (route === "#/services")
    return (
      <>
        {stale}
        <ServicesPage stacks={stacks} />
      </>
    );
  if (route === "#/sites") return <SitesPage edge={edge} filter={filter} nowMs={nowMs} />;
  if (route === "#/networks") {
    return <NetworksPage networks={[...picture.tables.network.values()]} />;
  }
  if (route === "#/storage") return <StoragePage picture={picture} nowMs={nowMs} />;
  if (route === "#/events") return <EventsPage picture={picture} filter={filter} />;
  if (route === "#/managers") return <ManagersPage view={view} />;
  return (
    <>
      <Problems />
      {stacks.length === 0 && projects.value !== null && <Welcome />}
      <HistoryPane title="Sites" subjects={{ kind: "site" }} nowMs={nowMs}>
        <Unread what="The projects" error={projects.error} />
        <ProjectTable projects={projects.value ?? []} nowMs={nowMs} />
        <HostMap view={view} filter={filter} />
      </HistoryPane>
    </>
  );
}

/** For a cluster without services. */
function Welcome() {
  return (
    <section class="card welcome">
      <h2>The cluster is ready, and nothing runs on it yet</h2>
      <p>A first service, published on port 8080 of every host:</p>
      <Command text="swarmd service create --name web --replicas 2 --publish 8080:80 nginx" />
    </section>
  );
}

function tasksOf(picture: Picture, serviceId: string) {
  return [...picture.tables.task.values()].filter(task => task.serviceId === serviceId);
}

function Opening({ trouble }: { readonly trouble: string }) {
  return (
    <p class="opening" role="status">
      {trouble === "" ? "Reading the cluster…" : trouble}
    </p>
  );
}

function Summary({ view }: { readonly view: ClusterView }) {
  const usage = useContext(UsageContext);
  const { hosts, services } = view;
  const ready = hosts.filter(({ node }) => node.state === "ready");
  const managers = hosts.filter(({ node }) => node.role === "manager").length;
  const leader = hosts.find(({ isLeader }) => isLeader)?.node.name ?? "none";
  const open = ready.filter(({ node }) => node.availability === "active");
  const sum = (value: (host: (typeof hosts)[number]) => number): number =>
    open.reduce((total, host) => total + value(host), 0);
  const counts = [...services.values()];
  const running = counts.reduce((total, service) => total + service.running, 0);
  const wanted = counts.reduce((total, service) => total + service.wanted, 0);
  const freeCpus = sum(({ node, reservedCpus }) =>
    freeOf(node.cpus, reservedCpus, usage.hosts.get(node.id)?.cpus),
  );
  const freeBytes = sum(({ node, reservedMemoryBytes }) =>
    freeOf(node.memoryBytes, reservedMemoryBytes, usage.hosts.get(node.id)?.memoryBytes),
  );
  return (
    <dl class="summary">
      <Fact name="Hosts ready" isBad={ready.length < hosts.length}>
        {ready.length} <small>of {hosts.length}</small>
      </Fact>
      <Fact name="Tasks running" isBad={counts.some(({ isShort }) => isShort)}>
        {running.toLocaleString("en")} <small>of {wanted.toLocaleString("en")}</small>
      </Fact>
      <Fact name="Leader" isBad={leader === "none"}>
        {leader} <small>{plural(managers, "manager")}</small>
      </Fact>
      {hosts.some(({ node }) => hasFigures(node)) && (
        <>
          <Fact name="Free">
            {rounded(freeCpus)} <small>CPU</small> {bytes(freeBytes)}
          </Fact>
          <Fact name="Engine">
            <Versions versions={hosts.map(({ node }) => node.engine)} />
          </Fact>
        </>
      )}
    </dl>
  );
}

function Versions({ versions }: { readonly versions: readonly string[] }) {
  const known = [...new Set(versions.filter(version => version !== ""))].sort();
  const [first = "unknown", ...others] = known;
  return (
    <span title={known.join("\n")}>
      {first}
      {others.length > 0 && <small> and {plural(others.length, "other")}</small>}
    </span>
  );
}
