import { createContext } from "preact";
import { useContext } from "preact/hooks";
import { type EdgeView, siteUrl } from "../../src/model/answers/edge-view.ts";

/** Null until it is known. */
export const EdgeContext = createContext<EdgeView | null>(null);

/** Links to the places where the reverse proxy serves a service, one on each line. */
export function SiteLinks({ sites }: { readonly sites: readonly string[] }) {
  const edge = useContext(EdgeContext);
  const urlOf = (site: string): string => {
    const known = edge?.sites.find(({ host, path }) => host + path === site);
    return siteUrl(known ?? { host: site, path: "", expiresAtMs: 0 }, edge?.front);
  };
  return sites.map(site => (
    <div key={site} class="site" title={site}>
      {site.startsWith("*") ? (
        site
      ) : (
        <a href={urlOf(site)} target="_blank" rel="noreferrer">
          {site}
        </a>
      )}
    </div>
  ));
}
