import { patchOf } from "../../model/state/change.ts";
import type { RowStep } from "./step.ts";

/**
 * Release 0.2 did not record which authority had issued a certificate. It is taken to be the present one.
 * While the edge is off, the issuer stays unknown.
 */
export const certificateAuthorities: RowStep = {
  what: "record the authority of each certificate",
  changes: view => {
    const [edge] = view.table("edge").all();
    if (edge === undefined) return [];
    return [...view.table("certificates").all()]
      .filter(row => row.authority === undefined && row.certificatePem !== "" && !row.imported)
      .map(row => patchOf("certificates", row, { authority: edge.authority }));
  },
};
