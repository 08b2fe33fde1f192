import type { ClusterPlan, ProgramStep } from "./core/plan.ts";
import { programText } from "./core/words.ts";
import type { Fleet } from "./fleet.ts";
import type { PackageSource } from "./packages.ts";
import type { RemoteHost } from "./remote-host.ts";
import { INSTALL_ENGINE, installPackage, START_ENGINE, START_SWARMD } from "./steps.ts";

const SCRIPTS: Readonly<Record<Exclude<ProgramStep, "install-swarmd">, string>> = {
  "install-engine": INSTALL_ENGINE,
  "start-engine": START_ENGINE,
  "start-swarmd": START_SWARMD,
};
const UPLOADED = "/var/cache/swarmd.deb";

export async function installPrograms(
  fleet: Fleet,
  plan: ClusterPlan,
  packages: PackageSource,
): Promise<void> {
  await fleet.each(fleet.names, async host => {
    for (const step of programsOf(plan, host.name)) {
      fleet.tell(host.name, programText(step));
      await runProgramStep(host, step, packages);
    }
  });
}

function programsOf(plan: ClusterPlan, name: string): readonly ProgramStep[] {
  return plan.hosts.find(({ host }) => host === name)?.programs ?? [];
}

export async function installSwarmd(host: RemoteHost, packages: PackageSource): Promise<void> {
  await host.upload(await packages.debian(await host.machine()), UPLOADED);
  await host.run(installPackage(UPLOADED));
}

async function runProgramStep(
  host: RemoteHost,
  step: ProgramStep,
  packages: PackageSource,
): Promise<void> {
  if (step === "install-swarmd") await installSwarmd(host, packages);
  else await host.run(SCRIPTS[step]);
}
