import { CliError, EXIT_USAGE } from "../errors.ts";
import { parseSshHost } from "../ssh/address.ts";
import type { Target } from "./fleet.ts";

/** Reads hosts from arguments and from a list. Names each host once. */
export function parseTargets(words: readonly string[], list: string, user: string): Target[] {
  const named = [...words, ...readHosts(list)].map(text => {
    const name = text.replace(/^ssh:\/\//, "");
    return user === "" || name.includes("@") ? name : `${user}@${name}`;
  });
  if (named.length === 0) {
    const text = "no hosts: name some, as in swarmd up root@203.0.113.7, or add --file";
    throw new CliError(`${text}. For a compose file: swarmd compose up`, EXIT_USAGE);
  }
  return [...new Set(named)].map(name => ({ name, ssh: parseSshHost(`ssh://${name}`) }));
}

/**
 * Reads a list of hosts: one on each line, with comments after `#`, or JSON as `terraform output -json`
 * prints it. There, every text in a list or in values is a host.
 */
export function readHosts(text: string): string[] {
  if (!/^\s*[[{"]/.test(text)) {
    const lines = text.split("\n").map(line => line.replace(/#.*/, "").trim());
    return lines.filter(line => line !== "");
  }
  try {
    return hostsIn(JSON.parse(text));
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    throw new CliError(`the list of hosts is not valid JSON: ${error.message}`, EXIT_USAGE);
  }
}

function hostsIn(value: unknown): string[] {
  if (typeof value === "string") return [value];
  if (Array.isArray(value)) return value.flatMap(hostsIn);
  if (typeof value !== "object" || value === null) {
    throw new CliError(`the list of hosts has ${JSON.stringify(value)}, not a name`, EXIT_USAGE);
  }
  // `terraform output -json` without a name prints all outputs, each with its type.
  if ("value" in value && "type" in value) return hostsIn(value.value);
  return Object.values(value).flatMap(hostsIn);
}
