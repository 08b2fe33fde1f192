import { patchOf } from "../../model/state/change.ts";
import type { RowStep } from "./step.ts";

const ROLLED_BACK = /^(rollback completed; )?update rolled back/;

/** Until 0.6, only the message told that a failed update had started a rollback, and not a user. */
export const automaticRollbacks: RowStep = {
  what: "mark the rollbacks that failed updates have started",
  changes: view =>
    [...view.table("services").all()].flatMap(service => {
      const { updateStatus: status } = service;
      if (!status || status.isAutomatic || !ROLLED_BACK.test(status.message)) return [];
      return patchOf("services", service, { updateStatus: { ...status, isAutomatic: true } });
    }),
};
