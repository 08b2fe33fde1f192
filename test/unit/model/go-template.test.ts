import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import t from "tap";
import type { TemplateFunction } from "../../../src/model/text/go-template/functions.ts";
import { compileGoTemplate, TemplateFault } from "../../../src/model/text/go-template/template.ts";
import type { Value } from "../../../src/model/text/go-template/values.ts";
import { placeholderContext } from "../../../src/model/text/template.ts";
import { assertProperty } from "../../support/properties.ts";

/** Results of Go for a template, written by test/golden/go-template/main.go. */
interface GoCase {
  readonly template: string;
  readonly output?: string;
  readonly error?: string;
}

const CASES: readonly GoCase[] = JSON.parse(
  readFileSync(new URL("../../golden/go-template/cases.json", import.meta.url), "utf8"),
);

const CONTEXT = placeholderContext({
  service: { id: "s1", name: "web", labels: { tier: "front", "com.example.x": "y", n: "3" } },
  node: { id: "n1", hostname: "host-1", os: "linux", architecture: "amd64" },
  task: { id: "t1", name: "web.3.t1", slot: "3" },
});
const FUNCTIONS: ReadonlyMap<string, TemplateFunction> = new Map([
  ["join", ([separator, ...texts]: readonly Value[]) => texts.join(String(separator))],
]);

function execute(template: string, data: Value = CONTEXT): string {
  const options = { name: "expansion", functions: FUNCTIONS, missingKey: "error" } as const;
  return compileGoTemplate(template, options).execute(data);
}

function outcome(template: string): GoCase {
  try {
    const output = execute(template);
    return { template, ...(output === "" ? {} : { output }) };
  } catch (error) {
    if (error instanceof TemplateFault) return { template, error: error.message };
    throw error;
  }
}

t.test("templates have the results and errors of Go", async t => {
  for (const expected of CASES)
    t.strictSame(outcome(expected.template), expected, expected.template);
});

t.test("executions are limited", async t => {
  const loop = "{{range .}}";
  const end = "{{end}}";
  const list = Array.from({ length: 1_000 }, (_item, i) => i);
  t.throws(() => execute(`${loop}{{range $}}x${end}${end}`, list), /takes more than 500000 steps/);
  const wide = '{{$x := printf "%1000000d" 1}}';
  t.throws(() => execute(wide.repeat(9)), /makes more than 8000000 characters/);
  t.throws(
    () => execute('{{define "R"}}{{template "R"}}{{end}}{{template "R"}}'),
    /call each other/,
  );
  t.throws(() => execute(`{{${"(".repeat(200)}1${")".repeat(200)}}}`), /more than 100 levels/);
});

t.test("text without actions remains unchanged", async t => {
  t.equal(execute("{ }} }"), "{ }} }");
  await assertProperty(
    fc.property(fc.string({ unit: "binary" }), text => {
      const plain = text.replaceAll("{{", "");
      return execute(plain) === plain;
    }),
  );
});
