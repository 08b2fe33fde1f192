/** Links to the places where the reverse proxy serves a service, one on each line. */
export function SiteLinks({ sites }: { readonly sites: readonly string[] }) {
  return sites.map(site => (
    <div key={site} class="site" title={site}>
      {site.startsWith("*") ? (
        site
      ) : (
        <a href={`https://${site}`} target="_blank" rel="noreferrer">
          {site}
        </a>
      )}
    </div>
  ));
}
