import type { RouteName } from "../../src/daemon/routes.ts";
import type { Change } from "../../src/model/state/change.ts";
import { aSpec } from "./control-calls.ts";
import { type ControlRig, SELF_ID } from "./control-rig.ts";
import { aNetwork, aService, aStatus, aTask, createService } from "./rows.ts";

/** One request of each kind, about objects of the project `shop` or `blog`. */

const CONTAINER = "c".repeat(64);

/** The objects of a project. All names begin with it, and all ids. */
function objectsOf(project: string): readonly Change[] {
  const networkId = `${project}-net`;
  const web = aSpec(`${project}_web`, {
    Mode: { Replicated: { Replicas: 2 } },
    Labels: { "swarmd.host": `${project}.example.com` },
    TaskTemplate: {
      ContainerSpec: { Image: "app:1", Env: ["KEY=secret"] },
      Networks: [{ Target: networkId }],
    },
  });
  const db = aSpec(`${project}_db`, {
    Mode: { Replicated: { Replicas: 1 } },
    Labels: { "swarmd.stateful": "true" },
  });
  const job = aSpec(`${project}_job`, { Labels: { "swarmd.cron": "0 3 * * *" } });
  const schedule = { suspended: false, open: [], runs: [], skipped: null, completed: 0, failed: 0 };
  const status = aStatus("running", { containerId: `${project}${CONTAINER}`.slice(0, 64) });
  const ofWeb = { serviceId: `${project}-web`, serviceName: `${project}_web`, nodeId: SELF_ID };
  return [
    {
      op: "create",
      table: "networks",
      row: aNetwork({ id: networkId, spec: { Name: `${project}_net`, Driver: "overlay" } }),
    },
    {
      op: "create",
      table: "networks",
      row: aNetwork({
        id: `${project}-free`,
        spec: { Name: `${project}_free`, Driver: "overlay" },
      }),
    },
    ...createService(aService({ id: `${project}-web`, spec: web, previousSpec: web })),
    ...createService(aService({ id: `${project}-db`, spec: db })),
    ...createService(aService({ id: `${project}-job`, spec: job, schedule })),
    { op: "create", table: "tasks", row: aTask({ id: `${project}-task`, ...ofWeb, status }) },
    {
      op: "create",
      table: "secrets",
      row: { id: `${project}-secret`, spec: { Name: `${project}_key`, Data: "YQ==" } },
    },
    {
      op: "create",
      table: "configs",
      row: { id: `${project}-config`, spec: { Name: `${project}_conf`, Data: "YQ==" } },
    },
    {
      op: "create",
      table: "volumes",
      row: {
        id: `${project}-volume`,
        nodeId: SELF_ID,
        name: `${project}_old`,
        serviceName: `${project}_db`,
        slot: 9,
        releasedTask: null,
      },
    },
    {
      op: "create",
      table: "moves",
      row: {
        id: `${project}-move`,
        kind: "move",
        names: [`${project}_moving`],
        fromId: SELF_ID,
        toId: "old-node",
        phase: "copying",
        bytes: 0,
        copiedBytes: 0,
        message: "",
      },
    },
  ];
}

/** Two projects with the same objects. */
export function fillProjects(rig: ControlRig): void {
  rig.store.put(...objectsOf("shop"), ...objectsOf("blog"));
}

interface Sample {
  /** The parameters of the path, in their order. */
  readonly params?: readonly string[];
  readonly query?: string;
  readonly json?: unknown;
}

type Rows = ControlRig["store"]["view"];

/** The body of a service's update. */
function same(view: Rows, id: string): unknown {
  return view.table("services").get(id)?.spec;
}

const service = (p: string): Sample => ({ params: [`${p}_web`] });
const stack = (p: string): Sample => ({ params: [p] });
const volume = (p: string): Sample => ({ params: [SELF_ID, `${p}_old`] });
const node: Sample = { params: [SELF_ID] };
const container = (p: string): Sample => ({ params: [`${p}${CONTAINER}`.slice(0, 64)] });

/** Requests that no route of swarmd answers. */
export const ENGINE_REQUESTS = [
  "GET /containers/{ref}/logs",
  "GET /containers/{ref}/stats",
  "GET /containers/{ref}/top",
  "GET /containers/{ref}/archive",
  "POST /containers/{ref}/exec",
  "POST /containers/{ref}/kill",
  "POST /containers/{ref}/stop",
  "POST /auth",
  "GET /images/json",
  "GET /images/{name}/json",
  "GET /volumes",
  "GET /volumes/{name}",
  "GET /system/df",
  "POST /build",
] as const;

export type RequestName = RouteName | (typeof ENGINE_REQUESTS)[number];

/** The samples that need more than the path. `p` is the project. */
const SAMPLES: { readonly [K in RequestName]?: (p: string, view: Rows) => Sample } = {
  "GET /nodes/{ref}": () => node,
  "POST /nodes/{ref}/update": (_p, view) => ({
    ...node,
    query: `version=${view.table("nodes").get(SELF_ID)?.version}`,
    json: { Role: "manager", Availability: "active" },
  }),
  "DELETE /nodes/{ref}": () => ({ params: ["old-node"] }),
  "POST /swarmd/v1/nodes/{ref}/plan": () => node,
  "POST /services/create": p => ({ json: aSpec(`${p}_new`) }),
  "GET /services/{ref}": service,
  "GET /swarmd/v1/services/{ref}/author": service,
  "POST /services/{ref}/update": (p, view) => ({
    ...service(p),
    query: `version=${view.table("services").get(`${p}-web`)?.version}`,
    json: { ...(same(view, `${p}-web`) as object), Mode: { Replicated: { Replicas: 3 } } },
  }),
  "DELETE /services/{ref}": service,
  "POST /swarmd/v1/services/ports": (p, view) => {
    const row = view.table("services").get(`${p}-db`);
    return { json: { Services: [{ ID: row?.id, Version: row?.version, Spec: row?.spec }] } };
  },
  "POST /swarmd/v1/plan": p => ({ json: aSpec(`${p}_new`) }),
  "GET /services/{ref}/logs": p => ({ ...service(p), query: "stdout=1" }),
  "GET /tasks/{ref}": p => ({ params: [`${p}-task`] }),
  "GET /swarmd/v1/tasks/{ref}/writes": p => ({ params: [`${p}-task`] }),
  "GET /tasks/{ref}/logs": p => ({ params: [`${p}-task`], query: "stdout=1" }),
  "GET /swarmd/v1/scaling": p => ({ query: `service=${p}_web` }),
  "GET /swarmd/v1/rebalance": p => ({ query: `services=${p}_web` }),
  "POST /swarmd/v1/rebalance": p => ({ json: { Services: [`${p}_web`] } }),
  "GET /swarmd/v1/reports/services": p => ({ query: `services=${p}_web` }),
  "GET /swarmd/v1/reports/sites": p => ({ query: `services=${p}_web` }),
  "GET /swarmd/v1/verdicts": p => ({ query: `service=${p}_web` }),
  "GET /swarmd/v1/cron": p => ({ query: `service=${p}_job` }),
  "POST /swarmd/v1/cron/{ref}/run": p => ({ params: [`${p}_job`] }),
  "POST /swarmd/v1/cron/{ref}/suspend": p => ({ params: [`${p}_job`] }),
  "POST /swarmd/v1/cron/{ref}/resume": p => ({ params: [`${p}_job`] }),
  "POST /swarmd/v1/labels": () => ({ json: { Foreign: [] } }),
  "POST /secrets/create": p => ({ json: { Name: `${p}_new`, Data: "YQ==" } }),
  "GET /secrets/{ref}": p => ({ params: [`${p}_key`] }),
  "POST /secrets/{ref}/update": (p, view) => ({
    params: [`${p}_key`],
    query: `version=${view.table("secrets").get(`${p}-secret`)?.version}`,
    json: { Name: `${p}_key`, Labels: { a: "1" } },
  }),
  "DELETE /secrets/{ref}": p => ({ params: [`${p}_key`] }),
  "POST /configs/create": p => ({ json: { Name: `${p}_new`, Data: "YQ==" } }),
  "GET /configs/{ref}": p => ({ params: [`${p}_conf`] }),
  "POST /configs/{ref}/update": (p, view) => ({
    params: [`${p}_conf`],
    query: `version=${view.table("configs").get(`${p}-config`)?.version}`,
    json: { Name: `${p}_conf`, Labels: { a: "1" } },
  }),
  "POST /swarmd/v1/secrets/versions": p => ({ json: { Name: `${p}_key`, Data: "Yg==" } }),
  "POST /swarmd/v1/configs/versions": p => ({ json: { Name: `${p}_conf`, Data: "Yg==" } }),
  "GET /swarmd/v1/stacks/{name}": stack,
  "POST /swarmd/v1/stacks/{name}/deploy": p => ({
    ...stack(p),
    json: { Services: [aSpec(`${p}_new`, { Labels: { "com.docker.stack.namespace": p } })] },
  }),
  "POST /swarmd/v1/forks/{name}": p => ({ params: [`${p}-test`], json: { Of: p } }),
  "GET /swarmd/v1/forks/{name}/lookups": stack,
  "POST /swarmd/v1/forks/{name}/renew": stack,
  "DELETE /swarmd/v1/forks/{name}/name": stack,
  "DELETE /swarmd/v1/forks/{name}": stack,
  "GET /swarmd/v1/stacks/{name}/paths": stack,
  "GET /swarmd/v1/stacks/{name}/directory-edits": stack,
  "GET /swarmd/v1/stacks/{name}/data": stack,
  "GET /swarmd/v1/stacks/{name}/backups": stack,
  "POST /swarmd/v1/stacks/{name}/backups": stack,
  "POST /swarmd/v1/stacks/{name}/restore": stack,
  "POST /swarmd/v1/stacks/{name}/consent": stack,
  "POST /swarmd/v1/stacks/{name}/stop": p => ({ ...stack(p), json: { Services: [] } }),
  "POST /swarmd/v1/stacks/{name}/start": p => ({ ...stack(p), json: { Services: [] } }),
  "POST /swarmd/v1/stacks/{name}/restart": p => ({ ...stack(p), json: { Services: [] } }),
  "POST /swarmd/v1/stacks/{name}/scale": p => ({ ...stack(p), json: { Services: [] } }),
  "POST /swarmd/v1/stacks/{name}/down": p => ({ ...stack(p), json: { Services: [] } }),
  "POST /swarmd/v1/stacks/{name}/grace": p => ({ ...stack(p), json: { Services: [`${p}_none`] } }),
  "POST /swarmd/v1/stacks/{name}/pulled": p => ({
    ...stack(p),
    json: { Service: `${p}_none`, Image: `app@sha256:${"a".repeat(64)}` },
  }),
  "DELETE /swarmd/v1/stacks/{name}/releases": stack,
  "GET /swarmd/v1/stacks/{name}/releases": stack,
  "GET /swarmd/v1/stacks/{name}/lost-images": stack,
  "POST /swarmd/v1/stacks/{name}/releases": stack,
  "POST /swarmd/v1/stacks/{name}/rollback": stack,
  "DELETE /configs/{ref}": p => ({ params: [`${p}_conf`] }),
  "DELETE /swarmd/v1/volumes/{node}/{name}": volume,
  "POST /swarmd/v1/volumes/{node}/{name}/move": volume,
  "POST /swarmd/v1/volumes/{node}/{name}/use": volume,
  "GET /swarmd/v1/volumes/{node}/{name}/archive": volume,
  "POST /swarmd/v1/volumes/{node}/{name}/directory": p => ({ ...volume(p), json: {} }),
  "PUT /swarmd/v1/volumes/{node}/{name}/archive": volume,
  "GET /swarmd/v1/volumes/{node}/{name}/exports/{id}": volume,
  "GET /swarmd/v1/bucket": () => ({}),
  "POST /swarmd/v1/bucket": () => ({ json: { Address: "nowhere", Password: "" } }),
  "DELETE /swarmd/v1/bucket": () => ({}),
  "POST /swarmd/v1/bucket/backup": p => ({ query: `volume=${p}_old` }),
  "GET /swarmd/v1/bucket/keys": () => ({}),
  "GET /swarmd/v1/bucket/volumes/{name}/archive": p => ({ params: [`${p}_old`] }),
  "POST /swarmd/v1/bucket/check": () => ({}),
  "POST /swarmd/v1/bucket/check-start": () => ({}),
  "POST /swarmd/v1/bucket/resume": () => ({}),
  "POST /swarmd/v1/bucket/recover": () => ({}),
  "POST /swarmd/v1/bucket/restore-cluster": () => ({ json: { Address: "nowhere", Password: "" } }),
  "GET /swarmd/v1/bucket/volumes/{name}": p => ({ params: [`${p}_old`] }),
  "POST /swarmd/v1/bucket/volumes/{name}/restore": p => ({ params: [`${p}_old`] }),
  "DELETE /swarmd/v1/moves/{name}": p => ({ params: [`${p}_moving`] }),
  "POST /swarmd/v1/nodes/{ref}/move-data": () => node,
  "POST /swarmd/v1/nodes/{ref}/prepare-drain": () => node,
  "GET /swarmd/v1/replicas/{ref}/tie": p => ({ params: [`${p}_db.1`] }),
  "POST /swarmd/v1/replicas/{ref}/release": p => ({ params: [`${p}_db.1`] }),
  "POST /networks/create": p => ({ json: { Name: `${p}_new`, Driver: "overlay" } }),
  "GET /networks/{ref}": p => ({ params: [`${p}_net`] }),
  "DELETE /networks/{ref}": p => ({ params: [`${p}_free`] }),
  "POST /networks/{ref}/connect": p => ({ params: [`${p}_net`], json: { Container: "c" } }),
  "POST /networks/{ref}/disconnect": p => ({ params: [`${p}_net`], json: { Container: "c" } }),
  "GET /swarmd/v1/networks/{ref}": p => ({ params: [`${p}_net`] }),
  "DELETE /swarmd/v1/leases/{ref}": () => ({ params: ["lease"] }),
  "POST /swarmd/v1/mesh/encrypt-all": () => ({ json: { On: false } }),
  "POST /swarmd/v1/edge/on": () => ({ json: {} }),
  "GET /swarmd/v1/edge/requests/{name}": p => ({ params: [`${p}.example.com`] }),
  "POST /swarmd/v1/edge/maintenance/{name}": p => ({
    params: [`${p}.example.com`],
    json: { On: false },
  }),
  "POST /swarmd/v1/edge/certificates/{name}/retry": p => ({ params: [`${p}.example.com`] }),
  "POST /swarmd/v1/edge/certificates/{name}": p => ({
    params: [`${p}.example.com`],
    json: { Certificate: "c", Key: "k" },
  }),
  "POST /swarm/update": (_p, view) => {
    const [cluster] = view.table("cluster").all();
    return { query: `version=${cluster?.version}`, json: cluster?.spec };
  },
  "POST /swarmd/v1/access": () => ({ json: { Name: "eve", Role: "view", PublicKey: "" } }),
  "POST /swarmd/v1/receivers": () => ({
    json: { Name: "ops", URL: "https://hooks.example.com/x" },
  }),
  "DELETE /swarmd/v1/receivers/{name}": () => ({ params: ["none"] }),
  "POST /swarmd/v1/receivers/{name}/test": () => ({ params: ["none"] }),
  "POST /swarmd/v1/disks/log-limit": () => ({ json: { Bytes: 0 } }),
  "GET /swarmd/v1/kept-logs/{service}": p => ({ params: [`${p}_gone`] }),
  "GET /swarmd/v1/kept-logs/{service}/{nodeId}/{taskId}": p => ({
    params: [`${p}_gone`, SELF_ID, "t"],
  }),
  "GET /swarmd/v1/nodes/{ref}/hand-over": () => ({ params: [SELF_ID] }),
  "POST /swarmd/v1/privileged": () => ({ json: { Allowed: true } }),
  "GET /events": () => ({ query: "since=0&until=1" }),
  "GET /distribution/{name...}/json": () => ({ params: ["reg.io/app"] }),
  "POST /swarmd/v1/images/fetch": () => ({ json: {} }),
  "POST /swarmd/v1/images/resolve": p => ({ json: { Image: `${p}_web:swarmd-build` } }),
  "POST /swarmd/v1/images/base": () => ({ json: {} }),
  "POST /swarmd/v1/images/layers": p => ({
    query: `base=${p}_web:swarmd-build@sha384:${"a".repeat(96)}&skip=1`,
  }),
  "POST /containers/create": p => ({ json: { Image: "app", Name: `${p}_x` } }),
  "GET /containers/{ref}/json": container,
  "POST /containers/{ref}/start": container,
  "POST /containers/{ref}/restart": container,
  "GET /containers/{ref}/logs": container,
  "GET /containers/{ref}/stats": container,
  "GET /containers/{ref}/top": container,
  "GET /containers/{ref}/archive": container,
  "POST /containers/{ref}/exec": p => ({ ...container(p), json: { Cmd: ["sh"] } }),
  "POST /containers/{ref}/kill": container,
  "POST /containers/{ref}/stop": container,
};

export interface SampleRequest {
  readonly method: string;
  readonly path: string;
  readonly json?: unknown;
}

export function sampleRequest(name: RequestName, project: string, view: Rows): SampleRequest {
  const [method = "", pattern = ""] = name.split(" ");
  const { params = [], query = "", json } = SAMPLES[name]?.(project, view) ?? {};
  const given = [...params];
  const path = pattern.replace(/\{[^}]+\}/g, () => encodeURI(given.shift() ?? "x"));
  return {
    method,
    path: query === "" ? path : `${path}?${query}`,
    ...(json !== undefined && { json }),
  };
}
