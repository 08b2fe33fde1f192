/** Links to the places where the edge serves a service. */
export function SiteLinks({ sites }: { readonly sites: readonly string[] }) {
  return sites.map((site, i) => (
    <span key={site}>
      {i === 0 ? "" : ", "}
      {site.startsWith("*") ? (
        site
      ) : (
        <a href={`https://${site}`} target="_blank" rel="noreferrer">
          {site}
        </a>
      )}
    </span>
  ));
}
