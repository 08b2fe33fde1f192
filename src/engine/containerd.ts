import { join } from "node:path";
import {
  type CallOptions,
  type Client,
  type ClientUnaryCall,
  credentials,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import type { Clock } from "../base/clock.ts";
import { orNull, SwarmError } from "../base/errors.ts";
import { ContentClient, type Info } from "../rpc/gen/containerd/content.ts";
import { IntrospectionClient } from "../rpc/gen/containerd/introspection.ts";

const CALL_TIMEOUT_MS = 30_000;
const CONTENT_PLUGIN = "type==io.containerd.content.v1";

/** What containerd says about a blob: a layer, a configuration or a manifest. */
export type BlobInfo = Pick<Info, "size" | "labels">;

type UnaryMethod<Request, Answer> = (
  request: Request,
  metadata: Metadata,
  options: CallOptions,
  callback: (error: ServiceError | null, answer: Answer) => void,
) => ClientUnaryCall;

/**
 * The blobs of images on an Engine that keeps them in containerd's store. The Engine's own API exports
 * only whole images, and reads them slowly. Methods reject with `unavailable` if containerd does not
 * answer.
 */
export class ContainerdContent {
  readonly #clock: Clock;
  readonly #content: ContentClient;
  readonly #introspection: IntrospectionClient;
  readonly #metadata = new Metadata();

  constructor(
    { address, namespace }: { readonly address: string; readonly namespace: string },
    { clock }: { readonly clock: Clock },
  ) {
    this.#clock = clock;
    this.#content = new ContentClient(`unix:${address}`, credentials.createInsecure());
    const channelOverride = this.#content.getChannel();
    const shared = { channelOverride };
    this.#introspection = new IntrospectionClient("", credentials.createInsecure(), shared);
    this.#metadata.set("containerd-namespace", namespace);
  }

  close(): void {
    this.#content.close();
  }

  /** Null if the Engine does not have the blob. */
  async info(digest: string): Promise<BlobInfo | null> {
    return (await orNull(this.#call(this.#content, this.#content.info, { digest })))?.info ?? null;
  }

  /** The folder whose files are the blobs, with names as in `sha256/DIGEST`. */
  async folder(): Promise<string> {
    const request = { filters: [CONTENT_PLUGIN] };
    const client = this.#introspection;
    const { plugins } = await this.#call(client, client.plugins, request);
    const root = plugins[0]?.exports["root"];
    if (root !== undefined) return join(root, "blobs");
    throw new SwarmError("unavailable", "containerd does not report where it keeps images");
  }

  #call<Request, Answer>(
    client: Client,
    method: UnaryMethod<Request, Answer>,
    request: Request,
  ): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const options = { deadline: this.#clock.nowMs() + CALL_TIMEOUT_MS };
      method.call(client, request, this.#metadata, options, (error, answer) => {
        if (error === null) return resolve(answer);
        const code = error.code === status.NOT_FOUND ? "not_found" : "unavailable";
        reject(new SwarmError(code, `containerd: ${error.details}`, {}, error));
      });
    });
  }
}
