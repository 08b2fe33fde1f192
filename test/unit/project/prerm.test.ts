import { spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import t from "tap";

t.test("the package stays while a volume is in the pool", async t => {
  const dir = t.testdir({
    bin: { docker: '#!/bin/sh\necho "$ROOT"\n', "deb-systemd-invoke": "#!/bin/sh\n" },
    docker: { "swarmd-pool.img": "", volumes: { plain: { _data: {} } } },
  });
  for (const name of ["docker", "deb-systemd-invoke"]) chmodSync(join(dir, "bin", name), 0o755);
  const root = join(dir, "docker");
  for (const name of ["shop_db", "swarmd-stage-1-a"]) {
    mkdirSync(join(root, "volumes", name));
    symlinkSync(`${root}-pool/data-1/${name}/_data`, join(root, "volumes", name, "_data"));
  }
  const env = { PATH: `${dir}/bin:${process.env["PATH"]}`, ROOT: root };
  const prerm = (action: string) =>
    spawnSync("sh", ["packaging/debian/prerm", action], { env, encoding: "utf8" });
  t.match(prerm("remove"), { status: 1, stderr: /mounts: shop_db\n.*swarmd leave --force/ });
  t.equal(prerm("upgrade").status, 0);
  rmSync(join(root, "volumes/shop_db"), { recursive: true });
  t.equal(prerm("remove").status, 0);
});
