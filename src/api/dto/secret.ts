import { DRIVER } from "../../model/api/api-shapes.ts";
import { asGoJson } from "../../model/service/spec-json.ts";
import type { Config, Secret } from "../../model/state/rows.ts";
import { metaDto, optional } from "./common.ts";

/** Docker's `Secret`, without its data. */
export function secretDto(secret: Secret): object {
  const { Name, Labels, Driver, Templating } = secret.spec;
  return {
    ...metaDto(secret),
    Spec: {
      Name,
      Labels: Labels ?? {},
      ...optional("Driver", Driver && asGoJson(DRIVER, Driver)),
      ...optional("Templating", Templating && asGoJson(DRIVER, Templating)),
    },
  };
}

/** Docker's `Config`. */
export function configDto(config: Config): object {
  const { Name, Labels, Data, Templating } = config.spec;
  return {
    ...metaDto(config),
    Spec: {
      Name,
      Labels: Labels ?? {},
      ...optional("Data", Data),
      ...optional("Templating", Templating && asGoJson(DRIVER, Templating)),
    },
  };
}
