import { isAtOrBelow } from "../../../src/model/project-files/fill-plan.ts";
import { outranksLabel } from "../../../src/model/service/options/project-files.ts";
import { scoped } from "../../../src/model/state/stack-names.ts";
import { isStep } from "../../compose-file/core/depends-on.ts";
import { byText } from "../../compose-file/core/dict.ts";
import type { ComposeFile, ServiceVolume } from "../../compose-file/core/model.ts";
import { isWithin } from "../../compose-file/core/paths.ts";
import { innerName } from "./names.ts";
import type { Differ } from "./notes.ts";
import { type DeployedWriter, factsOf, type KnownVolume, type PathMemory } from "./path-memory.ts";
import type { Project } from "./project.ts";
import type { InspectPath, ProjectPath } from "./project-paths.ts";
import { isJob, servicesOf, withServices } from "./services.ts";
import { volumeName } from "./storage.ts";

/**
 * Chooses the owner of each path from all its writers. Only a node can turn the user of an image into an
 * id, so the choice is an order of services, and the first one that does not run as root gets the files.
 */

export interface OwnerDeps {
  readonly project: Project;
  readonly paths: readonly ProjectPath[];
  readonly memory: PathMemory;
  readonly inspect: InspectPath;
  readonly differ: Differ;
  imageOf(service: string): string;
}

interface Writer {
  /** As in the file. */
  readonly name: string;
  readonly service: string;
  readonly volume: string;
  readonly subpath: string;
  /** Without the group. Empty for that of the image. */
  readonly user: string;
  readonly image: string;
  readonly runsOnce: boolean;
}

function withoutGroup(user: string): string {
  return user.split(":", 1)[0] ?? "";
}

function isRoot(user: string): boolean {
  return user === "0" || user === "root";
}

function isSameUser(a: Writer, b: Writer): boolean {
  return a.user === b.user && (/^\d+$/.test(a.user) || a.image === b.image);
}

interface Volumes {
  readonly own: KnownVolume | undefined;
  /** Those of the paths above. A subfolder that gets its own volume keeps their owner. */
  readonly outer: readonly KnownVolume[];
}

/** The writers of one volume. */
class Ranking {
  /** The best claim first, without root, which needs none. */
  readonly order: readonly Writer[];
  readonly #deployed: readonly DeployedWriter[];
  readonly #owners: readonly string[];
  /** Deployed writers that go on as the same user, also those of other files and profiles. */
  readonly #staying: readonly DeployedWriter[];

  constructor(
    writers: readonly Writer[],
    { own: known, outer }: Volumes,
    inFile: readonly string[],
    checkoutUser: string,
  ) {
    this.#owners = factsOf(known)?.owners ?? [];
    this.#deployed = known?.mounts.flatMap(({ writer }) => writer ?? []) ?? [];
    this.#staying = this.#deployed.filter(
      ({ service, user }) =>
        !inFile.includes(service) ||
        writers.some(writer => writer.service === service && writer.user === withoutGroup(user)),
    );
    const claims: readonly ((writer: Writer) => boolean)[] = [
      ({ service }) => this.#stays(service) !== undefined,
      ({ service }) => this.#owners.includes(service),
      ({ service }) => outer.some(volume => factsOf(volume)?.owners?.includes(service)),
      // A bind mount lets this user write.
      ({ user }) => user === checkoutUser,
      ({ runsOnce }) => !runsOnce,
      // Such a writer gets only its subfolder.
      ({ subpath }) => subpath !== "",
      ({ user }) => user !== "",
    ];
    const compare = (a: Writer, b: Writer): number =>
      claims.map(has => Number(has(b)) - Number(has(a))).find(Boolean) ?? byText(a.name, b.name);
    this.order = writers.filter(({ user }) => !isRoot(user)).sort(compare);
  }

  #stays(service: string): DeployedWriter | undefined {
    return this.#staying.find(writer => writer.service === service);
  }

  /** The services from which this one takes the files. */
  outrankedBy(name: string): readonly string[] {
    const writer = this.order.find(other => other.name === name);
    if (writer === undefined) return [];
    const held = this.#stays(writer.service);
    return [...new Set(held ? this.#ofStaying(writer, held) : this.#ofNew(writer))].sort(byText);
  }

  /** Owners that no longer write. */
  #gone(): readonly string[] {
    const present = [...this.order, ...this.#staying].map(({ service }) => service);
    return this.#owners.filter(owner => !present.includes(owner));
  }

  /** Another list would restart the service, so it changes only if the old one does harm. */
  #ofStaying(writer: Writer, { outranks }: DeployedWriter): readonly string[] {
    const rivals = this.order.filter(
      other =>
        !isSameUser(other, writer) && this.#stays(other.service)?.outranks.includes(writer.service),
    );
    const gone = this.#gone();
    const isHeir =
      gone.length === this.#owners.length && this.order.find(({ user }) => user !== "") === writer;
    return [
      ...outranks.filter(winner => !rivals.some(({ service }) => service === winner)),
      ...(isHeir ? gone : []),
    ];
  }

  #ofNew(writer: Writer): readonly string[] {
    const place = this.order.indexOf(writer);
    // Writers with the same user change it together, also in a rollback, and any may start first.
    const others = this.order
      .filter((other, i) => other.name !== writer.name && (i > place || isSameUser(other, writer)))
      .map(({ service }) => service);
    return [...others, ...this.#gone(), ...(this.#leavesFiles(writer) ? [writer.service] : [])];
  }

  /** Whether only its former user needed the files. STORED(0.6): its nodes have not recorded that. */
  #leavesFiles({ service }: Writer): boolean {
    const former = this.#deployed.find(writer => writer.service === service);
    if (former === undefined || this.#owners.length > 0) return false;
    const user = withoutGroup(former.user);
    return this.#staying.every(
      writer => user !== "" && !isRoot(user) && withoutGroup(writer.user) !== user,
    );
  }
}

/** For the writers that the file gives another user than the owner. */
function conflictLines(order: readonly Writer[], paths: readonly ProjectPath[]): readonly string[] {
  const named = order.filter(({ user }) => user !== "");
  return named.flatMap(({ name, user, volume, subpath }) => {
    const owner = named.find(writer => isAtOrBelow(writer.subpath, subpath));
    const path = paths.find(other => other.volume === volume && other.subpath === subpath);
    if (owner === undefined || owner.user === user || path === undefined) return [];
    return (
      `${path.shown} has one owner, and ${owner.name} (user ${owner.user}) comes before ` +
      `${name} (user ${user}). If both must write there, give them the same user, or use chmod a+w`
    );
  });
}

/** `file` has its storage already. */
export function withOwners(file: ComposeFile, deps: OwnerDeps): ComposeFile {
  const { project, paths, memory } = deps;
  const fullName = (name: string): string => scoped(project.name, innerName(project.name, name));
  const writtenBy = ({ type, source = "", read_only }: ServiceVolume): string =>
    type === "volume" && !read_only ? volumeName(project.name, file, source) : "";
  const writers = servicesOf(file).flatMap(([name, service]) =>
    (service.volumes ?? []).map(mount => ({
      name,
      service: fullName(name),
      volume: writtenBy(mount),
      subpath: mount.volume?.subpath ?? "",
      user: withoutGroup(service.user ?? ""),
      image: deps.imageOf(name),
      runsOnce: isJob(service) || isStep(file, name),
    })),
  );
  const inFile = Object.keys(file.services).map(fullName);
  const rankings = new Map<string, Ranking>();
  for (const [volume, all] of Map.groupBy(writers, path => path.volume)) {
    const home = paths.find(path => path.volume === volume);
    if (home === undefined) continue;
    const outer = paths
      .filter(path => path !== home && isWithin(path.path, home.path))
      .flatMap(path => memory.volumes.get(path.volume ?? "") ?? []);
    const checkout = deps.inspect(project.directory, [""]);
    const checkoutUser = String("uid" in checkout ? checkout.uid : 0);
    const ranking = new Ranking(
      all,
      { own: memory.volumes.get(volume), outer },
      inFile,
      checkoutUser,
    );
    for (const line of new Set(conflictLines(ranking.order, paths))) deps.differ(line);
    rankings.set(volume, ranking);
  }
  const ranked = (name: string, mount: ServiceVolume): ServiceVolume => {
    const outranks = rankings.get(writtenBy(mount))?.outrankedBy(name) ?? [];
    const labels = { ...mount.volume?.labels, ...outranksLabel(outranks) };
    return outranks.length === 0 ? mount : { ...mount, volume: { ...mount.volume, labels } };
  };
  return withServices(file, (service, name) => ({
    ...service,
    volumes: (service.volumes ?? []).map(mount => ranked(name, mount)),
  }));
}
