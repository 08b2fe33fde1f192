import type { ProjectData } from "../../src/model/answers/project-data.ts";
import type { DownOutcome } from "../../src/model/answers/project-plan.ts";
import type { ServiceCondition, ServiceReport } from "../../src/model/answers/service-report.ts";
import type { DeployOutcome, StackStatus } from "../../src/model/answers/stack-views.ts";

/** Answers for `fakeDaemon` (cli-rig.ts) in which nothing is special. A test adds what it is about. */

export const NO_STACK: StackStatus = {
  release: null,
  services: [],
  runningJobs: [],
  specs: [],
  removedSpecs: [],
  outdatedTasks: [],
};

export const NO_CHANGES: DeployOutcome = {
  release: 0,
  changes: [],
  objects: [],
  volumes: {},
  directories: [],
  host: "",
  newPaths: [],
  takesOver: false,
  warnings: [],
  standingWarnings: [],
  openPorts: [],
};

export const NO_DATA: ProjectData = { volumes: [], restores: [], oldDumps: [], unsaved: [] };

export const NO_DOWN: DownOutcome = {
  changes: [],
  losses: [],
  warnings: [],
  services: [],
  removed: [],
  failures: [],
};

/** A service with one replica, whose id is its name. */
export function aReport(
  name: string,
  condition: ServiceCondition = "working",
  more: Partial<ServiceReport> = {},
): ServiceReport {
  const running = Number(condition === "working" || condition === "monitoring");
  const rest = { text: "", hasStarted: false, isJob: false, monitorMs: 5_000, replacedVersion: 0 };
  return { id: name, name, condition, running, missing: 1 - running, ...rest, ...more };
}

/** The routes from which a command learns its outcome, for a cluster without sites. */
export function reporting(
  services: readonly ServiceReport[] | (() => readonly ServiceReport[]),
): Record<string, unknown> {
  return { "GET /swarmd/v1/reports/services": services, "GET /swarmd/v1/reports/sites": [] };
}

/** The project `shop` has no services, releases or data. */
export const EMPTY_SHOP = {
  "GET /swarmd/v1/stacks/shop": NO_STACK,
  "GET /swarmd/v1/stacks/shop/data": NO_DATA,
  "GET /swarmd/v1/stacks/shop/paths": [],
  "GET /swarmd/v1/stacks/shop/directory-edits": [],
  "GET /swarmd/v1/stacks/shop/lost-images": {},
  "POST /swarmd/v1/stacks/shop/deploy": NO_CHANGES,
  "POST /swarmd/v1/stacks/shop/down": NO_DOWN,
  "DELETE /swarmd/v1/stacks/shop/releases": { releases: 0 },
  "POST /swarmd/v1/images/fetch": [],
};
