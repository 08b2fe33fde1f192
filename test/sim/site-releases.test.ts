import t from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { RELEASES_OF_SEED, wrongVerdicts } from "./sites/good-releases.ts";

const RELEASES = 1_000;

t.setTimeout(NO_TIMEOUT);

t.test(`none of ${RELEASES} good releases fails, is blamed or leaves an old task`, async t => {
  for (let seed = 1; seed <= RELEASES / RELEASES_OF_SEED; seed += 1)
    t.strictSame(await wrongVerdicts(seed), [], `seed ${seed}`);
});
