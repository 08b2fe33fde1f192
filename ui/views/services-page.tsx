import { forkText } from "../../src/model/answers/fork-views.ts";
import { listedImage } from "../../src/model/service/options/project-files.ts";
import { composeCommand } from "../../src/model/text/compose-commands.ts";
import type { Picture } from "../../src/state/feed/core/picture.ts";
import { mayWrite } from "../access.ts";
import { countText, nameInStack } from "../core/cluster.ts";
import { isDown, type StackView } from "../core/stacks.ts";
import { portText } from "../core/text.ts";
import { useOwnAnswer } from "../use-answer.ts";
import { Backups } from "./backups.tsx";
import { Commands } from "./parts.tsx";
import { stackLink } from "./service-list.tsx";
import { SiteLinks } from "./site-links.tsx";
import { ProjectActions, StackActions } from "./stack-actions.tsx";
import { StackReleases } from "./stack-releases.tsx";
import { useVolumes, Volumes } from "./volumes.tsx";

interface Props {
  readonly stacks: readonly StackView[];
}

/** All services, by stack. */
export function ServicesPage({ stacks }: Props) {
  return (
    <>
      <h1>Services</h1>
      {mayWrite() && <StackActions stack="" />}
      {stacks.length === 0 && <p class="quiet">None.</p>}
      {stacks.map(stack => (
        <section key={stack.name}>
          {stack.name !== "" && (
            <h2>
              <a href={stackLink(stack.name)}>{stack.name}</a>
            </h2>
          )}
          {stack.name === "" && stacks.length > 1 && <h2>No stack</h2>}
          <ServiceTable stack={stack} />
        </section>
      ))}
      <Commands lines={["swarmd service ls", "swarmd stack ls"]} />
    </>
  );
}

interface StackProps {
  readonly stack: StackView;
  readonly picture: Picture;
  readonly nowMs: number;
}

export function StackPage({ stack, picture, nowMs }: StackProps) {
  const { name, services, summary } = stack;
  const isCompose = summary?.isCompose || services.some(({ service }) => service.isCompose);
  const data = summary?.data ?? [];
  const volumes = useVolumes();
  const fork = useOwnAnswer("GET /swarmd/v1/forks", {}).last?.find(other => other.name === name);
  const kind = isCompose ? "compose project" : "stack";
  return (
    <>
      <h1>
        {name} <small>{fork ? `sealed fork ${forkText(fork, nowMs)}` : kind}</small>
      </h1>
      {mayWrite() && (isCompose ? <ProjectActions stack={stack} /> : <StackActions stack={name} />)}
      <section>
        <ServiceTable stack={stack} />
      </section>
      <StackReleases
        stack={name}
        picture={picture}
        version={services.map(({ service }) => service.specVersion).join()}
      />
      {data.length > 0 && (
        <>
          <Volumes volumes={volumes} isShown={volume => data.includes(volume.name)} nowMs={nowMs} />
          {!fork && <Backups names={data} stack={name} nowMs={nowMs} />}
        </>
      )}
      <Commands lines={[`swarmd stack ps --no-trunc ${name}`, `swarmd stack history ${name}`]} />
    </>
  );
}

function ServiceTable({ stack }: { readonly stack: StackView }) {
  const { name, services } = stack;
  if (isDown(stack) && services.length === 0) {
    return (
      <p class="card">
        The project is down. Its releases and volumes stay, and{" "}
        <code>{composeCommand(name, "rollback")}</code> brings it back.
      </p>
    );
  }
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
