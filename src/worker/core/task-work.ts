import { SwarmError } from "../../base/errors.ts";
import type { FileTarget } from "../../model/api/service-spec.ts";
import type { AssignedTask } from "../../model/node/assignment.ts";
import { type PayloadFile, Payloads } from "../../model/node/payload.ts";
import { readService, type ServiceSettings } from "../../model/service/read-service.ts";
import { type NodeFacts, templateContext } from "../../model/service/task-context.ts";
import type { Config, Secret } from "../../model/state/rows.ts";

/** A secret or config as a file in the container. */
export interface TaskFile {
  readonly kind: "secret" | "config";
  readonly id: string;
  /** Absolute path in the container. */
  readonly target: string;
  readonly uid: number;
  readonly gid: number;
  readonly mode: number;
  readonly data: Uint8Array;
  /** The container may change it. */
  readonly isWritable?: boolean;
  /** A new container gets a copy in its own file system instead of a mount. */
  readonly isCopied?: boolean;
}

/** Everything that is needed to create the container of a task. */
export interface TaskWork {
  /** Managers can store a copy of an image. If this node has only that copy, this is its name. */
  readonly imageCopy?: string;
  readonly assigned: AssignedTask;
  readonly node: NodeFacts;
  readonly files: readonly TaskFile[];
  /**
   * Base64url JSON for `X-Registry-Auth`. Empty for none, null if a manager has not sent it yet.
   */
  readonly registryAuth: string | null;
  /** The container whose network namespace the task shares. Absent while that container is not running. */
  readonly mainContainerId?: string;
}

const DEFAULT_MODE = 0o444;
const SECRET_DIR = "/run/secrets/";
const MODE_BITS = 0o7777;
/** What the Engine mounts in every container. */
const ENGINE_MOUNTS = ["/dev", "/etc/hostname", "/etc/hosts", "/etc/resolv.conf"];

/** Secrets and configs on this node, by id. */
export interface Dependencies {
  readonly secrets: ReadonlyMap<string, Secret>;
  readonly configs: ReadonlyMap<string, Config>;
}

/**
 * The files of a task. Throws not_found if one is not on this node, and invalid_argument for an
 * invalid target or template. References without a target, such as runtime configs, are not files.
 */
export function taskFiles(
  work: Pick<TaskWork, "assigned" | "node">,
  dependencies: Dependencies,
): readonly TaskFile[] {
  const found = referencedFiles(work.assigned, dependencies);
  const payloads = new Payloads(found, {
    placeholders: templateContext(work),
    env: readService(work.assigned.spec).env,
  });
  return found.map(referenced => {
    const file = taskFile(
      referenced.kind,
      referenced.id,
      referenced.file,
      payloads.dataOf(referenced),
    );
    return referenced.isInline ? asInline(file, readService(work.assigned.spec)) : file;
  });
}

/**
 * Adapts a file whose content is "inline", written in the compose file itself. docker compose copies such
 * content into the container, where it is writable. Here only a config is copied. A secret stays a mount,
 * because it must not reach a disk. So does a config inside another mount, where a copy could overwrite
 * data.
 */
function asInline(
  file: TaskFile,
  { ownsInlineFiles, container, mounts }: ServiceSettings,
): TaskFile {
  if (!ownsInlineFiles || container.ReadOnly) return file;
  const others = [...ENGINE_MOUNTS, ...mounts.map(({ Target = "" }) => Target)];
  const isInMount = others.some(target =>
    `${file.target}/`.startsWith(target.replace(/\/?$/, "/")),
  );
  return { ...file, isWritable: true, isCopied: file.kind === "config" && !isInMount };
}

interface ReferencedFile extends PayloadFile {
  readonly id: string;
  readonly file: FileTarget;
  /** The content comes from the compose file itself. */
  readonly isInline: boolean;
}

function referencedFile(
  kind: PayloadFile["kind"],
  file: FileTarget,
  { id, spec, isInline }: Secret | Config,
): ReferencedFile {
  const name = file.Name ?? "";
  // A template never counts as inline, because its result may include a secret, which must not be copied.
  return { kind, id, file, name, spec, isInline: isInline === true && !spec.Templating };
}

function referencedFiles(
  assigned: AssignedTask,
  dependencies: Dependencies,
): readonly ReferencedFile[] {
  const { secrets, configs } = readService(assigned.spec);
  const files: ReferencedFile[] = [];
  for (const ref of secrets) {
    if (ref.File === undefined) continue;
    const row = dependencies.secrets.get(ref.SecretID ?? "");
    if (row === undefined) throw missing("secret", ref.SecretName ?? ref.SecretID ?? "");
    files.push(referencedFile("secret", ref.File, row));
  }
  for (const ref of configs) {
    if (ref.File === undefined) continue;
    const row = dependencies.configs.get(ref.ConfigID ?? "");
    if (row === undefined) throw missing("config", ref.ConfigName ?? ref.ConfigID ?? "");
    files.push(referencedFile("config", ref.File, row));
  }
  return files;
}

function missing(kind: string, name: string): SwarmError {
  return new SwarmError("not_found", `${kind} reference ${name} not found`);
}

function taskFile(
  kind: "secret" | "config",
  id: string,
  file: FileTarget,
  data: Uint8Array,
): TaskFile {
  const name = file.Name ?? "";
  if (name === "" || name.split("/").includes("..")) {
    throw new SwarmError("invalid_argument", `${kind} target "${name}" is not a file name`);
  }
  const base = kind === "secret" ? SECRET_DIR : "/";
  return {
    kind,
    id,
    target: name.startsWith("/") ? name : base + name,
    uid: numericId(kind, file.UID),
    gid: numericId(kind, file.GID),
    mode: (file.Mode ?? DEFAULT_MODE) & MODE_BITS,
    data,
  };
}

function numericId(kind: string, text: string | undefined): number {
  const id = Number(text ?? "0");
  if (!Number.isSafeInteger(id) || id < 0) {
    throw new SwarmError("invalid_argument", `${kind} owner "${text}" is not a numeric id`);
  }
  return id;
}
