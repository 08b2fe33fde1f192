import { readFile, readlink } from "node:fs/promises";
import { errnoOf } from "../../base/errors.ts";

/** What the kernel tells about the processes of containers, without the Engine. */

const NO_PROCESS = ["ENOENT", "ESRCH"];

/** Another process may have got the id meanwhile, so its control group must name the container. */
export async function hasEnded(pid: number, containerId: string): Promise<boolean> {
  try {
    return !(await readFile(`/proc/${pid}/cgroup`, "utf8")).includes(containerId);
  } catch (error) {
    // After any other error, the process may still run.
    return NO_PROCESS.includes(errnoOf(error) ?? "");
  }
}

/** Whether two processes of this host are in one network namespace. */
export async function sharesNetwork(pid: number, other: number): Promise<boolean> {
  try {
    const [own, others] = await Promise.all([pid, other].map(namespaceOf));
    return own === others;
  } catch {
    // One of them has ended. The Engine reports that, and the containers are compared again.
    return true;
  }
}

/** "net:[4026531840]" */
function namespaceOf(pid: number): Promise<string> {
  return readlink(`/proc/${pid}/ns/net`);
}
