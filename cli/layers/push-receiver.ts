import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type OutgoingHttpHeaders } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { errorMessage } from "../../src/base/errors.ts";
import type { Descriptor } from "../../src/images/archive-index.ts";
import type { Spool, SpooledFile } from "./spool.ts";

export interface ImageManifest {
  readonly config: Descriptor;
  readonly layers: readonly Descriptor[];
}

type Answer = readonly [status: number, headers?: OutgoingHttpHeaders];

/** Docker needs no certificate for a registry at this address. */
const LOOPBACK = "127.0.0.1";
const DIGEST_HEADER = "Docker-Content-Digest";

/**
 * As much of a registry as `docker push` needs. It claims to have every blob that is not `wanted`, so
 * that Docker does not read it. Nothing can be pulled from it.
 */
export class PushReceiver {
  /** Digests. */
  readonly wanted = new Set<string>();
  /** What has arrived, by digest. */
  readonly blobs = new Map<string, SpooledFile>();
  readonly manifests = new Map<string, ImageManifest>();
  readonly #repository = `swarmd-${randomUUID()}`;
  readonly #uploads = new Map<string, SpooledFile>();
  readonly #spool: Spool;
  // Docker compresses a large layer during its request, which can take many minutes.
  readonly #server = createServer({ requestTimeout: 0 }, (request, response) => {
    this.#answer(request).then(
      ([status, headers]) => response.writeHead(status, headers).end(),
      (error: unknown) => response.writeHead(400).end(errorMessage(error)),
    );
  });

  constructor(spool: Spool) {
    this.#spool = spool;
  }

  /** Returns the name under which Docker pushes an image here. */
  async listen(): Promise<string> {
    await once(this.#server.listen(0, LOOPBACK), "listening");
    return `${LOOPBACK}:${(this.#server.address() as AddressInfo).port}/${this.#repository}:push`;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  async #answer(request: IncomingMessage): Promise<Answer> {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://registry");
    if (pathname === "/v2/") return [200];
    const [, , repository, kind, digest = ""] = pathname.split("/");
    if (repository !== this.#repository) return [404];
    switch (`${request.method} ${kind}`) {
      case "HEAD blobs": {
        const blob = this.blobs.get(digest);
        if (blob === undefined && this.wanted.has(digest)) return [404];
        // Docker only copies the length into the manifest.
        return [200, { [DIGEST_HEADER]: digest, "Content-Length": blob?.length ?? 1 }];
      }
      case "POST blobs":
        return [202, { Location: `${pathname}${randomUUID()}` }];
      // The classic store sends a blob with one PATCH, and containerd's with the PUT.
      case "PATCH blobs": {
        const blob = await this.#spool(request);
        this.#uploads.set(pathname, blob);
        return [202, { Location: pathname, Range: `0-${blob.length - 1}` }];
      }
      case "PUT blobs": {
        const given = searchParams.get("digest") ?? "";
        this.blobs.set(given, this.#uploads.get(pathname) ?? (await this.#spool(request)));
        return [201, { [DIGEST_HEADER]: given }];
      }
      case "PUT manifests":
        return this.#takeManifest(await buffer(request));
      default:
        return [404];
    }
  }

  #takeManifest(bytes: Buffer): Answer {
    const digest = `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
    // An index has neither field.
    const { config, layers }: Partial<ImageManifest> = JSON.parse(String(bytes));
    if (config && layers) this.manifests.set(digest, { config, layers });
    return [201, { [DIGEST_HEADER]: digest }];
  }
}
