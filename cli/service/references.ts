import { posix } from "node:path";
import type { ConfigReference, SecretReference } from "../../src/model/api/service-spec.ts";
import { type ApiClient, filtersQuery } from "../client.ts";
import { CliError } from "../errors.ts";
import { containerOf, type Draft, taskOf } from "./fields.ts";
import { type FileReference, parseFileReference, parseNetwork } from "./parse.ts";

/** The values of a repeatable flag. */
export interface ListWords {
  /** The values to add: `--NAME` of `create`, `--NAME-add` of `update`. */
  readonly add: (name: string) => readonly string[];
  /** The values of `--NAME-rm`. */
  readonly remove: (name: string) => readonly string[];
}

/** A secret or config in a service. */
interface UsedFile {
  readonly id: string;
  readonly name: string;
  readonly file: FileReference["file"];
}

const SECRETS = {
  kind: "secret",
  read: ({ SecretID = "", SecretName = "", File = {} }: SecretReference): UsedFile => {
    return { id: SecretID, name: SecretName, file: File };
  },
  write: ({ id, name, file }: UsedFile) => ({ SecretID: id, SecretName: name, File: file }),
} as const;

const CONFIGS = {
  kind: "config",
  read: ({ ConfigID = "", ConfigName = "", File = {} }: ConfigReference): UsedFile => {
    return { id: ConfigID, name: ConfigName, file: File };
  },
  write: ({ id, name, file }: UsedFile) => ({ ConfigID: id, ConfigName: name, File: file }),
} as const;

export async function applyFiles(client: ApiClient, draft: Draft, words: ListWords): Promise<void> {
  const container = containerOf(draft);
  const secrets = await changed(client, words, SECRETS, container.Secrets);
  if (secrets !== null) container.Secrets = secrets;
  const configs = await changed(client, words, CONFIGS, container.Configs);
  if (configs !== null) container.Configs = configs;
}

/** The file's path in the container. `docker` writes "app" where this program writes "/app". */
function pathOf(kind: "secret" | "config", { file }: Pick<UsedFile, "file">): string {
  return posix.resolve(kind === "config" ? "/" : "/run/secrets", file.Name ?? "");
}

/** Returns the references after the change, or null if there is none. */
async function changed<T>(
  client: ApiClient,
  words: ListWords,
  api: {
    readonly kind: "secret" | "config";
    readonly read: (reference: T) => UsedFile;
    readonly write: (used: UsedFile) => T;
  },
  current: readonly T[] = [],
): Promise<T[] | null> {
  const { kind, read, write } = api;
  const wanted = words.add(kind).map(word => parseFileReference(kind, word));
  const added = await withIds(client, kind, wanted);
  if (added.length + words.remove(kind).length === 0) return null;
  const isReplaced = ({ name, file }: UsedFile): boolean =>
    added.some(item => item.name === name && pathOf(kind, item) === pathOf(kind, { file }));
  const removed = removedFiles(words.remove(kind), current.map(read));
  const kept = current.filter(item => !isReplaced(read(item)) && !removed.has(read(item).id));
  return [...kept, ...added.map(write)];
}

async function withIds(
  client: ApiClient,
  kind: string,
  wanted: readonly FileReference[],
): Promise<UsedFile[]> {
  if (wanted.length === 0) return [];
  const filters = filtersQuery(wanted.map(({ source }) => `name=${source}`));
  const found = await client.get<
    readonly { readonly ID: string; readonly Spec: { readonly Name: string } }[]
  >(`/${kind}s`, { filters });
  return wanted.map(({ source, file }) => {
    const match = found.find(({ Spec }) => Spec.Name === source);
    if (match === undefined) throw new CliError(`${kind} not found: ${source}`);
    return { id: match.ID, name: source, file };
  });
}

/** Returns the ids. As in other commands, each word is a name, an id or the beginning of an id. */
function removedFiles(words: readonly string[], used: readonly UsedFile[]): ReadonlySet<string> {
  const found = words.flatMap(word => {
    const byName = used.filter(({ name }) => name === word);
    return byName.length > 0 ? byName : used.filter(({ id }) => id.startsWith(word));
  });
  return new Set(found.map(({ id }) => id));
}

export async function applyNetworks(
  client: ApiClient,
  draft: Draft,
  words: ListWords,
): Promise<void> {
  const added = words.add("network").map(word => parseNetwork("network", word));
  const removed = words.remove("network");
  if (added.length + removed.length === 0) return;
  const idOf = async (name = ""): Promise<string> => {
    const path = `/networks/${encodeURIComponent(name)}`;
    return (await client.get<{ readonly Id: string }>(path, { scope: "swarm" })).Id;
  };
  const attached = await Promise.all(
    added.map(async network => ({ ...network, Target: await idOf(network.Target) })),
  );
  const gone = new Set([...(await Promise.all(removed.map(idOf))), ...attached.map(n => n.Target)]);
  const task = taskOf(draft);
  const kept = (task.Networks ?? []).filter(({ Target = "" }) => !gone.has(Target));
  task.Networks = [...kept, ...attached];
}
