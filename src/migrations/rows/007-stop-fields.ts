import { asStored, stopFieldsOf } from "../../model/service/stored-stops.ts";
import { patchOf } from "../../model/state/change.ts";
import type { RowStep } from "./step.ts";

/**
 * Until 0.8, a stop was an edit of the spec. Readers already get such a row with the fields of today, so
 * storing these changes nothing for them, and `specVersion` stays.
 */
export const stopFields: RowStep = {
  what: "move the stops of services out of their specs",
  needs: "0.9",
  changes: view =>
    [...view.table("services").all()]
      .filter(service => asStored(service) !== service)
      .map(service => patchOf("services", service, stopFieldsOf(service))),
};
