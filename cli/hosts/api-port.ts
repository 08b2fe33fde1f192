import { isMap, parseDocument } from "yaml";
import type { ApiClient } from "../client.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../errors.ts";
import { untilActive, untilHealthy } from "./check.ts";
import type { RemoteHost } from "./remote-host.ts";
import { READ_SETTINGS, writeSettings } from "./steps.ts";

const SETTING = "api-addr";

/** Gives a node's daemon the setting `api-addr`. It restarts only while all managers work. */
export async function openApiPort(
  context: CliContext,
  manager: ApiClient,
  host: RemoteHost,
  apiAddr: string,
): Promise<void> {
  try {
    const settings = withSetting(await host.run(READ_SETTINGS), SETTING, apiAddr);
    if (settings === null) return;
    await untilHealthy(context, manager);
    await host.run(writeSettings(settings));
    await untilActive(context, host);
    await untilHealthy(context, manager);
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    throw new CliError(`${host.name}: cannot set ${SETTING}: ${error.message}`);
  }
}

/** Returns the daemon's settings with this value and all their comments. Null if they have it. */
export function withSetting(text: string, name: string, value: string): string | null {
  const document = parseDocument(text);
  const isEmpty = document.contents === null;
  if (document.errors.length > 0 || !(isEmpty || isMap(document.contents))) {
    throw new CliError("its swarmd.yaml is not a valid list of settings");
  }
  if (document.get(name) === value) return null;
  document.set(name, value);
  return document.toString();
}
