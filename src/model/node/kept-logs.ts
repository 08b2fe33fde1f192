import * as json from "../api/decoders.ts";

/** Logs that nodes keep after their tasks were removed (docs/operate/disks.md). */

/** Limit of logs on one node. */
export const KEPT_LOGS_MAX = 2_000;
/** A page of a log fits into one answer of a node, in base64. */
export const KEPT_PAGE_BYTES = 256 * 1024;
const NAME_BYTES_MAX = 128;

export interface KeptLog extends json.Decoded<typeof decodeKeptLog> {}
export const decodeKeptLog = json.object({
  taskId: json.required(json.where(json.text(NAME_BYTES_MAX), id => /^\w+$/.test(id))),
  service: json.text(NAME_BYTES_MAX),
  /** 0 for a global service. */
  slot: json.count(),
  /** The times of its first and last line. */
  fromMs: json.time,
  untilMs: json.time,
  bytes: json.count(),
});

/** One line of a kept log, stored as JSON. `text` includes its newline. */
export type KeptLine = readonly [timestampNs: string, stream: "stdout" | "stderr", text: string];
