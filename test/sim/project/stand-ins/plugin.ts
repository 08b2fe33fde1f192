import { basename, join, relative, resolve } from "node:path";
import type { Plugin } from "esbuild";

interface StandIn {
  /** A file of this folder. */
  readonly by: string;
  readonly names: string;
  /** The modules that get it. Default: all of the product. */
  readonly users?: RegExp;
}

/** All that the product's modules get from the simulation, in place of files, programs and the clock. */
const STAND_INS: Readonly<Record<string, StandIn>> = {
  "node:fs/promises": {
    by: "files",
    names: "lstat, opendir, readFile, readlink, rename, rm, stat, statfs, writeFile",
    users: /^src\/(features\/(volumes|backups)\/host\/|engine\/pool-links)/,
  },
  "src/system/files/durable.ts": { by: "files", names: "flush, syncDir, writeFile as replaceFile" },
  "src/features/volumes/host/folders.ts": { by: "files", names: "exchangeFolders" },
  "src/features/project-files/host/manifest-place.ts": {
    by: "files",
    names:
      "noManifest as copyManifest, noManifest as hasHiddenManifest, noManifest as packManifest",
  },
  "node:child_process": {
    by: "programs",
    names: "execFile, spawn",
    users: /^(src\/features\/backups\/host\/pause|cli\/hosts\/reboot-host)/,
  },
  "src/features/volumes/host/programs.ts": { by: "programs", names: "outputOf, runProgram" },
  "src/features/volumes/host/survey.ts": { by: "programs", names: "surveyFolder" },
  "src/features/volumes/host/rsync.ts": {
    by: "programs",
    names: "copyFolder, copyFolder as finishCopy, sendFolder",
  },
  "src/features/volumes/host/move-rounds.ts": {
    by: "programs",
    names: "receiveRound, sendFolder as sendRound",
  },
  "src/features/volumes/host/journal.ts": { by: "programs", names: "Journal" },
  "src/features/backups/files/open.ts": { by: "restic", names: "openFiles" },
  "src/features/backups/restic.ts": { by: "restic", names: "Restic" },
  "src/orchestrator/due-times.ts": { by: "due-times", names: "newDueTimesReader" },
  "node:crypto": { by: "client", names: "randomBytes", users: /^cli\// },
  "src/system/real.ts": { by: "client", names: "realClock" },
  "src/api/http/json-list.ts": { by: "client", names: "replyList" },
  "cli/hosts/routes.ts": { by: "ssh", names: "withHost, withOtherManager" },
  "cli/docker-contexts.ts": { by: "ssh", names: "sshContextsOf" },
  "cli/compose/last-up.ts": { by: "client", names: "failedUp, noteUp" },
  "cli/compose/reset.ts": { by: "client", names: "noteReset, resetVolumes" },
  "cli/compose/unkept-volumes.ts": { by: "client", names: "unkeptVolumes" },
  "cli/compose-file/read-bytes.ts": { by: "client", names: "readBytes" },
  "cli/stack/requests/registry-auth.ts": { by: "client", names: "registryAuth" },
  "cli/compose/prepare-sources.ts": { by: "client", names: "prepareSources" },
};

/** Replaces those exports in the bundle, so the product needs no parameters that only tests use. */
export function withStandIns(root: string): Plugin {
  const modules = Object.keys(STAND_INS);
  const filter = new RegExp(`(${modules.map(one => basename(one)).join("|")})$`);
  const isBuiltIn = (path: string): boolean => path.startsWith("node:");
  return {
    name: "stand-ins",
    setup(context) {
      const unused = new Set(modules);
      context.onResolve(
        { filter, namespace: "file" },
        ({ path: written, importer, resolveDir }) => {
          const path = isBuiltIn(written) ? written : relative(root, resolve(resolveDir, written));
          const { by, users = /^(src|cli)\// } = STAND_INS[path] ?? {};
          if (by === undefined || !users.test(relative(root, importer))) return null;
          unused.delete(path);
          return { path, namespace: "stand-in" };
        },
      );
      context.onLoad({ filter: /$/, namespace: "stand-in" }, ({ path }) => ({
        contents: `export * from ${JSON.stringify(isBuiltIn(path) ? path : join(root, path))};
          export { ${STAND_INS[path]?.names} } from "./${STAND_INS[path]?.by}.ts";`,
        resolveDir: import.meta.dirname,
      }));
      // Otherwise a module that has moved would reach the real machine.
      context.onEnd(() => ({
        errors: [...unused].map(path => ({ text: `nothing imports ${path}: move its stand-in` })),
      }));
    },
  };
}
