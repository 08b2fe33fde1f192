/** Hosts name their processor as the kernel does, and images as Go does. */
const GO_NAMES: ReadonlyMap<string, string> = new Map([
  ["x86_64", "amd64"],
  ["aarch64", "arm64"],
  ["armv6l", "arm"],
  ["armv7l", "arm"],
  ["i386", "386"],
  ["i686", "386"],
]);

/** The architectures of the hosts as images name them, the commonest first. */
export function byFrequency(machines: readonly string[]): readonly string[] {
  const all = machines.map(machine => GO_NAMES.get(machine) ?? machine).sort();
  const count = (name: string): number => all.lastIndexOf(name) - all.indexOf(name);
  return [...new Set(all)].sort((a, b) => count(b) - count(a));
}

/** Of `os/architecture[/variant]`, or of an architecture alone. */
export function architectureOf(platform: string): string {
  const [first = "", name = first] = platform.split("/");
  return GO_NAMES.get(name) ?? name;
}
