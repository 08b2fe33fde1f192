import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { open } from "node:fs/promises";
import { promisify } from "node:util";
import { LOG_LINE, only } from "./shapes.ts";

const MAX_BYTES = 1024 * 1024;
const MAX_LINES = 5_000;

/**
 * Returns the last lines of the daemon's log: from `file`, or from systemd's journal if the file
 * does not exist.
 */
export async function lastLogLines(file: string): Promise<string> {
  const text = existsSync(file) ? await endOf(file) : await journal();
  return text.split("\n").slice(-MAX_LINES).flatMap(allowed).join("\n");
}

async function endOf(file: string): Promise<string> {
  await using handle = await open(file);
  const { size } = await handle.stat();
  const start = Math.max(0, size - MAX_BYTES);
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(size - start), 0, null, start);
  return buffer.toString("utf8", 0, bytesRead);
}

async function journal(): Promise<string> {
  const args = ["--unit", "swarmd", "--output", "cat", "--no-pager", "--lines", String(MAX_LINES)];
  const options = { maxBuffer: Number.POSITIVE_INFINITY };
  return (await promisify(execFile)("journalctl", args, options)).stdout;
}

/** Leaves out lines of other programs, and incomplete ones. */
function allowed(line: string): string[] {
  try {
    return [JSON.stringify(only(JSON.parse(line), LOG_LINE))];
  } catch {
    return [];
  }
}
