import t from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { assertPlays } from "./plays.ts";

t.setTimeout(NO_TIMEOUT);

t.test("the copy that `compose down` has made reaches the bucket", t =>
  assertPlays(t, { "last-backup": true }),
);
