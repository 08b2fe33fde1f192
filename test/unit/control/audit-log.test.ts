import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import type { LoggedRequest } from "../../../src/model/access/audit-log.ts";
import { never } from "../../support/control-calls.ts";
import { controlRig, SELF_ID } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { aNode } from "../../support/rows.ts";

t.test(
  "the requests to all managers are in order of time, and silent managers are named",
  async t => {
    const request = (time: string): LoggedRequest => ({
      time,
      method: "DELETE",
      route: "/services/{ref}",
      object: "web",
      status: 200,
    });
    const answers = new Map<string, unknown>([
      [SELF_ID, { requests: [request("1"), request("3")], until: null }],
      ["m2", { requests: [request("2"), { time: 7 }], until: null }],
      ["m3", {}],
    ]);
    const asked: unknown[] = [];
    const rig = controlRig({
      asker: {
        ask: async (nodeId, question) => {
          asked.push(question);
          const answer = answers.get(nodeId);
          if (answer === undefined) throw new SwarmError("unavailable", "the node has no session");
          return answer;
        },
        progress: () => null,
        expected: () => null,
      },
    });
    for (const [raftId, id] of [
      [2, "m2"],
      [3, "m3"],
      [4, "m4"],
    ] as const) {
      const member = { id: `${raftId}`, nodeId: id, raftId, addr: "10.0.0.2:2377" };
      rig.store.put(
        { op: "create", table: "nodes", row: aNode({ id }) },
        { op: "create", table: "members", row: member },
      );
    }
    const filter = { sinceMs: 5, person: "ann", project: "" };
    const { requests, until, silent } = await rig.client.call("access.log", filter, never);
    t.strictSame(
      requests.map(({ host, time }) => `${time} ${host}`),
      [`1 ${SELF_ID}`, "2 m2", `3 ${SELF_ID}`],
    );
    t.equal(until, null);
    t.match(
      silent,
      exactly([
        { host: "m3", problem: "its answer is invalid" },
        { host: "m4", problem: "the node has no session" },
      ]),
    );
    t.strictSame(asked[0], { kind: "requests", ...filter });
  },
);
