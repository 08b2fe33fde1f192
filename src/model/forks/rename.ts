import type { StackRequest } from "../answers/stack-request.ts";
import type { Labels, Mount, ServiceSpec } from "../api/service-spec.ts";
import { withContainer, withTargets } from "../service/edit-spec.ts";
import { WITH_LABEL } from "../service/options/companion.ts";
import { PRE_START_LABEL } from "../service/options/pre-start.ts";
import { outranksLabel, splitRank } from "../service/options/project-files.ts";
import { readService } from "../service/read-service.ts";
import { withNamesInLabels } from "../service/short-names.ts";
import type { Fork } from "../state/fork-rows.ts";
import { predefinedName } from "../state/predefined-networks.ts";
import { STACK_LABEL, scoped, unscoped } from "../state/stack-names.ts";
import { forkedName } from "./fork.ts";

/** Gives the objects of a request the names of a fork. Names that are the fork's already stay. */

type Names = Pick<Fork, "id" | "of">;

/** A volume's name that begins so is the fork's own as soon as its service is. */
const NAMED_AFTER_SERVICE = /^\{\{\s*\.Service\.Name\s*\}\}/;

/** `request` must name its networks, because their ids do not tell whose they are. Images stay the same. */
export function forkRequest(request: StackRequest, fork: Names): StackRequest {
  const own = (name: string): string => forkedName(fork, name);
  const object = <S extends { readonly Name?: string; readonly Labels?: Labels }>(spec: S): S => ({
    ...spec,
    Name: own(spec.Name ?? ""),
    Labels: inStack(spec.Labels, fork),
  });
  const byService = (
    values: Readonly<Record<string, string>>,
    change = (value: string): string => value,
  ): Record<string, string> =>
    Object.fromEntries(Object.entries(values).map(([name, value]) => [own(name), change(value)]));
  const { Networks, Secrets, Configs, Services, Remounts } = request;
  const { RegistryAuth, Exposed, RestartsWith, ContainerNames } = request;
  const lists = NAME_LISTS.flatMap(field => {
    const names = request[field];
    return names === undefined ? [] : [[field, names.map(own)] as const];
  });
  return {
    ...request,
    ...Object.fromEntries(lists),
    ...(Networks && { Networks: Networks.map(object) }),
    ...(Secrets && { Secrets: Secrets.map(object) }),
    ...(Configs && { Configs: Configs.map(object) }),
    ...(Services && { Services: Services.map(spec => forkService(object(spec), fork)) }),
    ...(RegistryAuth && { RegistryAuth: byService(RegistryAuth) }),
    ...(Exposed && { Exposed: byService(Exposed) }),
    ...(ContainerNames && { ContainerNames: byService(ContainerNames) }),
    ...(RestartsWith && {
      RestartsWith: byService(RestartsWith, names => names.replace(/[^,]+/g, own)),
    }),
    ...(Remounts && {
      Remounts: Remounts.map(({ Service = "", Stale = {}, Mounts = [] }) => ({
        Service: own(Service),
        Stale: forkMount(Stale, fork),
        Mounts: Mounts.map(mount => forkMount(mount, fork)),
      })),
    }),
  };
}

/** The fields of a request that list services, secrets, configs or volumes. */
const NAME_LISTS = [
  "InlineSecrets",
  "InlineConfigs",
  "AwaitedHealthy",
  "MaySwitch",
  "Recreate",
  "Remove",
  "Known",
  "OnOneHost",
  "ExternalVolumes",
] as const;

function inStack(labels: Labels | undefined, { id }: Names): Labels {
  return { ...labels, [STACK_LABEL]: id };
}

/** For a name that may lack its project's prefix, and then means the same in the fork. */
function referenceIn({ id, of }: Names, name: string): string {
  const short = unscoped(of, name);
  // The names of a rehearsal begin with that of production too.
  return short === name || unscoped(id, name) !== name ? name : scoped(id, short);
}

/** Renames all that a service refers to. */
function forkService(sent: ServiceSpec, fork: Names): ServiceSpec {
  const spec = withNamesInLabels(sent, name => referenceIn(fork, name));
  const Labels = { ...spec.Labels };
  for (const key of [WITH_LABEL, PRE_START_LABEL]) {
    if (Labels[key] !== undefined) Labels[key] = referenceIn(fork, Labels[key]);
  }
  const { container } = readService(spec);
  const { Mounts, Secrets, Configs } = container;
  // Without its id, a reference gets the newest version of the fork's own object.
  const renamed = withContainer(spec, {
    Labels: inStack(container.Labels, fork),
    ...(Mounts && { Mounts: Mounts.map(mount => forkMount(mount, fork)) }),
    ...(Secrets && {
      Secrets: Secrets.map(ref => {
        const SecretName = forkedName(fork, ref.SecretName ?? "");
        return SecretName === ref.SecretName ? ref : { ...ref, SecretName, SecretID: "" };
      }),
    }),
    ...(Configs && {
      Configs: Configs.map(ref => {
        const ConfigName = forkedName(fork, ref.ConfigName ?? "");
        return ConfigName === ref.ConfigName ? ref : { ...ref, ConfigName, ConfigID: "" };
      }),
    }),
  });
  return withTargets(
    { ...renamed, Labels },
    name => predefinedName(name) ?? forkedName(fork, name),
  );
}

/** The fork's name for the source of a volume mount, which may be a template. */
function forkedSource(fork: Names, source: string): string {
  return source === "" || NAMED_AFTER_SERVICE.test(source) ? source : forkedName(fork, source);
}

function forkMount(mount: Mount, fork: Names): Mount {
  const { Type = "volume", Source = "", VolumeOptions } = mount;
  if (Type !== "volume" || Source === "") return mount;
  const { labels, outranks } = splitRank(VolumeOptions?.Labels);
  const ranks = outranksLabel(outranks.map(name => referenceIn(fork, name)));
  return {
    ...mount,
    Source: forkedSource(fork, Source),
    VolumeOptions: { ...VolumeOptions, Labels: inStack({ ...labels, ...ranks }, fork) },
  };
}
