import * as fc from "fast-check";
import t from "tap";
import { nodeDto } from "../../../src/api/dto/node.ts";
import { taskDto } from "../../../src/api/dto/task.ts";
import { errorMessage, SwarmError } from "../../../src/base/errors.ts";
import {
  decodeAddr,
  decodeAnswer,
  decodeDescription,
  decodeLogLines,
  decodeStatusUpdates,
} from "../../../src/dispatcher/messages.ts";
import type { NodeDescription, TaskStatus } from "../../../src/model/state/rows.ts";
import { genericPool } from "../../../src/scheduler/core/generic.ts";
import { Answers } from "../../../src/worker/session/answers.ts";
import { assertProperty } from "../../support/properties.ts";
import { aNode, aStatus, aTask } from "../../support/rows.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const STAMPS = { version: 1, createdAtMs: 0, updatedAtMs: 0 };
const RUNS = { numRuns: 200 };

/** JSON in which each field of `honest` has its own value or any other. */
function disturbed(honest: object): fc.Arbitrary<unknown> {
  const fields = Object.entries(honest).map(([name, value]): [string, fc.Arbitrary<unknown>] => {
    const inner =
      typeof value === "object" && value !== null && !Array.isArray(value)
        ? disturbed(value)
        : fc.constant(value);
    const list = fc.array(
      fc.oneof(fc.jsonValue(), ...(Array.isArray(value) ? value : []).map(disturbedItem)),
    );
    return [name, fc.oneof(inner, fc.jsonValue(), list, fc.constantFrom(1e300, -1, 1.5, 2 ** 60))];
  });
  return fc.record(Object.fromEntries(fields), { requiredKeys: [] });
}

function disturbedItem(item: unknown): fc.Arbitrary<unknown> {
  return disturbed(item as object);
}

const DESCRIPTION = {
  ...aNode({ id: "n1" }).description,
  resources: {
    nanoCpus: 4e9,
    memoryBytes: 8e9,
    generic: [
      { NamedResourceSpec: { Kind: "gpu", Value: "a" } },
      { DiscreteResourceSpec: { Kind: "ssd", Value: 2 } },
    ],
  },
  plugins: [{ type: "Volume", name: "local" }],
  overlay: { addr: "10.0.0.1", publicKey: `${"A".repeat(43)}=`, problem: "" },
};

const STATUS = aStatus("running", {
  timestampMs: 1_700_000_000_000,
  containerId: "c1",
  pid: 7,
  ports: [{ Protocol: "tcp", TargetPort: 80, PublishedPort: 8080, PublishMode: "host" }],
});

/**
 * The fields that `docker node ls` and `docker service ps` read. Clients in Go refuse other numbers
 * and times.
 */
function listed(description: unknown, status: unknown): string {
  const node = { ...aNode({ id: "n1" }), ...STAMPS, description: description as NodeDescription };
  const task = { ...aTask({ id: "t1" }), ...STAMPS, status: status as TaskStatus };
  return JSON.stringify([
    nodeDto({ node, rootCertPem: "", nextRootCertPem: "" }, null),
    taskDto({ task, spec: null, networks: {}, job: false }),
  ]);
}

/** Go accepts whole numbers without an exponent, and years with four digits. */
function isReadable(json: string): boolean {
  const odd = /"(?:NanoCPUs|MemoryBytes|Value|PID|ExitCode|TargetPort)":-?\d+[.e]/;
  return !odd.test(json) && /"Timestamp":"\d{4}-/.test(json);
}

t.test("nodes and tasks can be listed after any report of a node", async () => {
  await assertProperty(
    fc.property(disturbed(DESCRIPTION), disturbed(STATUS), (said, status) => {
      const description = decodeDescription(JSON.stringify(said));
      const update = { taskId: "t1", status: { ...(status as object), state: "running" } };
      const [decoded] = decodeStatusUpdates([JSON.stringify(update)]);
      genericPool(description.resources.generic);
      const json = JSON.stringify(description);
      const again = JSON.stringify(decodeDescription(json));
      return isReadable(listed(description, decoded?.status)) && again === json;
    }),
    RUNS,
  );
});

t.test("malformed rows of an earlier release can be listed", async t => {
  await assertProperty(
    fc.property(disturbed(DESCRIPTION.resources), disturbed(STATUS), (resources, status) => {
      const stored = { ...(status as object), state: "running" };
      return isReadable(listed({ ...DESCRIPTION, resources }, stored));
    }),
    RUNS,
  );
  const status = { ...STATUS, ports: [null], timestampMs: 1e300 };
  const generic = [null, ...DESCRIPTION.resources.generic];
  const json = listed({ ...DESCRIPTION, resources: { generic } }, status);
  t.match(
    json,
    /"GenericResources":\[\{"NamedResourceSpec":\{"Kind":"gpu"/,
    "valid resources of the list are kept",
  );
  t.ok(
    isReadable(listed(DESCRIPTION, { ...STATUS, err: { toString: 0 } })),
    "a node with an unreadable error can be listed",
  );
});

t.test("valid reports are stored unchanged", async t => {
  t.strictSame(decodeDescription(JSON.stringify(DESCRIPTION)), DESCRIPTION);
  const json = JSON.stringify({ taskId: "t1", status: STATUS });
  t.strictSame(decodeStatusUpdates([json]), [{ taskId: "t1", status: STATUS }]);
});

t.test("the size of a node's reports is limited", async t => {
  const long = "\u20ac".repeat(1_000_000);
  const bytes = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));
  const update = { taskId: "t1", status: { state: "failed", err: long.slice(0, 300_000) } };
  t.ok(bytes(decodeStatusUpdates([JSON.stringify(update)])) < 5_000);
  t.throws(() => decodeDescription(JSON.stringify({ hostname: long })), {
    message: /description has \d+ bytes, at most 262144 are allowed/,
  });
  t.throws(() => decodeDescription("7"), { code: "invalid_argument" });
  t.throws(() => decodeDescription("{"), { code: "invalid_argument" });
  t.throws(() => decodeStatusUpdates(new Array<string>(2_000).fill("{}")), /at most 1000/);
  t.throws(() => decodeStatusUpdates([`{"status":{"state":"x"}}`]), /unknown state "x"/);
  t.ok(bytes(decodeAddr(long)) < 600);
  t.throws(() => decodeAnswer({ answerJson: JSON.stringify(long), error: "" }), /too large/);
  const refusal = (): string => {
    try {
      return String(decodeAnswer({ answerJson: "", error: long }));
    } catch (error) {
      return errorMessage(error);
    }
  };
  t.equal(Buffer.byteLength(refusal()), 4_095, "the text is cut between two characters");
  for (const answerJson of ["{", ""])
    t.throws(() => decodeAnswer({ answerJson, error: "" }), /its answer is invalid/);
});

t.test("the time of a log line is always valid", async t => {
  const chunk = {
    subscriptionId: "s",
    taskId: "t1",
    stderr: true,
    data: Buffer.from("x"),
    attrs: { a: "b" },
    done: false,
    error: "",
  };
  const lineAt = (timestampNs: string) =>
    decodeLogLines("n1", {
      lines: [{ ...chunk, nodeId: "n2", timestampNs }],
      packed: undefined,
    })[0];
  const timeOf = (timestampNs: string): bigint | undefined => lineAt(timestampNs)?.timestampNs;
  t.equal(timeOf("1700000000000000001"), 1700000000000000001n);
  for (const wrong of ["", "x", "-1", "1e9", "9".repeat(40)]) t.equal(timeOf(wrong), 0n);
  t.match(lineAt("1"), {
    nodeId: "n1",
    stream: "stderr",
    attrs: { a: "b" },
  });
});

t.test("a manager learns whether a node has reached a limit", async t => {
  for (const code of ["resource_exhausted", "failed_precondition"] as const) {
    const source = () => Promise.reject(new SwarmError(code, "the reason"));
    const answers = new Answers(source, { clock: new VirtualClock() });
    const answer = await answers.to({ id: "1", questionJson: "{}" });
    t.throws(() => decodeAnswer(answer), { code, message: "the reason" });
  }
});
