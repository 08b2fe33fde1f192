import { existsSync } from "node:fs";
import { CACHE } from "../lab/engines.ts";

/** A program of conda-forge, which `scripts/bootstrap.sh` installs in CI, and why its tests cannot run. */
export function condaProgram(
  name: string,
  program = name,
): { readonly path: string; readonly lack: string | false } {
  const path = `${CACHE}/${name}/bin/${program}`;
  return {
    path,
    lack:
      !existsSync(path) && `needs: micromamba create -p ${CACHE}/${name} -c conda-forge ${name}`,
  };
}
