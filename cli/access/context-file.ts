import { buffer } from "node:stream/consumers";
import { pack } from "tar-stream";
import type { AccessGrant } from "../../src/model/answers/access-view.ts";
import { metaFile } from "../docker-contexts.ts";
import { CliError } from "../errors.ts";

const OWNER_ONLY = 0o600;
const OWNER_ONLY_FOLDER = 0o700;

/**
 * The tar file that `docker context import` reads. It holds everything that a client needs: the
 * address, its key and certificate, and whom it trusts.
 */
export async function contextFile(
  name: string,
  description: string,
  grant: AccessGrant,
  keyPem: string,
): Promise<Buffer> {
  const [host, ...others] = grant.hosts;
  if (host === undefined) throw new CliError("the daemon returned no manager address");
  const metadata = {
    Description: description,
    OtherManagers: others,
    ClusterId: grant.clusterId,
  };
  const tar = pack();
  tar.entry({ name: "meta.json" }, metaFile(name, host, metadata));
  for (const folder of ["tls", "tls/docker"]) {
    tar.entry({ name: folder, type: "directory", mode: OWNER_ONLY_FOLDER });
  }
  const files = { ca: grant.rootPem, cert: grant.certificatePem, key: keyPem };
  for (const [file, content] of Object.entries(files)) {
    tar.entry({ name: `tls/docker/${file}.pem`, mode: OWNER_ONLY }, content);
  }
  tar.finalize();
  return buffer(tar);
}
