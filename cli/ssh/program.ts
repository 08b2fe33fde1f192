import { type ChildProcessByStdio, spawn } from "node:child_process";
import type { Readable, Writable } from "node:stream";

/** Runs ssh until it ends, or until the standard input does. */
const TIED = `exec 3<&0
ssh "$@" 3<&- & ssh=$!
exec 2>/dev/null
{ cat <&3; kill "$ssh"; } >/dev/null & watcher=$!
exec 3<&-
wait "$ssh"; code=$?
kill "$watcher"
exit "$code"`;

/** An ssh program for a connection that stays open. It ends with this process, also if that is killed. */
export class TiedSsh {
  readonly process: ChildProcessByStdio<Writable, null, Readable>;

  constructor(args: readonly string[]) {
    this.process = spawn("sh", ["-c", TIED, "sh", ...args], { stdio: ["pipe", "ignore", "pipe"] });
    this.process.on("exit", () => this.end());
  }

  end(): void {
    this.process.stdin.destroy();
  }
}
