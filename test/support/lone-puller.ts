import { silentLogger } from "../../src/base/logger.ts";
import { ImagePuller, type ImagePullerDeps } from "../../src/images/puller.ts";
import { ImageReservations } from "../../src/images/reservations.ts";
import { realClock } from "../../src/system/real.ts";

export const NO_MANAGERS: ImagePullerDeps["taker"] = {
  take: () => Promise.reject(new Error("there are no managers")),
  copyOf: async () => null,
  takeCopy: async () => false,
};

/** The puller of a node without managers, whose disk has room for everything. */
export function lonePuller(
  engine: ImagePullerDeps["engine"],
  deps: Partial<ImagePullerDeps> = {},
): ImagePuller {
  return new ImagePuller({
    engine,
    clock: realClock,
    logger: silentLogger,
    taker: NO_MANAGERS,
    pulled: { record: async () => undefined },
    room: { transfer: (_transfer, work, signal) => work(signal) },
    reservations: new ImageReservations(realClock),
    ...deps,
  });
}
