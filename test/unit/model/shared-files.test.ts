import t from "tap";
import type { Mount } from "../../../src/model/api/service-spec.ts";
import { PATH_LABEL } from "../../../src/model/project-files/file-traits.ts";
import { FILES_LABEL, FILES_TAG } from "../../../src/model/service/options/project-files.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { withSharedFiles } from "../../../src/model/volumes/shared-files.ts";

function mount(path: string, Target: string, version: string): Mount {
  const image = `shop/files:${FILES_TAG}@sha384:${version.repeat(96)}`;
  const Labels = { [PATH_LABEL]: path, [FILES_LABEL]: image };
  return { Type: "volume", Source: `volume of ${path}`, Target, VolumeOptions: { Labels } };
}

function mountsAfter(leftOut: Mount[], changed: Mount[]) {
  const spec = (Name: string, Mounts: Mount[]) => ({
    Name,
    TaskTemplate: { ContainerSpec: { Mounts } },
  });
  const specs = withSharedFiles([spec("web", leftOut)], [spec("worker", changed)]);
  return specs.flatMap(one => readService(one).mounts);
}

const readOnly = (one: Mount): Mount => ({ ...one, ReadOnly: true });

t.test("a service that is left out gets the new files of the volumes that it shares", async t => {
  const [old, renewed] = [mount("./conf", "/etc", "1"), mount("./conf", "/etc", "2")];
  const changed = [mount("./conf", "/conf", "2"), mount("./conference", "/other", "1")];
  t.strictSame(mountsAfter([old], changed), [renewed]);
  t.strictSame(mountsAfter([readOnly(old)], changed), [readOnly(renewed)], "with its own access");
  t.strictSame(mountsAfter([old], changed.slice(1)), [], "it is left alone while its files stay");
});
