import t from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import {
  ALL_SEEDS,
  PROJECT_SEEDS,
  SHORT_RUN_SEEDS,
  STANDBY_SEEDS,
  testSeeds,
} from "./test-seeds.ts";

t.setTimeout(NO_TIMEOUT);

t.test(`the seeds up to ${ALL_SEEDS} keep every property`, t =>
  testSeeds(t, SHORT_RUN_SEEDS + 1, ALL_SEEDS),
);

t.test(`the lives of projects up to seed ${PROJECT_SEEDS.all} keep every rule`, t =>
  testSeeds(t, PROJECT_SEEDS.short + 1, PROJECT_SEEDS.all, { project: true }),
);

t.test(`the standbys up to seed ${STANDBY_SEEDS.all} keep their promise`, t =>
  testSeeds(t, STANDBY_SEEDS.short + 1, STANDBY_SEEDS.all, { standby: true }),
);
