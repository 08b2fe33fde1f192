import { listedImage } from "../../src/model/service/options/project-files.ts";
import { mayWrite } from "../access.ts";
import { countText, nameInStack, type ServiceView } from "../core/cluster.ts";
import type { StackView } from "../core/stacks.ts";
import { portText } from "../core/text.ts";
import { Commands, Missing } from "./parts.tsx";
import { stackLink } from "./service-list.tsx";
import { SiteLinks } from "./site-links.tsx";
import { StackActions } from "./stack-actions.tsx";
import { StackReleases } from "./stack-releases.tsx";

interface Props {
  readonly stacks: readonly StackView[];
}

/** All services, by stack. */
export function ServicesPage({ stacks }: Props) {
  return (
    <>
      <h1>Services</h1>
      {mayWrite() && <StackActions stack="" isCompose={false} />}
      {stacks.length === 0 && <p class="quiet">None.</p>}
      {stacks.map(({ name, services }) => (
        <section key={name}>
          {name !== "" && (
            <h2>
              <a href={stackLink(name)}>{name}</a>
            </h2>
          )}
          {name === "" && stacks.length > 1 && <h2>No stack</h2>}
          <ServiceTable services={services} />
        </section>
      ))}
      <Commands lines={["swarmd service ls", "swarmd stack ls"]} />
    </>
  );
}

export function StackPage({ stack }: { readonly stack: StackView | undefined }) {
  if (stack === undefined) return <Missing what="stack" />;
  const isCompose = stack.services.some(({ service }) => service.isCompose);
  return (
    <>
      <h1>
        {stack.name} <small>{isCompose ? "compose project" : "stack"}</small>
      </h1>
      {mayWrite() && <StackActions key={stack.name} stack={stack.name} isCompose={isCompose} />}
      <section>
        <ServiceTable services={stack.services} />
      </section>
      <StackReleases
        key={stack.name}
        stack={stack.name}
        version={stack.services.map(({ service }) => service.specVersion).join()}
      />
      <Commands lines={[`swarmd stack ps --no-trunc ${stack.name}`]} />
    </>
  );
}

function ServiceTable({ services }: { readonly services: readonly ServiceView[] }) {
  return (
    <table class="rows aligned">
      <thead>
        <tr>
          <th>Service</th>
          <th>Running</th>
          <th>Image</th>
          <th>Sites and ports</th>
          <th>Mode</th>
        </tr>
      </thead>
      <tbody>
        {services.map(view => {
          const { service, colour, isShort } = view;
          return (
            <tr key={service.id}>
              <td class="first">
                <a class={`task named running c${colour}`} href={`#/services/${service.id}`}>
                  {nameInStack(service)}
                </a>
              </td>
              <td class={isShort ? "number bad" : "number"}>{countText(view)}</td>
              <td class="long">{listedImage(service.image, service.name)}</td>
              <td>
                <SiteLinks sites={service.sites ?? []} /> {service.ports.map(portText).join(", ")}
              </td>
              <td>{service.mode}</td>
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}
