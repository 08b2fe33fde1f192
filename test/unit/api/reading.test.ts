import t from "tap";
import { parseJson } from "../../../src/api/http/json-body.ts";
import { checkJsonBounds, MAX_JSON_VALUES } from "../../../src/api/http/json-bounds.ts";
import { filtersParam, strictBoolParam, versionParam } from "../../../src/api/http/query.ts";
import { specOfVersion } from "../../../src/api/service-fields.ts";
import { toSwarmError } from "../../../src/base/errors.ts";
import { validateServiceSpec } from "../../../src/model/validation/service.ts";

/** Golden texts are those of Engine 20.10.24. */

function refusal(work: () => unknown): string {
  try {
    work();
    return "accepted";
  } catch (error) {
    const { message, details } = toSwarmError(error);
    return details["http"] === undefined ? message : `${details["http"]} ${message}`;
  }
}

t.test("the error for invalid JSON names the fault, and quotes no secret", async t => {
  const refused = (text: string): string => refusal(() => parseJson(text));
  t.match(refused('{"Name":"a",}'), /^invalid JSON: .* at position 12/);
  t.match(refused('{"a":1} x'), /^invalid JSON: .* after JSON at position 8/);
  t.equal(refused(""), "invalid JSON: Unexpected end of JSON input");
  for (const text of ["hunter2", '{"Data":hunter2}', `{"Name":"${"a".repeat(50)}","Data":hunter2}`])
    t.equal(refused(text), "invalid JSON: Unexpected token 'h'", text);
});

t.test("a document with too many values is refused before it is parsed", async t => {
  const texts = (count: number): string[] =>
    Array.from({ length: count }, (_, i) => `name${i}={"a":[1,2]}\\`);
  const labels = Object.fromEntries(texts(10_000).map(text => [text, text]));
  const large = { Labels: labels, TaskTemplate: { ContainerSpec: { Env: texts(10_000) } } };
  const json = JSON.stringify(large);
  t.equal(JSON.stringify(parseJson(json)) === json, true, "a large service is accepted");
  const refused = `the JSON document has too many values: at most ${MAX_JSON_VALUES} are allowed`;
  const keys = Array.from({ length: 3 * MAX_JSON_VALUES }, (_, i) => `"k${i}":1`);
  // The text is invalid from its middle on. A parser would notice it.
  const half = keys.slice(0, keys.length / 2).join(",");
  for (const text of [`{${keys}}`, `{${half} wrong`, `[${"[],".repeat(MAX_JSON_VALUES)} wrong`]) {
    t.equal(
      refusal(() => parseJson(text)),
      refused,
    );
  }
  const strings = ['"\\\\"', '"\\\\\\""', '",{["', '"\\",{"'].join(",");
  t.strictSame(
    parseJson(`[${strings}]`),
    ["\\", '\\"', ",{[", '",{'],
    "brackets, commas and quotes inside strings have no meaning",
  );
  t.equal(
    refusal(() => checkJsonBounds('{"a":"')),
    "accepted",
    "an incomplete string is left to the JSON parser",
  );
});

t.test("query parameters are read as Docker reads them", async t => {
  const query = (text: string): URLSearchParams => new URLSearchParams(text);
  const filters = (raw: string, strict = true): string =>
    refusal(() => filtersParam(query(`filters=${encodeURIComponent(raw)}`), strict));
  t.strictSame(filtersParam(query("filters=null")), {});
  const names = JSON.stringify({ name: Array.from({ length: 1_001 }, (_, i) => `n${i}`) });
  t.match(filters(names), /filter name has 1001 values, at most 1000 are allowed/);
  t.strictSame(filtersParam(query('filters={"a":{"x":true},"b":["y"],"c":null}')), {
    a: ["x"],
    b: ["y"],
    c: [],
  });
  t.equal(filters("["), "invalid JSON: Unexpected end of JSON input");
  t.equal(filters("x", false), "500 invalid JSON: Unexpected token 'x'");
  t.equal(
    filters("1"),
    "json: cannot unmarshal number into Go value of type map[string]map[string]bool",
  );
  t.equal(
    filters('{"a":[1]}'),
    "json: cannot unmarshal array into Go value of type map[string]bool",
  );
  t.equal(filters('{"a":{"x":1}}'), "json: cannot unmarshal number into Go value of type bool");
  const version = (raw: string): string =>
    refusal(() => versionParam(query(`version=${raw}`), (_raw, problem) => problem));
  t.equal(version("99999999999999999999"), "value out of range");
  t.equal(version("-1"), "invalid syntax");
  t.equal(version("18446744073709551615"), "accepted");
  t.equal(strictBoolParam(query("status=T"), "status"), true);
  t.equal(strictBoolParam(query(""), "status"), false);
  t.equal(
    refusal(() => strictBoolParam(query("status=x"), "status")),
    'invalid value for status: x: strconv.ParseBool: parsing "x": invalid syntax',
  );
});

t.test("fields that the client's API version lacks are ignored", async t => {
  const spec = {
    Mode: { replicatedJob: {} },
    TaskTemplate: {
      ContainerSpec: {
        Image: "app",
        Sysctls: { a: "b" },
        CapabilityAdd: ["CAP_CHOWN"],
        Privileges: { NoNewPrivileges: true },
        Configs: [{ ConfigID: "c", Runtime: {} }],
        Mounts: [{ Target: "/t", TmpfsOptions: { Options: [["x"]], Mode: 1 } }],
      },
      Resources: { Limits: { Pids: 7 } },
      Placement: { MaxReplicas: 4 },
    },
  };
  const at = (minor: number, newest = 56): object =>
    specOfVersion(spec, { major: 1, minor }, { major: 1, minor: newest });
  t.strictSame(at(56), spec, "a new client gets the spec as it was stored");
  t.strictSame(
    at(41, 41),
    spec,
    "a client of the Engine's newest version gets the spec as it was stored",
  );
  t.match(at(41), { TaskTemplate: { ContainerSpec: { Sysctls: { a: "b" } } } });
  t.strictSame(at(40), {
    Mode: {},
    TaskTemplate: {
      ContainerSpec: {
        Image: "app",
        Sysctls: { a: "b" },
        Privileges: {},
        Configs: [{ ConfigID: "c", Runtime: {} }],
        Mounts: [{ Target: "/t", TmpfsOptions: { Mode: 1 } }],
      },
      Resources: { Limits: {} },
      Placement: { MaxReplicas: 4 },
    },
  });
  t.strictSame(at(39, 41), {
    Mode: {},
    TaskTemplate: {
      ContainerSpec: {
        Image: "app",
        Privileges: { NoNewPrivileges: true },
        Configs: [{ ConfigID: "c" }],
        Mounts: spec.TaskTemplate.ContainerSpec.Mounts,
      },
      Resources: { Limits: {} },
      Placement: {},
    },
  });
});

t.test("placeholders that no node can fill are refused at once", async t => {
  const check = (container: object, labels = {}): string =>
    refusal(() =>
      validateServiceSpec({
        Name: "a",
        Labels: labels,
        Mode: { Replicated: {} },
        TaskTemplate: { ContainerSpec: { Image: "a", ...container } },
      }),
    );
  const field = "can't evaluate field Bogus in type *template.Context";
  t.equal(
    check({ Hostname: "{{.Bogus}}" }),
    `expanding hostname failed: template: expansion:1:2: executing "expansion" at <.Bogus>: ${field}`,
  );
  const platform = "can't evaluate field Bogus in type template.Platform";
  t.equal(
    check({ Hostname: "a{{.Node.Platform.Bogus}}" }),
    "expanding hostname failed: template: expansion:1:8: executing " +
      `"expansion" at <.Node.Platform.Bogus>: ${platform}`,
  );
  t.match(
    check({ Hostname: "{{.Service.Labels.a}}" }),
    /:1:10: executing "expansion" at <.Service.Labels.a>: map has no entry for key "a"$/,
  );
  t.equal(
    check({ Env: ["X={{"] }),
    'expanding env failed: expanding env "X={{": template: expansion:1: unclosed action',
  );
  t.match(
    check({ Mounts: [{ Type: "volume", Source: "{{.Node.Bogus}}", Target: "/t" }] }),
    /^expanding mounts failed: expanding mount source "{{.Node.Bogus}}": template/,
  );
  t.equal(check({ Env: ["X={{.Service.Labels.team}}"] }, { team: "blue" }), "accepted");
  t.equal(check({ Env: ["X={{.Task.Slot}}{{.Node.Platform.OS}}"], Hostname: "h" }), "accepted");
});
