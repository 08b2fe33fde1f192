import { overlaps } from "../../../src/model/service/database-servers.ts";
import { known } from "../../../src/model/service/known-programs.ts";
import { HOST_CHECK_LABEL } from "../../../src/model/service/options/host-check.ts";
import { HOST_LABEL } from "../../../src/model/service/options/host-names.ts";
import type { ComposeFile, ComposeService } from "../../compose-file/core/model.ts";
import { servicesOf } from "./services.ts";

/** Ready-made images that serve files and pass requests on. */
const WEB_SERVERS = known("webServer");

function isDocumentRoot(path: string): boolean {
  return WEB_SERVERS.some(({ documentRoot }) => documentRoot === path.replace(/\/$/, ""));
}

/**
 * Whether the service is a web server of which two tasks can share their mounts, as its old and new
 * processes do at each reload. Not a PID file: the old task would delete that of the new one when it stops.
 */
export function isSharingWebServer({ image = "", build, volumes = [] }: ComposeService): boolean {
  const server = WEB_SERVERS.find(candidate => candidate.image.test(image));
  if (build !== undefined || server === undefined) return false;
  const shared = volumes.filter(({ type, read_only }) => type === "volume" && !read_only);
  return !shared.some(({ target = "" }) => server.pidFiles.some(file => overlaps(target, file)));
}

/** A front page that is a file still works when a release has broken the program behind it. */
export function staticFrontLines(file: ComposeFile): readonly string[] {
  return servicesOf(file).flatMap(([name, service]) => {
    const { volumes = [], depends_on = [], deploy: { labels = {} } = {} } = service;
    const checksFront = HOST_LABEL in labels && !(HOST_CHECK_LABEL in labels);
    const hasPages = volumes.some(({ target = "" }) => isDocumentRoot(target));
    if (!checksFront || !hasPages || depends_on.length === 0) return [];
    const others = depends_on.map(dependency => dependency.name).join(", ");
    return (
      `a release is judged by the front page of ${name}, which may work without ${others}. ` +
      `To judge by another path, give ${name} a label such as ${HOST_CHECK_LABEL}=/api/health`
    );
  });
}
