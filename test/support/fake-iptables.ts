/** Changes the rules like `iptables`, and lists them. */
export function runIptables(
  rules: string[],
  [verb = "", chain = "", ...rest]: readonly string[],
): string {
  const isPlaced = /^\d+$/.test(rest[0] ?? "");
  const line = ["-A", chain, ...(isPlaced ? rest.slice(1) : rest)].join(" ");
  const first = rules.findIndex(one => one.startsWith(`-A ${chain} `));
  if (verb === "-I") {
    const before = first < 0 ? rules.length : first;
    rules.splice(before + (isPlaced ? Number(rest[0]) - 1 : 0), 0, line);
  }
  if (verb === "-D" && rules.includes(line)) rules.splice(rules.indexOf(line), 1);
  return rules.join("\n");
}
