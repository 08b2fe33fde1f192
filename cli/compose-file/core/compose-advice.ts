import { isSwarmError } from "../../../src/base/errors.ts";
import { socketAdvice, socketText } from "../../../src/model/service/docker-socket.ts";
import { type Dict, dictOf, listOf, textOf } from "./dict.ts";
import { type ComposeFile, serviceOf } from "./model.ts";
import { absolutePath, isWithin, relativePath } from "./paths.ts";
import { readDotenv } from "./project/dotenv.ts";

/** Names what `stack deploy` does not do with a file for `docker compose` or for swarm mode. */

const COMMAND = "swarmd compose up";

function servicesIn(file: Dict): readonly Dict[] {
  return Object.values(dictOf(file["services"])).map(dictOf);
}

/** For keys that only projects have. */
export function keyAdvice(file: Dict, verb: "deploy" | "config"): readonly string[] {
  const has = (key: string): boolean =>
    servicesIn(file).some(service => service[key] !== undefined);
  const used = [
    ...(file["include"] === undefined ? [] : ["include"]),
    ...["extends", ...(verb === "deploy" ? ["build"] : [])].filter(has),
  ];
  return used.length === 0 ? [] : [`A stack does not support ${used.join(" or ")}. Use ${COMMAND}`];
}

/** `unset` has the variables that the file uses and the caller does not have. */
export function dotenvAdvice(text: string, unset: ReadonlySet<string>): readonly string[] {
  const values = new Map<string, string>();
  try {
    readDotenv({ name: ".env", text }, values, {
      lookUp: () => undefined,
      onUnset: () => undefined,
    });
  } catch (error) {
    // The lines before the fault are enough for advice.
    if (!isSwarmError(error)) throw error;
  }
  const names = [...unset].filter(name => values.get(name));
  if (names.length === 0) return [];
  return [
    `A stack does not read .env, which sets ${names.join(", ")}. Export them, or use ${COMMAND}`,
  ];
}

/** `raws` are the files before their paths became absolute. */
export function pathAdvice(
  file: ComposeFile,
  raws: readonly Dict[],
  directory: string,
): readonly string[] {
  const relative = raws
    .flatMap(servicesIn)
    .flatMap(service => listOf(service["volumes"]))
    .map(mount => textOf(dictOf(mount)["source"] ?? mount).split(":", 1)[0] ?? "")
    .filter(source => source.startsWith("."))
    .map(source => absolutePath(directory, source));
  const paths = Object.values(file.services)
    .flatMap(service => serviceOf(service).volumes ?? [])
    .flatMap(({ type, source = "" }) => (type === "bind" ? [source] : []))
    .filter(path => relative.includes(path) || (directory !== "/" && isWithin(directory, path)))
    .map(path => relativePath(directory, path) || directory);
  if (paths.length === 0) return [];
  return [
    `A stack does not send ${[...new Set(paths)].join(", ")}: each host needs them at the same ` +
      `absolute path. To send files and keep data, use ${COMMAND}`,
  ];
}

export function socketWarnings(file: ComposeFile): readonly string[] {
  return Object.entries(file.services).flatMap(([name, service]) => {
    const advice = socketAdvice(
      serviceOf(service).volumes?.filter(({ type }) => type === "bind") ?? [],
    );
    return advice === null ? [] : `${socketText(`Service ${name}`)}. ${advice}`;
  });
}
