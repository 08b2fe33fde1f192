import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import { settingsOf } from "../core/settings.ts";

interface Props {
  readonly spec: ServiceSpec;
  readonly networkName: (ref: string) => string;
}

/** All settings of a service. */
export function Settings({ spec, networkName }: Props) {
  return (
    <details>
      <summary>
        <h2>Settings</h2>
      </summary>
      <dl class="settings card">
        {settingsOf(spec, networkName).map(({ name, values }) => (
          <div key={name}>
            <dt>{name}</dt>
            {values.map(value => (
              <dd key={value}>
                <bdi>{value}</bdi>
              </dd>
            ))}
          </div>
        ))}
      </dl>
    </details>
  );
}
