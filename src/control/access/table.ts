import { deepEqual } from "../../base/deep-equal.ts";
import type { Role } from "../../model/access/person.ts";
import { isAtLeast, roleOn } from "../../model/access/projects.ts";
import {
  normalizeConfigSpec,
  normalizeNetworkSpec,
  normalizeSecretSpec,
} from "../../model/api/validate-objects.ts";
import type { Labels } from "../../model/service/service-spec.ts";
import type { SlotVolume } from "../../model/state/rows.ts";
import { stackOf } from "../../model/state/stack-names.ts";
import { valuesOf } from "../core/filters.ts";
import { noHostName, servicesAt } from "../core/host-names.ts";
import {
  findConfig,
  findNetwork,
  findSecret,
  findService,
  findTask,
  findVolume,
} from "../core/lookup.ts";
import { VNI_OPTION } from "../core/network-plan.ts";
import { findTaskContainer } from "../core/task-containers.ts";
import type { OperationArgs, OperationName, OperationResult } from "../operations.ts";
import { checkImport, checkRetry } from "./host-names.ts";
import { isShared } from "./networks.ts";
import { type Asked, powersIn, powersOfTask } from "./powers.ts";
import { needsRole, unknown } from "./refusals.ts";
import { checkNewService, checkRollback, checkUpdate, checkVersion } from "./services.ts";
import {
  sees,
  seesNetwork,
  shownConfig,
  shownContainer,
  shownEdge,
  shownManagers,
  shownNetwork,
  shownNetworkStatus,
  shownNode,
  shownPlan,
  shownService,
  shownTask,
  shownText,
  shownUsage,
} from "./sight.ts";

/** An object for which the person needs the role. */
export interface Subject {
  readonly noun: string;
  /** The name or id that the person used; null for a new object. */
  readonly ref: string | null;
  readonly name: string;
  /** The object's powers over hosts. Only admins may handle such objects. */
  readonly powers?: readonly string[];
  /** Whether everybody may know that it exists. */
  readonly isKnown?: boolean;
}

/** Who may run an operation. Admins of the cluster and users of the socket may run all. */
export interface OperationRule<K extends OperationName> {
  /** The least role. */
  readonly role: Role | ((args: OperationArgs<K>) => Role);
  /** Returns the objects for which the person needs it. If there are none, any project will do. */
  readonly on: (asked: Asked, args: OperationArgs<K>) => On;
  /** Examines the arguments. Returns those for the operation. */
  readonly check?: (asked: Asked, args: OperationArgs<K>) => OperationArgs<K>;
  /** Returns the part of the result that the person may see. */
  readonly show?: (asked: Asked, result: OperationResult<K>) => OperationResult<K>;
}

type On = readonly Subject[];

interface Ref {
  readonly ref: string;
}

/** Only a right for the whole cluster has this name. */
const CLUSTER: Subject = { noun: "cluster", ref: "", name: "", isKnown: true };

const ofCluster = (): On => [CLUSTER];
/** `show` leaves out what belongs to others. */
const ofAnyProject = (): On => [];

const ADMINS = { role: "admin", on: ofCluster } as const;
const LOOKERS = { role: "view", on: ofCluster } as const;

const service = ({ view }: Asked, { ref }: Ref): On => {
  const { spec } = findService(view, ref);
  return [{ noun: "service", ref, name: spec.Name ?? "", powers: powersIn(view, spec) }];
};

const task = ({ view }: Asked, { ref }: Ref): On => [
  { noun: "task", ref, name: findTask(view, ref).serviceName },
];

/** A container of others answers like one that does not exist. */
const container = (asked: Asked, { ref }: Ref): On => {
  const { view } = asked;
  const found = findTaskContainer(view, ref, ({ serviceName }) => sees(asked, serviceName));
  if (found === null) return [];
  return [{ noun: "container", ref, name: found.serviceName, powers: powersOfTask(view, found) }];
};

/** `SERVICE.SLOT` */
const replica = (asked: Asked, { ref }: Ref): On => {
  return service(asked, { ref: ref.replace(/\.\d+$/, "") });
};

const secret = ({ view }: Asked, { ref }: Ref): On => [
  { noun: "secret", ref, name: findSecret(view, ref).spec.Name },
];

const config = ({ view }: Asked, { ref }: Ref): On => [
  { noun: "config", ref, name: findConfig(view, ref).spec.Name },
];

const network = ({ view }: Asked, { ref }: Ref): On => {
  const row = findNetwork(view, ref);
  return [{ noun: "network", ref, name: row.spec.Name, isKnown: isShared(row) }];
};

/** A new object, and the stack in which its label puts it. */
function created(noun: string, spec: { readonly Name: string; readonly Labels?: Labels }): On {
  const stack = stackOf(spec.Labels);
  const own = { noun, ref: null, name: spec.Name };
  return stack === "" ? [own] : [own, { noun: "stack", ref: null, name: stack }];
}

/** The result of an operation that only lists what belongs to the person. */
const only =
  <T>(nameOf: (item: T) => string) =>
  (asked: Asked, items: readonly T[]): readonly T[] =>
    items.filter(item => sees(asked, nameOf(item)));

/** `docker stack deploy` sends the labels of secrets and configs again. That changes nothing. */
function checkLabels({ person }: Asked, name: string, old: Labels = {}, next: Labels = {}): void {
  if (deepEqual(old, next) || isAtLeast(roleOn(person, name), "deploy")) return;
  throw needsRole(person, "deploy", name);
}

function checkSeen(asked: Asked, args: Ref): Ref {
  if (seesNetwork(asked, findNetwork(asked.view, args.ref))) return args;
  throw unknown("network", args.ref);
}

/** An operation without a rule does not compile. */
export const OPERATION_RULES: { readonly [K in OperationName]: OperationRule<K> } = {
  "service.list": {
    role: "view",
    on: ofAnyProject,
    show: (asked, views) =>
      views
        .filter(view => sees(asked, view.service.spec.Name ?? ""))
        .map(view => ({ ...view, service: shownService(asked, view.service) })),
  },
  "service.get": { role: "view", on: service, show: shownService },
  "service.create": {
    role: "deploy",
    on: ofAnyProject,
    check: (asked, args) => {
      checkNewService(asked, args);
      return args;
    },
  },
  "service.update": {
    role: "operate",
    on: service,
    check: (asked, args) => {
      checkVersion(asked, args);
      if (args.rollback === "previous") checkRollback(asked, args);
      return checkUpdate(asked, args);
    },
  },
  "service.ports": {
    role: "deploy",
    on: (asked, { services }) => services.flatMap(one => service(asked, one)),
    check: (asked, args) => {
      for (const one of args.services) {
        checkVersion(asked, one);
        checkUpdate(asked, { ...one, fallbackName: "" });
      }
      return args;
    },
  },
  "service.remove": { role: "deploy", on: service },
  "service.plan": {
    role: ({ ref }) => (ref === "" ? "deploy" : "operate"),
    on: (asked, args) => (args.ref === "" ? [] : service(asked, args)),
    check: (asked, args) => {
      if (args.ref !== "") return checkUpdate(asked, args);
      checkNewService(asked, args);
      return args;
    },
    show: shownPlan,
  },
  "task.list": {
    role: "view",
    // The filter refuses unknown services.
    on: (asked, { filters }) =>
      valuesOf(filters, "service").flatMap(ref => service(asked, { ref })),
    show: (asked, views) =>
      views.filter(view => sees(asked, view.task.serviceName)).map(view => shownTask(asked, view)),
  },
  "task.get": { role: "view", on: task, show: shownTask },
  "task.container": {
    role: ({ role = "view" }) => role,
    on: container,
    show: (asked, found) => found && shownContainer(asked, found),
  },
  "node.list": {
    role: "view",
    on: ofAnyProject,
    show: (asked, views) => views.map(view => shownNode(asked, view)),
  },
  "node.get": { role: "view", on: ofAnyProject, show: shownNode },
  "node.connect": ADMINS,
  "manager.list": { role: "view", on: ofAnyProject, show: shownManagers },
  "node.plan": ADMINS,
  "node.update": ADMINS,
  "node.remove": ADMINS,
  "swarm.get": ADMINS,
  "swarm.update": ADMINS,
  "secret.list": { role: "view", on: ofAnyProject, show: only(({ spec }) => spec.Name) },
  "secret.get": { role: "view", on: secret },
  "secret.create": {
    role: "deploy",
    on: (_asked, { spec }) => created("secret", normalizeSecretSpec(spec)),
  },
  "secret.update": {
    role: "operate",
    on: secret,
    check: (asked, args) => {
      const { Name, Labels } = findSecret(asked.view, args.ref).spec;
      checkLabels(asked, Name, Labels, normalizeSecretSpec(args.spec).Labels);
      return args;
    },
  },
  "secret.remove": { role: "deploy", on: secret },
  "config.list": {
    role: "view",
    on: ofAnyProject,
    show: (asked, configs) =>
      configs.filter(({ spec }) => sees(asked, spec.Name)).map(one => shownConfig(asked, one)),
  },
  "config.get": { role: "view", on: config, show: shownConfig },
  "config.create": {
    role: "deploy",
    on: (_asked, { spec }) => created("config", normalizeConfigSpec(spec)),
  },
  "config.update": {
    role: "operate",
    on: config,
    check: (asked, args) => {
      const { Name, Labels } = findConfig(asked.view, args.ref).spec;
      checkLabels(asked, Name, Labels, normalizeConfigSpec(args.spec).Labels);
      return args;
    },
  },
  "config.remove": { role: "deploy", on: config },
  "network.list": {
    role: "view",
    on: ofAnyProject,
    show: (asked, views) =>
      views.filter(view => seesNetwork(asked, view.network)).map(view => shownNetwork(asked, view)),
  },
  "network.get": {
    role: "view",
    on: ofAnyProject,
    check: checkSeen,
    show: shownNetwork,
  },
  "network.create": {
    role: "deploy",
    on: (_asked, { spec }) => created("network", normalizeNetworkSpec(spec)),
    check: ({ person }, args) => {
      const { Ingress, Options = {} } = normalizeNetworkSpec(args.spec);
      // With the number of a removed network, packets of its last containers would arrive.
      if (Ingress !== true && Options[VNI_OPTION] === undefined) return args;
      throw needsRole(person, "admin", "");
    },
  },
  "network.remove": { role: "deploy", on: network },
  "network.status": { role: "view", on: ofAnyProject, check: checkSeen, show: shownNetworkStatus },
  "lease.list": LOOKERS,
  "lease.release": ADMINS,
  "mesh.get": LOOKERS,
  "mesh.rotate": ADMINS,
  "cron.list": {
    role: "view",
    on: (asked, args) => (args.ref === "" ? [] : service(asked, args)),
    show: (asked, jobs) =>
      jobs
        .filter(({ name }) => sees(asked, name))
        .map(job => ({ ...job, note: shownText(asked, job.note) })),
  },
  "cron.run": { role: "operate", on: service },
  "cron.suspend": { role: "operate", on: service },
  "labels.understand": ADMINS,
  "edge.get": {
    role: "view",
    on: ofAnyProject,
    show: shownEdge,
  },
  "edge.on": ADMINS,
  "edge.off": ADMINS,
  "edge.requests": {
    role: "view",
    on: ofAnyProject,
    check: (asked, args) => {
      const services = servicesAt(asked.view, args.name);
      const own = services.filter(({ spec }) => sees(asked, spec.Name ?? ""));
      if (own.length === services.length) return args;
      if (own.length === 0) throw noHostName(args.name);
      return { ...args, serviceIds: own.map(({ id }) => id) };
    },
  },
  "edge.retry": { role: "deploy", on: ofAnyProject, check: checkRetry },
  "edge.import": { role: "deploy", on: ofAnyProject, check: checkImport },
  "image.list": {
    role: ({ prune }) => (prune ? "admin" : "view"),
    on: (_asked, { prune }) => (prune ? [CLUSTER] : []),
    show: (asked, images) =>
      images
        .map(image => ({ ...image, services: image.services.filter(name => sees(asked, name)) }))
        .filter(({ services }) => services.length > 0),
  },
  "volume.list": { role: "view", on: ofAnyProject, show: only(volume => volume.service) },
  "volume.remove": {
    role: "deploy",
    on: (asked, args) => {
      const isSeen = ({ serviceName }: SlotVolume): boolean => sees(asked, serviceName);
      const { name, serviceName } = findVolume(asked.view, args, isSeen);
      return [{ noun: "volume", ref: name, name: serviceName }];
    },
  },
  "slot.get": { role: "view", on: replica },
  "slot.release": { role: "deploy", on: replica },
  "privileged.get": LOOKERS,
  "privileged.allow": ADMINS,
  "network.doctor": ADMINS,
  "system.info": { role: "view", on: ofAnyProject },
  "system.status": { role: "view", on: ofAnyProject },
  "usage.get": { role: "view", on: ofAnyProject, show: shownUsage },
  // Only the API itself asks for names.
  "object.name": ADMINS,
  "access.log": ADMINS,
  "access.self": { role: "view", on: ofAnyProject },
  "access.add": ADMINS,
  "access.list": ADMINS,
  "access.remove": ADMINS,
  "access.used": ADMINS,
};
