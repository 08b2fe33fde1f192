import { eventually } from "../../support/eventually.ts";
import { inTurn, type Sides } from "../compare/sides.ts";
import { wrk } from "./load.ts";
import { CATALOG, EDGE_PORT, NAME, type SiteHosts } from "./sites.ts";

/** The side on which the proxy's compression is turned off. */
export const UNCOMPRESSED = "without compression";
export const COMPRESSION_ROWS = {
  size: "a page of 329 kB, as sent",
  small: "small GET of a browser",
  ids: "small GET, each with another id in its path",
  cold: "small GET, each of another name",
} as const;

const BROWSER = ["-H", "Accept-Encoding: gzip, deflate, br, zstd"];
const REQUESTS = {
  [COMPRESSION_ROWS.small]: BROWSER,
  [COMPRESSION_ROWS.ids]: [...BROWSER, "-s", `${import.meta.dirname}/other-ids.lua`],
  [COMPRESSION_ROWS.cold]: [...BROWSER, "-s", `${import.meta.dirname}/other-names.lua`],
};

/** Measures with compression and without it, in turn. Leaves it turned on. */
export async function measureCompression(
  hosts: SiteHosts,
  sides: Sides,
  turns: number,
  seconds: number,
): Promise<void> {
  await inTurn(turns, ["swarmd", UNCOMPRESSED], async side => {
    const bytes = await setCompression(hosts, side !== UNCOMPRESSED);
    sides.of(side).add(COMPRESSION_ROWS.size, "kB", bytes / 1e3);
    for (const [row, flags] of Object.entries(REQUESTS)) {
      const { perSecond } = await wrk(hosts.visitors, EDGE_PORT, { host: NAME, flags }, seconds);
      sides.of(side).add(row, "/s", perSecond);
    }
  });
  await setCompression(hosts, true);
}

/** Waits until the proxy has the setting, and returns the bytes of the page as a browser gets it. */
async function setCompression({ entry, visitors }: SiteHosts, isOn: boolean): Promise<number> {
  await entry.exec(["swarmd", "edge", "on", isOn ? "--compression" : "--no-compression"]);
  const shown = "%{size_download} %{http_code} %header{content-encoding}";
  const ask = ["curl", "-sk", "-m", "5", "-o", "/dev/null", ...BROWSER, "-w", shown];
  return eventually(
    async () => {
      const { stdout } = await visitors.tryExec([...ask, `https://${CATALOG}/`]);
      const [bytes, status, encoding] = stdout.split(" ");
      return status === "200" && (encoding === "gzip") === isOn ? Number(bytes) : null;
    },
    { what: `compression is ${isOn ? "on" : "off"}` },
  );
}
