import { boundedText, fieldsOf } from "../api/untrusted.ts";

/** A node's answer to `get-image`. */
export interface ImageStatus {
  /** Why the node lacks the image, for users. Empty if it has the image. */
  readonly lack: string;
  /** Set while the node pulls the image. */
  readonly isPulling?: true;
}

export const STILL_PULLING: ImageStatus = { lack: "it is still being pulled", isPulling: true };

export function readImageStatus(value: unknown): ImageStatus {
  const { lack, isPulling } = fieldsOf(value);
  return { lack: boundedText(lack), ...(isPulling === true && { isPulling }) };
}
