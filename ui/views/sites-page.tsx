import type { EdgeView, SiteView } from "../../src/model/answers/edge-view.ts";
import { matches } from "../core/filter.ts";
import { certificateText, siteText } from "../core/site-text.ts";
import type { Answer } from "../use-answer.ts";
import { Commands } from "./parts.tsx";
import { SiteLinks } from "./site-links.tsx";

interface Props {
  readonly edge: Answer<EdgeView>;
  readonly filter: string;
  readonly nowMs: number;
}

/** The host names of all services, with their certificates. */
export function SitesPage({ edge: { value, error }, filter, nowMs }: Props) {
  return (
    <>
      <h1>Sites</h1>
      {error !== "" && <p class="trouble">{error}</p>}
      {value !== null && (
        <section>
          <Notes edge={value} />
          <SiteTable
            sites={value.sites.filter(({ host, service }) => matches(filter, host, service))}
            nowMs={nowMs}
          />
        </section>
      )}
      <Commands lines={["swarmd edge ls"]} />
    </>
  );
}

function Notes({ edge: { isOn, sites, nodes, traefikNote } }: { readonly edge: EdgeView }) {
  const notes = [
    !isOn && "The reverse proxy is off. To start it, run swarmd edge on.",
    sites.length === 0 && "The label swarmd.host gives a service a host name with HTTPS.",
    traefikNote,
    ...nodes.map(({ hostname, problem }) => problem && `${hostname}: ${problem}`),
  ].filter(Boolean);
  return (
    <ul class="problems">
      {notes.map(note => (
        <li key={note}>{note}</li>
      ))}
    </ul>
  );
}

interface TableProps {
  readonly sites: readonly SiteView[];
  readonly nowMs: number;
}

function SiteTable({ sites, nowMs }: TableProps) {
  if (sites.length === 0) return <p class="quiet">None.</p>;
  return (
    <table class="rows">
      <thead>
        <tr>
          <th>Site</th>
          <th>Service</th>
          <th>Running</th>
          <th>Certificate</th>
          <th>State</th>
        </tr>
      </thead>
      <tbody>
        {sites.map(site => (
          <tr key={site.serviceId + site.host + site.path}>
            <td class="first">
              <SiteLinks sites={[site.host + site.path]} />
            </td>
            <td>
              <a href={`#/services/${site.serviceId}`}>{site.service}</a>:{site.target}
            </td>
            <td class="number">
              {site.running}/{site.wanted}
            </td>
            <td class="number" data-label="certificate">
              {certificateText(site, nowMs)}
            </td>
            <td class={site.problem === "" ? "long" : "long bad"}>
              <bdi>{siteText(site)}</bdi>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
