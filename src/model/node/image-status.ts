import * as json from "../api/decoders.ts";

/** A node's answer to `get-image`. */
export interface ImageStatus extends json.Decoded<typeof decodeImageStatus> {}
export const decodeImageStatus = json.object({
  /** Why the node lacks the image, for users. Empty if it has the image. */
  lack: json.text(),
  /** Set while the node pulls the image. */
  isPulling: json.flag,
});

export const STILL_PULLING: ImageStatus = { lack: "it is still being pulled", isPulling: true };
