import t from "tap";
import { compareByAge } from "../../../src/model/state/task-age.ts";
import { DataCluster } from "../../support/data-cluster.ts";

const HOUR_MS = 3_600_000;

t.test("the tasks of a slot keep their order when the clock is set back", async t => {
  const sim = new DataCluster(1).deploy("web", { volumes: [] }).rest();
  const created = sim.wanted("web").map(({ id }) => id);
  for (const jumpMs of [-HOUR_MS, 0, -HOUR_MS]) {
    sim.changeLeader(jumpMs);
    sim.failOne();
    const [next] = sim.rest().wanted("web");
    created.push(next?.id ?? "none");
  }
  const byAge = [...sim.store.view.table("tasks").all()].sort(compareByAge);
  t.strictSame(
    byAge.map(({ id }) => id),
    created,
  );
});
