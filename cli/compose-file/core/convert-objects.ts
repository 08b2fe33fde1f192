import { scoped } from "../../../src/model/state/stack-names.ts";
import { type ApiObject, mapping, omitEmpty, told } from "./api-object.ts";
import { mainServiceOf } from "./companions.ts";
import { byText, type Dict, dictOf } from "./dict.ts";
import { type ComposeFile, type ComposeFileObject, fileObjectOf, networkOf } from "./model.ts";
import { DEFAULT_NETWORK, stackLabels } from "./names.ts";

const DEFAULT_DRIVER = "overlay";

export interface PlannedNetworks {
  /** Objects to create, by their name in the cluster. */
  readonly own: ReadonlyMap<string, ApiObject>;
  /** Names of objects that must exist already. */
  readonly external: readonly string[];
}

function usedNetworks(file: ComposeFile): string[] {
  const used = Object.values(file.services).flatMap(service => {
    if (mainServiceOf(service) !== null) return [];
    const names = Object.keys(dictOf(service["networks"]));
    return names.length === 0 ? [DEFAULT_NETWORK] : names;
  });
  return [...new Set(used)].sort(byText);
}

function networkRequest(name: string, stack: string, dict: Dict): ApiObject {
  const said = networkOf(dict);
  const { driver = "", ipam } = said;
  const pools = (ipam?.config ?? []).map(pool =>
    omitEmpty({
      Subnet: pool.subnet,
      IPRange: pool.ip_range,
      Gateway: pool.gateway,
      AuxiliaryAddresses: mapping(pool.aux_addresses),
    }),
  );
  const hasIpam = (ipam?.driver ?? "") !== "" || pools.length > 0;
  return {
    Name: name,
    CheckDuplicate: true,
    Driver: driver === "" ? DEFAULT_DRIVER : driver,
    Scope: "",
    ...told("EnableIPv4", said.enable_ipv4),
    ...omitEmpty({ EnableIPv6: said.enable_ipv6 }),
    IPAM: hasIpam
      ? { Driver: ipam?.driver ?? "", Options: null, Config: pools.length > 0 ? pools : null }
      : null,
    Internal: said.internal ?? false,
    Attachable: said.attachable ?? false,
    Ingress: false,
    ConfigOnly: false,
    ConfigFrom: null,
    Options: said.driver_opts ?? null,
    Labels: stackLabels(stack, said.labels),
  };
}

/** The networks that services use. Other networks in the file are not created. */
export function planNetworks(stack: string, file: ComposeFile): PlannedNetworks {
  const own = new Map<string, ApiObject>();
  const external: string[] = [];
  for (const key of usedNetworks(file)) {
    const dict = dictOf(file.networks[key]);
    const said = networkOf(dict);
    const { name = "" } = said;
    if (said.external === true) external.push(name);
    else {
      const full = name === "" ? scoped(stack, key) : name;
      own.set(full, networkRequest(full, stack, dict));
    }
  }
  return { own, external };
}

/** Where the content of a secret or config is. */
export type ObjectContent =
  | { readonly is: "file"; readonly path: string }
  | { readonly is: "variable"; readonly name: string }
  | { readonly is: "text"; readonly text: string }
  /** A driver provides it. */
  | { readonly is: "elsewhere" };

function contentOf(said: ComposeFileObject, byDriver: boolean): ObjectContent {
  if (byDriver) return { is: "elsewhere" };
  if (said.environment !== undefined) return { is: "variable", name: said.environment };
  if (said.content !== undefined) return { is: "text", text: said.content };
  return { is: "file", path: said.file ?? "" };
}

/** A secret or config to create or update. The caller reads its content. */
export interface PlannedObject {
  readonly name: string;
  readonly content: ObjectContent;
  /** The spec without the content. */
  readonly spec: ApiObject;
}

/** Never throws. Faults of an object appear when its file is read. */
export function planObjects(
  stack: string,
  kind: "secret" | "config",
  objects: Readonly<Record<string, Dict>>,
): PlannedObject[] {
  const planned: PlannedObject[] = [];
  for (const [key, dict] of Object.entries(objects).sort(([a], [b]) => byText(a, b))) {
    const said = fileObjectOf(dict);
    if (said.external === true) continue;
    const { name: own = "", driver = "", template_driver: template = "" } = said;
    const byDriver = kind === "secret" && driver !== "";
    const name = own === "" ? scoped(stack, key) : own;
    const driverSpec = omitEmpty({ Name: driver, Options: mapping(said.driver_opts) });
    planned.push({
      name,
      content: contentOf(said, byDriver),
      spec: {
        Name: name,
        Labels: stackLabels(stack, said.labels),
        ...(byDriver ? { Driver: driverSpec } : {}),
        ...(template === "" ? {} : { Templating: { Name: template } }),
      },
    });
  }
  return planned;
}
