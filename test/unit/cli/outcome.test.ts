import t from "tap";
import { NO_HISTORY, withObservation } from "../../../cli/outcome/core/history.ts";
import {
  type OperationKind,
  type Reports,
  reportFor,
} from "../../../cli/outcome/core/operation.ts";
import { outcomeOf } from "../../../cli/outcome/core/outcome.ts";
import type {
  ServiceCondition,
  ServiceReport,
  SiteReport,
} from "../../../src/model/answers/service-report.ts";
import { conditionOf } from "../../../src/model/state/site-check.ts";
import { aReport as service } from "../../support/cli-answers.ts";

/** Each rule that fails an operation, beside a healthy system that looks like the fault. */

const LONGEST_S = 1_000;

function shop(
  condition: SiteReport["condition"],
  db = service("db"),
  web = service("web"),
): Reports {
  const site = { site: "shop.test", service: "web", condition, text: "", deadlineMs: 600_000 };
  return { services: [db, web], sites: [site] };
}

const WELL = shop("working");

/** Polls once a second. */
function endOf(kind: OperationKind, at: (second: number) => Reports, before = WELL): string {
  const operation = { kind, before };
  let history = NO_HISTORY;
  for (let second = 0; second < LONGEST_S; second += 1) {
    const services = at(second).services.map(report => reportFor(operation, report));
    const seen = { ...at(second), services, removed: [], atMs: second * 1_000 };
    history = withObservation(operation, seen, history);
    const { state, code, ...findings } = outcomeOf(operation, seen, history);
    const warns = [...findings.services, ...findings.sites].some(one => one.state === "warning");
    if (state !== "waiting") return `${second} s: ${state}, ${warns ? "with a warning" : code}`;
  }
  return "no end";
}

t.test("a site that worked must work again", async t => {
  t.equal(
    endOf("move", () => shop("error")),
    "55 s: failed, site-broken",
  );
  t.equal(
    endOf("move", s => shop(s < 50 ? "error" : "working")),
    "50 s: succeeded, working",
  );
  t.equal(
    endOf("move", () => shop("unavailable")),
    "600 s: failed, site-broken",
  );
  t.equal(
    endOf("move", s => shop(s < 590 ? "silent" : "working")),
    "590 s: succeeded, working",
  );
});

t.test("a site only gets a warning if nothing shows that the operation has broken it", async t => {
  const warned = "0 s: succeeded, with a warning";
  t.equal(
    endOf("move", () => shop("error"), shop("error")),
    warned,
    "it was broken before",
  );
  t.equal(
    endOf("move", () => shop("refusing")),
    warned,
    "a 4xx may be intended",
  );
  t.equal(
    endOf("move", () => shop("refusing"), shop("refusing")),
    "0 s: succeeded, working",
  );
  t.equal(
    endOf("move", () => shop("unknown")),
    "55 s: succeeded, with a warning",
  );
  const scaledToZero = service("db", "working", { running: 0 });
  t.equal(
    endOf("start", () => shop("error", scaledToZero)),
    warned,
  );
  const client = service("web", "crash-loop", { loopedAtMs: 1 });
  t.equal(
    endOf("drain", () => shop("no-task", service("db", "unplaced"), client)),
    warned,
  );
});

t.test(
  "a page that turns from 2xx to 403 or 404 fails a command, and other new answers warn",
  async t => {
    const giving = (status: number, more: Partial<SiteReport> = {}): Reports => {
      const { services, sites = [] } = shop(conditionOf(status));
      return { services, sites: sites.map(site => ({ ...site, status, ...more })) };
    };
    const end = (before: number, at: (second: number) => Reports) =>
      endOf("start", at, giving(before));
    t.equal(
      end(200, () => giving(404)),
      "55 s: failed, site-broken",
    );
    t.equal(
      end(200, () => giving(403)),
      "55 s: failed, site-broken",
    );
    t.equal(
      end(200, s => giving(s < 40 ? 404 : 200)),
      "40 s: succeeded, working",
    );
    t.equal(
      end(404, () => giving(404)),
      "0 s: succeeded, working",
    );
    t.equal(
      end(200, () => giving(307)),
      "0 s: succeeded, with a warning",
    );
    t.equal(
      end(307, () => giving(307)),
      "0 s: succeeded, working",
    );
    t.equal(
      end(200, () => giving(200, { visitorErrors: "errors" })),
      "0 s: succeeded, with a warning",
    );
  },
);

t.test("a crash loop counts when the other services have started", async t => {
  const looping = (s: number): ServiceReport =>
    service("web", "crash-loop", { loopedAtMs: s - (s % 10) });
  const db = (s: number): ServiceReport => service("db", s < 95 ? "starting" : "working");
  t.equal(
    endOf("restore", s => shop("working", db(s), looping(s))),
    "100 s: failed, crash-loop",
  );
  const recovering = (s: number): ServiceReport =>
    s < 130 ? looping(Math.min(s, 90)) : service("web");
  t.equal(
    endOf("restore", s => shop("working", db(s), recovering(s))),
    "130 s: succeeded, working",
  );
  t.equal(
    endOf("update", s => shop("working", db(s), looping(s))),
    "no end",
    "as with Docker",
  );
});

t.test("a move fails if its service finds no node for two minutes", async t => {
  const unplaced = shop("working", service("db", "unplaced"));
  t.equal(
    endOf("move", () => unplaced),
    "120 s: failed, unplaced",
  );
  t.equal(
    endOf("move", s => (s < 100 ? unplaced : WELL)),
    "100 s: succeeded, working",
  );
  t.equal(
    endOf("move", () => unplaced, unplaced),
    "0 s: succeeded, working",
    "it had none before",
  );
});

t.test("a paused update fails a deployment, but not a move", async t => {
  const paused = shop("working", service("db", "paused", { taskCondition: "monitoring" }));
  t.equal(
    endOf("update", () => paused),
    "0 s: failed, paused",
  );
  t.equal(
    endOf("move", () => paused),
    "5 s: succeeded, working",
  );
});

t.test("only a new rollback fails an operation", async t => {
  const back = shop(
    "working",
    service("db", "working", { rollback: { startedAtMs: 1, text: "" } }),
  );
  t.equal(
    endOf("start", () => back),
    "0 s: failed, rolled-back",
  );
  t.equal(
    endOf("start", () => back, back),
    "0 s: succeeded, working",
  );
});

t.test("a restart with a host that is down first waits for the other hosts", async t => {
  const at = (s: number): Reports =>
    shop("working", service("db", "host-down"), service("web", s < 30 ? "starting" : "working"));
  t.equal(endOf("start", at), "30 s: failed, host-down");
});

t.test("a takeover waits for what ran in swarm mode, through its monitor period", async t => {
  const only = (condition: ServiceCondition): Reports => ({
    services: [service("web", condition)],
  });
  const end = (at: (second: number) => ServiceCondition, before: ServiceCondition = "working") =>
    endOf("takeover", s => only(at(s)), only(before));
  t.equal(
    end(s => (s < 90 ? "starting" : "monitoring")),
    "95 s: succeeded, working",
  );
  t.equal(
    end(s => (s < 4 ? "monitoring" : "exited")),
    "4 s: failed, exited",
  );
  t.equal(
    end(s => (s < 4 ? "monitoring" : "crash-loop")),
    "no end",
    "the timeout ends it",
  );
  t.equal(
    end(() => "unplaced", "unplaced"),
    "0 s: succeeded, working",
    "it did not run there",
  );
});
