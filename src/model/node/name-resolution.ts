/** The DNS settings of a container on an overlay network. */
export interface NameResolution {
  /** The network's name server. */
  readonly gateway: string;
  /** Options of the host's own resolver. */
  readonly hostOptions: readonly string[];
}

/** A network of the cluster that also exists on the local Engine. */
export interface AttachedNetwork extends NameResolution {
  readonly id: string;
}

/**
 * Stands in for an empty list, which the Engine would replace with the host's options. It is every
 * resolver's default.
 */
const DEFAULT_OPTIONS = ["attempts:2"];

/**
 * The DNS options to give the Engine for a container on an overlay network. `asked` are the container's
 * own options; without any, the host's apply. `ndots` is removed, because with it the Engine would not
 * forward names without a dot, such as those of services.
 */
export function withoutNdots(
  asked: readonly string[],
  hostOptions: readonly string[],
): readonly string[] {
  const options = asked.length > 0 ? asked : hostOptions;
  const others = options.filter(option => !option.startsWith("ndots"));
  // With nothing to remove, `asked` is enough: if it is empty, the Engine takes the host's options itself.
  if (others.length === options.length) return asked;
  return others.length > 0 ? others : DEFAULT_OPTIONS;
}

export interface SearchSettings {
  readonly search: readonly string[];
  readonly options: readonly string[];
}

/**
 * The search domains and options for a resolver file: the service's if it has any, else the host's. The
 * search domain "." means none.
 */
export function resolverSettings(
  {
    Search: search = [],
    Options: options = [],
  }: { Search?: readonly string[]; Options?: readonly string[] },
  host: SearchSettings,
): SearchSettings {
  const domains = search.length > 0 ? search : host.search;
  return {
    search: domains.filter(domain => domain !== "."),
    options: (options.length > 0 ? options : host.options).filter(
      option => !option.startsWith("ndots"),
    ),
  };
}
