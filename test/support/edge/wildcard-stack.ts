import { cp, mkdir, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { LabHost } from "../../lab/lab.ts";
import { importProgram } from "../../lab/programs.ts";
import type { AcmeAuthority } from "../acme-authority.ts";

const ROOT = resolve(import.meta.dirname, "../../..");

/**
 * Deploys docs/wildcard.yaml as the stack `wildcard` on a host that also runs the authority. The name
 * server of pebble is the DNS provider.
 */
export async function deployWildcardStack(
  host: LabHost,
  authority: AcmeAuthority,
  domain: string,
): Promise<void> {
  await importProgram("lego", [host], ["lego:1"]);
  // As the package has it.
  const folder = join(host.paths.dir, "installed");
  await mkdir(join(folder, "bin"), { recursive: true });
  await cp(process.execPath, join(folder, "bin/node"));
  await cp(join(ROOT, "dist"), join(folder, "dist"), { recursive: true });
  await cp(join(ROOT, "package.json"), join(folder, "package.json"));
  await cp(authority.certificate, join(folder, "authority.pem"));
  const script = (name: string, line: string): Promise<void> =>
    writeFile(join(folder, "bin", name), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
  await script("swarmd", 'exec /swarmd/bin/node /swarmd/dist/swarmd.js "$@"');
  const record = String.raw`"{\"host\":\"$2\",\"value\":\"$3\"}"`;
  await script("provider", `wget -qO- --post-data ${record} http://${host.addr}:8055/set-txt`);
  const renew = {
    environment: {
      EXEC_PATH: "/swarmd/bin/provider",
      EXEC_POLLING_INTERVAL: "1",
      LEGO_CA_CERTIFICATES: "/swarmd/authority.pem",
    },
    deploy: { placement: { constraints: [`node.hostname == ${host.name}`] } },
  };
  const override = join(folder, "override.yaml");
  await writeFile(override, JSON.stringify({ services: { renew } }));
  await host.exec(["swarmd", "secret", "create", "dns_token", "-"], { input: "unused" });
  const variables = {
    DOMAIN: domain,
    EMAIL: `admin@${domain}`,
    PROVIDER: "exec",
    // Each run renews.
    DAYS: "9999",
    LEGO_FLAGS: `--server ${authority.directory} --dns.resolvers ${host.addr}:8053 --dns.disable-cp`,
    SWARMD_FOLDER: folder,
    SWARMD_SOCKET: host.paths.socket,
  };
  await host.exec([
    ...["env", ...Object.entries(variables).map(([name, value]) => `${name}=${value}`)],
    ...[
      "swarmd",
      "stack",
      "deploy",
      "-c",
      join(ROOT, "docs/wildcard.yaml"),
      "-c",
      override,
      "wildcard",
    ],
  ]);
}
