export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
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
  const find = async (path: string, key: string): Promise<readonly string[]> => {
    const rows = (await read(path)).split("\n").map(line => line.trim().split(":"));
    return rows.find(([name, , id]) => (NUMBER.test(key) ? id : name) === key) ?? [];
  };
  const isKnown = user === "" || (NUMBER.test(user) && group !== "");
  const [, , uid = user, ownGid] = isKnown ? [] : await find("/etc/passwd", user);
  const isNamed = group !== "" && !NUMBER.test(group);
  const gid = isNamed ? (await find("/etc/group", group))[2] : group || ownGid;
  return { uid: idOf(uid), gid: idOf(gid) };
}

function idOf(text = ""): number {
  return NUMBER.test(text) ? Number(text) : 0;
}
