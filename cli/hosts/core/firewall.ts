import {
  type Arrival,
  type Filter,
  firewalldFilter,
  isOpen,
  type Protocol,
  ufwFilter,
} from "./firewall-rules.ts";

/** Finds the commands that open ports in a host's firewall. */

export type Ports = Readonly<Record<Protocol, readonly number[]>>;

/** An active firewall: its rules for an address, or for `EVERYBODY`. */
export type Firewall = (source: string) => Filter;

export const EVERYBODY = "";
const PROTOCOLS: readonly Protocol[] = ["tcp", "udp"];

/**
 * A script that prints the rules of active firewalls, and the routes to these IPv4 addresses. It changes
 * nothing.
 */
export function showFirewalls(sources: readonly string[]): string {
  return `set -e
unset LANGUAGE
if command -v ufw >/dev/null && grep -qsi '^ENABLED=.*yes' /etc/ufw/ufw.conf; then
  echo '== ufw'; ufw status verbose
fi
if firewall-cmd --state >/dev/null 2>&1; then
  echo '== default zone'; firewall-cmd --get-default-zone
  echo '== zones'; zones=$(firewall-cmd --list-all-zones); echo "$zones"
  echo '== services'
  for name in $(echo "$zones" | sed -n 's/^  services://p; s/.* service name="\\([^"]*\\)".*/\\1/p' |
    tr ' ' '\\n' | sort -u); do
    firewall-cmd --info-service="$name"
  done
fi
echo '== routes'
ip -4 route show default
for source in ${sources.join(" ")}; do ip -4 route get "$source" 2>/dev/null || :; done`;
}

/** Reads the output of `showFirewalls`. If both programs are active, a packet must pass both. */
export function parseFirewalls(output: string): Firewall[] {
  const parts = output.split(/^== /m);
  const part = (name: string): string =>
    parts.find(text => text.startsWith(`${name}\n`))?.slice(name.length + 1) ?? "";
  const routes = part("routes").split("\n");
  const arrival = (source: string): Arrival => {
    const route = routes.find(line => line.startsWith(`${source || "default"} `)) ?? "";
    const after = (word: string): string => new RegExp(` ${word} (\\S+)`).exec(route)?.[1] ?? "";
    return { source, device: after("dev"), destination: after("src") };
  };
  const [status, defaultZone] = [part("ufw"), part("default zone").trim()];
  const state = { defaultZone, zones: part("zones"), services: part("services") };
  const firewalls: Firewall[] = [];
  if (/^Status: active/m.test(status)) firewalls.push(source => ufwFilter(status, arrival(source)));
  if (defaultZone !== "") firewalls.push(source => firewalldFilter(state, arrival(source)));
  return firewalls;
}

/**
 * The commands that open the ports for a peer with these addresses. One address that passes is enough:
 * whoever has opened the private network does not want the public one opened.
 */
export function openingCommands(
  firewall: Firewall,
  addresses: readonly string[],
  ports: Ports,
): string[] {
  const commands = addresses.map(source => {
    const filter = firewall(source);
    const closedOf = (protocol: Protocol): number[] =>
      ports[protocol].filter(port => !isOpen(filter, protocol, port));
    const closed = { tcp: closedOf("tcp"), udp: closedOf("udp") };
    return filter.program === "ufw"
      ? ufwCommands(filter, source, closed)
      : firewalldCommands(filter.zone, source, closed);
  });
  return commands.some(({ length }) => length === 0) ? [] : commands.flat();
}

function ufwCommands({ rules }: Filter, source: string, ports: Ports): string[] {
  // A rule at the end would come too late if an earlier one refuses the packet.
  const allow = rules.every(({ allows }) => allows) ? "allow" : "prepend allow";
  return PROTOCOLS.filter(protocol => ports[protocol].length > 0).map(protocol => {
    const list = ports[protocol].join(",");
    return source === EVERYBODY
      ? `ufw allow ${list}/${protocol}`
      : `ufw ${allow} from ${source} to any port ${list} proto ${protocol} comment swarmd`;
  });
}

/**
 * `--reload` would drop the rules that others have not made permanent. The running rules come last, because
 * they are the ones that a repeated command reads.
 */
function firewalldCommands(zone: string, source: string, ports: Ports): string[] {
  const flags = PROTOCOLS.flatMap(protocol =>
    ports[protocol].map(port => {
      if (source === EVERYBODY) return ` --add-port=${port}/${protocol}`;
      const rule = `rule family=ipv4 source address=${source} port port=${port} protocol=${protocol} accept`;
      return ` \\\n    --add-rich-rule='${rule}'`;
    }),
  );
  if (flags.length === 0) return [];
  return ["--permanent ", ""].map(scope => `firewall-cmd ${scope}--zone=${zone}${flags.join("")}`);
}
