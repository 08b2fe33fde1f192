import { Metadata } from "@grpc/grpc-js";
import type { Clock } from "../../base/clock.ts";
import type { SwarmError } from "../../base/errors.ts";
import type { AskedAddress } from "../../model/state/rows.ts";
import type { DispatcherClient } from "../../rpc/gen/swarmd/v1/dispatcher.ts";

/** The Engine is blocked while a lease request is pending. */
const LEASE_TIMEOUT_MS = 10_000;

/** An address (CIDR), and the id of the row that reserves it. */
export interface LeasedAddress {
  readonly taskId: string;
  readonly networkId: string;
  readonly address: string;
}

export interface LeaseCallsDeps {
  readonly client: DispatcherClient;
  readonly clock: Clock;
  readonly toError: (error: unknown) => SwarmError;
}

/** Leases addresses for standalone containers from the leader. */
export class LeaseCalls {
  readonly #deps: LeaseCallsDeps;

  constructor(deps: LeaseCallsDeps) {
    this.#deps = deps;
  }

  /** Leases an address. `networkRef` is the network's id or name. */
  lease(networkRef: string, asked: AskedAddress): Promise<LeasedAddress> {
    const { client, toError } = this.#deps;
    const request = {
      networkId: networkRef,
      ipv6: asked.family === "ipv6",
      address: asked.address ?? "",
    };
    return new Promise((resolve, reject) => {
      client.leaseAddress(request, new Metadata(), this.#options(), (error, lease) => {
        if (error !== null) reject(toError(error));
        else resolve(lease);
      });
    });
  }

  release(taskId: string): Promise<void> {
    const { client, toError } = this.#deps;
    return new Promise((resolve, reject) => {
      const lease = { taskId, address: "", networkId: "" };
      client.releaseAddress(lease, new Metadata(), this.#options(), error => {
        if (error !== null) reject(toError(error));
        else resolve();
      });
    });
  }

  #options(): { readonly deadline: number } {
    return { deadline: this.#deps.clock.nowMs() + LEASE_TIMEOUT_MS };
  }
}
