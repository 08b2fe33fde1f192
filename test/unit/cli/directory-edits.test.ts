import { hash } from "node:crypto";
import t from "tap";
import { directoryEditLines } from "../../../cli/compose/directory-edits.ts";
import type { CliContext } from "../../../cli/context.ts";
import type { DirectoryEdits } from "../../../src/model/answers/stack-views.ts";
import type { Labels } from "../../../src/model/api/service-spec.ts";
import { PATH_LABEL } from "../../../src/model/project-files/file-traits.ts";
import { FILES_LABEL } from "../../../src/model/service/options/project-files.ts";

const volume = "shop_conf-7ee0f0";
const FOLLOWS = { [FILES_LABEL]: `shop_files:swarmd-files@sha384:${"a".repeat(96)}` };
const EDIT = { volume, directory: "/srv/shop/conf", file: "app.ini", hash: hash("sha256", "new") };

t.test("an edit on the host is named, unless the deployment sends it anyway", async t => {
  const root = t.testdir({
    same: { conf: { "app.ini": "new" } },
    other: { conf: { "app.ini": "" } },
  });
  const said = async (checkout: string, more: Labels, edits: DirectoryEdits["edits"] = [EDIT]) => {
    const warnings: string[] = [];
    const context = { warn: (text: string) => void warnings.push(text) } as CliContext;
    const VolumeOptions = { Labels: { [PATH_LABEL]: "./conf", ...more } };
    const Mounts = [{ Type: "volume", Source: volume, Target: "/conf", VolumeOptions }] as const;
    const specs = [{ Name: "shop_web", TaskTemplate: { ContainerSpec: { Mounts } } }];
    const services = { stack: "shop", specs, directory: `${root}/${checkout}` };
    const lines = await directoryEditLines(context, services, [{ host: "m1", volume, edits }]);
    return { lines: lines.join("\n"), warnings: warnings.join() };
  };
  const advice = /has changed on m1.*cp -a \/srv\/shop\/conf\/app.ini web:\/conf\/app.ini/s;
  t.match((await said("other", FOLLOWS)).lines, advice);
  t.match((await said("missing", FOLLOWS)).lines, advice);
  t.match((await said("same", {})).lines, advice, "no deployment sends data");
  t.strictSame(await said("same", FOLLOWS), { lines: "", warnings: "" });
  t.match((await said("same", {}, "no answer")).warnings, /m1 cannot tell .*: no answer/);
});
