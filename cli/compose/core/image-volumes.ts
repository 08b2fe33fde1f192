import type { ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { databaseDirectories, overlaps } from "../../../src/model/service/database-servers.ts";
import { withLabel } from "../../../src/model/service/edit-spec.ts";
import { imageVolumesOf, imageVolumesText } from "../../../src/model/service/image-volumes.ts";
import { IMAGE_VOLUMES_LABEL } from "../../../src/model/service/options/compose.ts";
import type { ReadyImages, Sources } from "./sources.ts";
import type { Translation } from "./translate.ts";

/** Records the volumes of each service's image in its spec. */
export function withImageVolumes(
  translation: Translation,
  { images }: Sources,
  ready: ReadyImages,
  deployed: readonly ServiceSpec[],
): Translation {
  const { request } = translation;
  const wanted = request.Services ?? [];
  const Services = wanted.map(spec => {
    const source = images.find(({ services }) => services.includes(spec.Name ?? ""));
    const { volumes = [], isTool = false } = ready.get(source?.name ?? "") ?? {};
    if (volumes.length === 0) return spec;
    const text = imageVolumesText({
      volumes,
      isTool: isTool && joinsDatabase(spec, wanted, deployed),
    });
    return withLabel(spec, IMAGE_VOLUMES_LABEL, text);
  });
  return { ...translation, request: { ...request, Services } };
}

/**
 * Another command may also be a script that starts the server. So a service keeps the protection of a
 * server if it is alone on its directory, or if it is deployed as one.
 */
function joinsDatabase(
  spec: ServiceSpec,
  wanted: readonly ServiceSpec[],
  deployed: readonly ServiceSpec[],
): boolean {
  const present = deployed.find(({ Name }) => Name === spec.Name) ?? {};
  if (imageVolumesOf(present.Labels ?? {}).isTool) return true;
  if (databaseDirectories(present).some(({ isCertain }) => isCertain)) return false;
  const others = [...wanted, ...deployed]
    .filter(({ Name }) => Name !== spec.Name)
    .flatMap(databaseDirectories);
  return databaseDirectories(spec).some(own =>
    others.some(({ place }) => overlaps(own.place, place)),
  );
}
