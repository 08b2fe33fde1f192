import { spawn } from "node:child_process";
import { once } from "node:events";

/** Asks a site again and again at each of the addresses, each time with a new connection. */
export class CurlVisitor {
  #output = "";
  readonly #end: () => Promise<unknown>;

  /** `inLab` returns the words that start a command in the lab. */
  constructor(
    inLab: (command: readonly string[]) => readonly string[],
    name: string,
    addrs: readonly string[],
  ) {
    const result = `"%{http_code}%{onerror} from $at after %{time_total} s: %{errormsg}"`;
    const curl = `curl -sk -m 30 -o /dev/null -w ${result} --resolve ${name}:443:$at https://${name}/; echo`;
    const loop = `while sleep 0.05; do for at in ${addrs.join(" ")}; do ${curl}; done; done`;
    const [program = "", ...args] = inLab(["sh", "-c", loop]);
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "ignore"], detached: true });
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      this.#output += text;
    });
    const ended = once(child, "close");
    this.#end = () => {
      if (child.pid !== undefined) process.kill(-child.pid, "SIGKILL");
      return ended;
    };
  }

  /** The status of each answer; 000 with the address and the reason if there was none. */
  get answers(): readonly string[] {
    return this.#output.split("\n").slice(0, -1);
  }

  async stop(): Promise<readonly string[]> {
    await this.#end();
    return this.answers;
  }
}
