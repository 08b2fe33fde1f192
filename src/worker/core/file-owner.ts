/**
 * Decides which user owns the project files in a volume, when services that write to them run as different
 * users. The feature project-files uses this.
 */

export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

export const ROOT_OWNER: FileOwner = { uid: 0, gid: 0 };

/** For each uid that swarmd has made the owner of files in a volume, the services that write as that uid. */
export type Owners = ReadonlyMap<number, readonly string[]>;

/** A task that needs to write to a path of its project. */
export interface Writer extends FileOwner {
  /** Null for a one-off task, which never takes files over from a service. */
  readonly service: string | null;
  /** The services from which this writer may take the files. Its own stands for its former user. */
  readonly outranks: readonly string[];
  /** The task can write regardless of who owns the files, as root usually can. */
  readonly isPrivileged: boolean;
}

/** Whether the writer may become the owner of files that now belong to `uid`. */
export function mayTakeOwnership(
  { service, outranks }: Writer,
  uid: number,
  owners: Owners,
): boolean {
  const services = owners.get(uid);
  if (services !== undefined)
    return services.every(other => other === service || outranks.includes(other));
  if (uid === ROOT_OWNER.uid) return true;
  // Another unrecorded owner comes from a start script, unless it is the service's former user.
  const outranksItself = outranks.some(other => other === service);
  return owners.size === 0 && outranksItself;
}

const NUMBER = /^\d{1,10}$/;

/**
 * The ids with which the Engine runs `USER[:GROUP]`. An unknown name counts as root: the Engine refuses
 * to start that container.
 *
 * @param read - returns the text of a file in the image; empty if there is none.
 */
export async function ownerOf(
  spec: string,
  read: (path: string) => Promise<string>,
): Promise<FileOwner> {
  const [user = "", group = ""] = spec.split(":");
  /** The fields of the row `name:password:id:…` with this name or id. In /etc/passwd, the gid follows. */
  const find = async (path: string, key: string): Promise<readonly string[]> => {
    const rows = (await read(path)).split("\n").map(line => line.trim().split(":"));
    return rows.find(([name, , id]) => (NUMBER.test(key) ? id : name) === key) ?? [];
  };
  // Root, and a numeric user with an explicit group, need nothing from /etc/passwd.
  const skipsPasswd = user === "" || (NUMBER.test(user) && group !== "");
  const [, , uid = user, ownGid] = skipsPasswd ? [] : await find("/etc/passwd", user);
  const isGroupName = group !== "" && !NUMBER.test(group);
  const gid = isGroupName ? (await find("/etc/group", group))[2] : group || ownGid;
  return { uid: idOf(uid), gid: idOf(gid) };
}

function idOf(text = ""): number {
  return NUMBER.test(text) ? Number(text) : 0;
}
