import { isDnsName } from "../../../src/model/api/validate-names.ts";
import { USERS_LABEL } from "../../../src/model/service/options/host-guard.ts";
import { scoped } from "../../../src/model/state/stack-names.ts";
import { CONFIG_BYTES_END, SECRET_BYTES_END } from "../../../src/model/validation/objects.ts";
import type { ApiObject } from "../../compose-file/core/api-object.ts";
import { type PlannedObject, planObjects } from "../../compose-file/core/convert-objects.ts";
import type { Dict } from "../../compose-file/core/dict.ts";
import { composeError } from "../../compose-file/core/errors.ts";
import {
  type ComposeFile,
  type ComposeService,
  type FileReference,
  fileObjectOf,
  type ServiceVolume,
} from "../../compose-file/core/model.ts";
import { innerName } from "./names.ts";
import type { Differ } from "./notes.ts";
import type { Project } from "./project.ts";
import { servicesOf, withServices } from "./services.ts";
import type { PathFacts } from "./sources.ts";

/** Secrets and configs. `docker compose` mounts their files, so it has no limits for them. */

const KINDS = {
  secrets: { kind: "secret", directory: "/run/secrets", bytesEnd: SECRET_BYTES_END },
  configs: { kind: "config", directory: "", bytesEnd: CONFIG_BYTES_END },
} as const;

type Section = keyof typeof KINDS;

export interface PlacedObjects {
  readonly file: ComposeFile;
  /** The files that became read-only mounts. */
  readonly paths: readonly string[];
}

function pathOf(
  file: ComposeFile,
  section: Section,
  { source = "" }: FileReference,
): string | undefined {
  return fileObjectOf(file[section][source] ?? {}).file;
}

function targetOf(section: Section, { source = "", target = source }: FileReference): string {
  return target.startsWith("/") ? target : `${KINDS[section].directory}/${target}`;
}

function usedObjects(file: ComposeFile, section: Section): Readonly<Record<string, Dict>> {
  const references = servicesOf(file).flatMap(([, service]) => service[section] ?? []);
  // The reverse proxy reads the users of a site, so no service needs to mount them.
  const ofSites = servicesOf(file).map(
    ([, { labels, deploy }]) => deploy?.labels?.[USERS_LABEL] ?? labels?.[USERS_LABEL],
  );
  const used = new Set([
    ...references.map(({ source }) => source),
    ...(section === "secrets" ? ofSites : []),
  ]);
  return Object.fromEntries(Object.entries(file[section]).filter(([key]) => used.has(key)));
}

function place(
  { file, paths }: PlacedObjects,
  section: Section,
  project: string,
  inspect: (path: string) => PathFacts,
): PlacedObjects {
  const { bytesEnd } = KINDS[section];
  const mounted = new Map<string, string>();
  const objects: Record<string, Dict> = {};
  for (const [key, object] of Object.entries(usedObjects(file, section))) {
    const { file: path } = fileObjectOf(object);
    const facts = path === undefined ? null : inspect(path);
    const fits =
      facts?.is === "file" ? facts.bytes > 0 && facts.bytes < bytesEnd : facts?.is === "missing";
    const isValid = isDnsName(scoped(project, key).replaceAll(/\.(?!$)/g, "-"));
    if (path !== undefined && !fits) mounted.set(key, path);
    else
      objects[key] = isValid
        ? object
        : { name: scoped(project, innerName(project, key)), ...object };
  }
  const mount = (reference: FileReference): readonly ServiceVolume[] => {
    const path = mounted.get(reference.source ?? "");
    return path === undefined
      ? []
      : [{ type: "bind", source: path, target: targetOf(section, reference), read_only: true }];
  };
  const changed = withServices(file, service => {
    const references = service[section] ?? [];
    return {
      ...service,
      [section]: references.filter(({ source = "" }) => !mounted.has(source)),
      volumes: [...(service.volumes ?? []), ...references.flatMap(mount)],
    };
  });
  return { file: { ...changed, [section]: objects }, paths: [...paths, ...mounted.values()] };
}

/** Leaves out unused objects. A file that is empty, too large or a directory becomes a mount. */
export function placeObjects(
  project: Project,
  inspect: (path: string) => PathFacts,
): PlacedObjects {
  const { file, name } = project;
  return place(place({ file, paths: [] }, "secrets", name, inspect), "configs", name, inspect);
}

/** A secret that becomes a mount lacks the protection that users expect, so the plan names it. */
export function secretsOnDisk(
  file: ComposeFile,
  inspect: (path: string) => PathFacts,
): readonly string[] {
  return Object.entries(usedObjects(file, "secrets")).flatMap(([key, object]) => {
    const { file: path } = fileObjectOf(object);
    if (path === undefined) return [];
    const facts = inspect(path);
    const isTooLarge = facts.is === "file" && facts.bytes >= SECRET_BYTES_END;
    if (!isTooLarge && facts.is !== "directory") return [];
    const why = isTooLarge ? "too large for a secret" : "a directory";
    return (
      `secret ${key}: it is ${why}, so it is sent like a mounted path, ` +
      "and lies unencrypted on the hosts' disks"
    );
  });
}

export interface ContentReader {
  /** Throws if the file cannot be read. */
  bytes(path: string): Uint8Array;
  isExecutable?(path: string): boolean;
}

/** `#!`, or the start of an ELF file, in hexadecimal. */
const PROGRAM_START = /^(?:2321|7f454c46)/;
const PROGRAM_MODE = 0o555;

/**
 * Programs stay executable. The bit alone does not count: on a drive of Windows all files have it, so a
 * deployment from there would restart each service that has a password.
 */
export function withProgramModes(file: ComposeFile, read: ContentReader): ComposeFile {
  const isProgram = (path: string | undefined): boolean =>
    path !== undefined &&
    read.isExecutable?.(path) === true &&
    PROGRAM_START.test(Buffer.from(read.bytes(path).subarray(0, 4)).toString("hex"));
  return withServices(file, service => {
    const referencesOf = (section: Section): readonly FileReference[] =>
      (service[section] ?? []).map(reference =>
        isProgram(pathOf(file, section, reference))
          ? { ...reference, mode: reference.mode ?? PROGRAM_MODE }
          : reference,
      );
    return { ...service, secrets: referencesOf("secrets"), configs: referencesOf("configs") };
  });
}

/** For `volumes_from`: docker compose mounts the objects that are files, so they come with the volumes. */
export function withObjectsOf(
  file: ComposeFile,
  service: ComposeService,
  lender: ComposeService,
): ComposeService {
  const referencesOf = (section: Section): readonly FileReference[] => {
    const own = service[section] ?? [];
    const taken = [
      ...own.map(reference => targetOf(section, reference)),
      ...(service.volumes ?? []).map(({ target }) => target),
    ];
    const lent = (lender[section] ?? []).filter(
      reference =>
        pathOf(file, section, reference) !== undefined &&
        !taken.includes(targetOf(section, reference)),
    );
    return [...own, ...lent];
  };
  return { ...service, secrets: referencesOf("secrets"), configs: referencesOf("configs") };
}

function contentOf(
  { name, content }: PlannedObject,
  project: Project,
  read: ContentReader,
): Buffer {
  if (content.is === "file") return Buffer.from(read.bytes(content.path));
  if (content.is === "text") return Buffer.from(content.text);
  if (content.is === "elsewhere")
    throw composeError(`${name}: drivers of secrets are not supported`);
  const value = project.variable(content.name);
  if (value !== undefined) return Buffer.from(value);
  throw composeError(
    `the variable ${content.name} is not set, and ${name} takes its content from it`,
  );
}

/** The specs with their content. */
export function objectSpecs(
  file: ComposeFile,
  section: Section,
  deps: { readonly project: Project; readonly read: ContentReader; readonly differ: Differ },
): readonly ApiObject[] {
  const { project, read, differ } = deps;
  const { kind } = KINDS[section];
  return planObjects(project.name, kind, usedObjects(file, section)).map(object => {
    const content = contentOf(object, project, read);
    if (content.length === 0)
      differ(`${kind} ${object.name}: it cannot be empty, so it is one empty line`);
    const data = content.length === 0 ? Buffer.from("\n") : content;
    return { ...object.spec, Data: data.toString("base64") };
  });
}

/** The full names of the objects that come from `content` or a variable. */
export function inlineObjects(
  project: string,
  file: ComposeFile,
  section: Section,
): readonly string[] {
  return planObjects(project, KINDS[section].kind, usedObjects(file, section))
    .filter(({ content }) => content.is !== "file")
    .map(({ name }) => name);
}
