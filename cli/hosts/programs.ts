import type { ClusterPlan, ProgramStep } from "./core/plan.ts";
import { programText } from "./core/words.ts";
import type { Fleet } from "./fleet.ts";
import type { PackageSource } from "./packages.ts";
import type { RemoteHost } from "./remote-host.ts";
import { INSTALL_ENGINE, installPackage, START_ENGINE, START_SWARMD } from "./steps.ts";

const SCRIPTS: Readonly<Record<Exclude<ProgramStep, "install-swarmd" | "upgrade-swarmd">, string>> =
  {
    "install-engine": INSTALL_ENGINE,
    "start-engine": START_ENGINE,
    "start-swarmd": START_SWARMD,
  };
export const UPLOADED = "/var/cache/swarmd.deb";

export async function installPrograms(
  fleet: Fleet,
  plan: ClusterPlan,
  packages: PackageSource,
): Promise<void> {
  await fleet.each(fleet.names, async host => {
    for (const step of programsOf(plan, host.name)) {
      fleet.tell(host.name, programText(step));
      if (step === "install-swarmd" || step === "upgrade-swarmd")
        await installSwarmd(fleet, host, packages);
      else await fleet.during(host.name, programText(step), host.run(SCRIPTS[step]));
    }
  });
}

function programsOf(plan: ClusterPlan, name: string): readonly ProgramStep[] {
  return plan.hosts.find(({ host }) => host === name)?.programs ?? [];
}

export function installSwarmd(
  fleet: Fleet,
  host: RemoteHost,
  packages: PackageSource,
  allowsDowngrade = false,
): Promise<void> {
  return runWithPackage(fleet, host, packages, installPackage(UPLOADED, allowsDowngrade));
}

/** Sends the package to `UPLOADED`, and runs a script that prints only warnings. */
export async function runWithPackage(
  fleet: Fleet,
  host: RemoteHost,
  packages: PackageSource,
  script: string,
): Promise<void> {
  const during = <T>(text: string, work: Promise<T>): Promise<T> =>
    fleet.during(host.name, text, work);
  const file = await during("build the package", packages.debian(await host.machine()));
  await during("send the package", host.upload(file, UPLOADED));
  const warning = await during("apt installs packages", host.run(script));
  if (warning.trim() !== "") fleet.tell(host.name, warning.trim());
}
