import type { Receiver } from "../state/receiver-rows.ts";

/** A receiver of notifications as users see it: of its URLs only the hosts. */
export interface ReceiverView
  extends Pick<Receiver, "format" | "project" | "sentAtMs" | "failure" | "heartbeatFailure"> {
  readonly name: string;
  /** Empty if it has no such URL. */
  readonly host: string;
  readonly heartbeatHost: string;
  /** The number of problems that it was told of and that have not ended. */
  readonly open: number;
}
