import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Lab } from "../../lab/lab.ts";
import { attachHost } from "../../lab/network.ts";
import { hostScope, planHost } from "../../lab/plan.ts";
import { keepNeighbours, type Outside, RESOLVERS } from "../../support/edge/name-servers.ts";
import { eventually } from "../../support/eventually.ts";
import { programCommand } from "../../support/program.ts";
import type { Visit } from "./visitors.ts";

/** Starts a program that asks the desk for names, and whose Firefox has the desk's settings. */
const AT_DESK = `mount -t tmpfs tmpfs /mnt; mkdir /mnt/new /mnt/work
mount -t overlay overlay -o lowerdir=/etc,upperdir=/mnt/new,workdir=/mnt/work /etc
rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 >/etc/resolv.conf
mkdir -p /etc/firefox/policies; cp "$0" /etc/firefox/policies/policies.json
exec "$@"`;

const DESK = planHost("w99");

/** Browsers drop their connections when a device of their machine goes, so they have a network of their own. */
export async function attachDesk(lab: Lab): Promise<void> {
  await attachHost(lab.dir, DESK, false);
  await keepNeighbours(lab, hostScope(lab.dir, DESK.name), "eth0");
}

/**
 * Starts visitors with Chromium, Firefox and curl. The list grows with their visits. `root` has signed
 * the sites' certificates.
 */
export async function startVisitors(
  lab: Lab,
  outside: Outside,
  doors: readonly string[],
  root: string,
): Promise<{ readonly visits: readonly Visit[]; stop(): void }> {
  const policies = {
    DisableTelemetry: true,
    DisableAppUpdate: true,
    CaptivePortal: false,
    DNSOverHTTPS: { Enabled: false },
    Certificates: { Install: [root] },
  };
  const settings = await outside.write("policies.json", JSON.stringify({ policies }));
  const atDesk = ["nsenter", `--net=/run/netns/${hostScope(lab.dir, DESK.name)}`];
  const start = (...command: readonly string[]) =>
    outside.start(...atDesk, "unshare", "--mount", "sh", "-ec", AT_DESK, settings, ...command);
  const resolvers = doors.map(door => [door, door === "bind" ? RESOLVERS.bind : RESOLVERS.unbound]);
  const desk = start(
    ...(await programCommand("test/bench/visitor/desk-main.ts")),
    JSON.stringify(Object.fromEntries(resolvers)),
  );
  const visits: Visit[] = [];
  if (desk.stdout !== null)
    createInterface(desk.stdout).on("line", line => visits.push(JSON.parse(line)));
  await eventually(() => visits.length > 0, { what: "curl visits" });
  const newProfile = () => mkdtemp(join(outside.dir, "profile-"));
  const chromium = start(
    ...[
      "chromium-headless-shell",
      "--no-sandbox",
      "--disable-gpu",
      "--disable-background-networking",
    ],
    ...["--disable-component-update", "--ignore-certificate-errors", "--remote-debugging-port=0"],
    ...[`--user-data-dir=${await newProfile()}`, "http://127.0.0.1/chromium"],
  );
  const profile = await newProfile();
  const firefox = start(
    "firefox-esr",
    "--headless",
    "--no-remote",
    "--profile",
    profile,
    "http://127.0.0.1/firefox",
  );
  return { visits, stop: () => outside.stop([desk, chromium, firefox]) };
}
