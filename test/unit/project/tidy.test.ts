import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import t from "tap";
import * as ts from "typescript/ast";
import { API } from "typescript/sync";
import {
  compareVersions,
  minorOf,
  OWN_VERSION,
  PREVIOUS_VERSION,
} from "../../../src/model/state/versions.ts";
import { NO_TIMEOUT } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";
import { RELEASES } from "../../support/releases.ts";

/**
 * Checks the rules of this repository. Each message names the solution. A rule that only readers
 * check is soon forgotten.
 */
const MAX_LINE_CHARS = 110;
const GENERATED = /^src\/rpc\/gen\//;

t.setTimeout(NO_TIMEOUT);

const compiler = new API();
t.teardown(() => compiler.close());

interface SourceFile {
  readonly path: string;
  readonly text: string;
  readonly tree: ts.SourceFile;
}

function tracked(): string[] {
  const listed = execFileSync("git", ["ls-files", "--cached", "--others", "--exclude-standard"], {
    encoding: "utf8",
  });
  return listed.split("\n").filter(path => path !== "");
}

function parse(path: string, text: string): SourceFile {
  return { path, text, tree: compiler.createSourceFile(path, text).sourceFile };
}

function load(paths: readonly string[]): SourceFile[] {
  return paths.map(path => parse(path, readFileSync(path, "utf8")));
}

const all = tracked().filter(path => /\.tsx?$/.test(path) && !GENERATED.test(path));
const product = load(all.filter(path => /^(src|cli|ui)\//.test(path)));
const tests = load(all.filter(path => /^(test|scripts)\//.test(path)));

function visit(node: ts.Node, see: (node: ts.Node) => void): void {
  see(node);
  node.forEachChild(child => visit(child, see));
}

function lineOf(file: SourceFile, node: ts.Node): number {
  return file.tree.getLineAndCharacterOfPosition(node.getStart(file.tree)).line + 1;
}

t.test("lines fit the screen", async t => {
  const wide: string[] = [];
  for (const file of product) {
    file.text.split("\n").forEach((line, i) => {
      if (line.length > MAX_LINE_CHARS)
        wide.push(`${file.path}:${i + 1}: ${line.length} characters`);
    });
  }
  t.strictSame(wide, []);
});

t.test("no code avoids the compiler's checks", async t => {
  const found: string[] = [];
  for (const file of product) {
    visit(file.tree, node => {
      if (node.kind === ts.SyntaxKind.AnyKeyword)
        found.push(`${file.path}:${lineOf(file, node)}: any`);
      if (ts.isNonNullExpression(node)) found.push(`${file.path}:${lineOf(file, node)}: !`);
      if (ts.isAsExpression(node) && ts.isAsExpression(node.expression)) {
        found.push(`${file.path}:${lineOf(file, node)}: as … as`);
      }
    });
    if (/@ts-(ignore|expect-error|nocheck)|biome-ignore/.test(file.text)) {
      found.push(`${file.path}: a suppressed check`);
    }
  }
  t.strictSame(found, [], "narrow with a check, or fix the type");
});

t.test("no object is spread into the object around it", async t => {
  const found: string[] = [];
  for (const file of [...product, ...tests]) {
    visit(file.tree, node => {
      if (!ts.isSpreadAssignment(node)) return;
      let value = node.expression;
      while (ts.isParenthesizedExpression(value) || ts.isAsExpression(value))
        value = value.expression;
      if (ts.isObjectLiteralExpression(value)) found.push(`${file.path}:${lineOf(file, node)}`);
    });
  }
  t.strictSame(
    found,
    [],
    "write the fields themselves: the compiler finds no misspelled one in a spread",
  );
});

t.test("no module-level state", async t => {
  const found: string[] = [];
  for (const file of product) {
    for (const statement of file.tree.statements) {
      if (!ts.isVariableStatement(statement)) continue;
      if ((statement.declarationList.flags & ts.NodeFlags.Const) === 0) {
        found.push(`${file.path}:${lineOf(file, statement)}`);
      }
    }
  }
  t.strictSame(found, [], "put it in an object that somebody owns");
});

t.test("tests wait on conditions", async t => {
  const found: string[] = [];
  for (const file of tests) {
    if (!/^test\/(unit|integration|e2e|golden|sim)\//.test(file.path)) continue;
    visit(file.tree, node => {
      if (!ts.isCallExpression(node)) return;
      const callee = node.expression.getText(file.tree);
      if (/^(setTimeout|setInterval|globalThis\.setTimeout)$/.test(callee)) {
        found.push(`${file.path}:${lineOf(file, node)}: ${callee}`);
      }
      const first = node.arguments[0];
      if (/^(sleep|delay)$/.test(callee) && first !== undefined && ts.isNumericLiteral(first)) {
        found.push(`${file.path}:${lineOf(file, node)}: ${callee}(${first.getText(file.tree)})`);
      }
    });
  }
  t.strictSame(found, [], "use test/support/eventually.ts or a virtual clock");
});

t.test("property tests have fixed seeds", async t => {
  const found = tests
    .filter(({ path }) => path !== "test/support/properties.ts")
    .filter(({ text }) => /\bfc\.(assert\(|check\(|sample\((?!.*\bseed: ))/.test(text));
  t.strictSame(
    found.map(({ path }) => path),
    [],
    "use assertProperty (test/support/properties.ts)",
  );
});

/** The lists in a pattern that would also accept more items. `found` is what it is compared with. */
function openLists(pattern: ts.Node, found?: ts.Node): readonly ts.Node[] {
  const within = (nodes: readonly ts.Node[]) => nodes.flatMap(node => openLists(node));
  if (ts.isObjectLiteralExpression(pattern)) return within(pattern.properties);
  if (ts.isPropertyAssignment(pattern)) return openLists(pattern.initializer);
  if (ts.isConditionalExpression(pattern)) return within([pattern.whenTrue, pattern.whenFalse]);
  if (ts.isArrayLiteralExpression(pattern)) {
    const items = found && ts.isArrayLiteralExpression(found) ? found.elements : undefined;
    if (items?.length !== pattern.elements.length || items.some(ts.isSpreadElement))
      return [pattern];
    return pattern.elements.flatMap((item, i) => openLists(item, items[i]));
  }
  if (!ts.isCallExpression(pattern)) return [];
  const { expression: callee, arguments: args } = pattern;
  if (ts.isPropertyAccessExpression(callee))
    return /^(map|flatMap|filter|fill)$/.test(callee.name.text) ? [pattern] : [];
  const isClosed = ts.isIdentifier(callee) && callee.text === "exactly";
  return isClosed
    ? args.filter(ts.isArrayLiteralExpression).flatMap(list => within(list.elements))
    : [];
}

function looseAssertions(file: SourceFile): readonly string[] {
  const lists: ts.Node[] = [];
  visit(file.tree, node => {
    if (!ts.isCallExpression(node)) return;
    const isLoose = /^t\.((match|has)(Strict)?|resolveMatch|rejects|throws)$/;
    const [found, pattern] = node.arguments;
    if (pattern && isLoose.test(node.expression.getText(file.tree)))
      lists.push(...openLists(pattern, found));
  });
  return lists.map(list => `${file.path}:${lineOf(file, list)}`);
}

t.test("comparisons are strict", async t => {
  const loose = tests.filter(({ text }) => /\bt\.(same|notSame|has|notHas)\(/.test(text));
  t.strictSame(
    loose.map(({ path }) => path),
    [],
    'these take 0 for "": use t.strictSame or t.hasStrict',
  );
});

t.test("an extra item in a list fails its assertion", async t => {
  t.strictSame(tests.flatMap(looseAssertions), [], "use t.strictSame, or test/support/exactly.ts");
  for (const pattern of ["[]", "{ a: [/b/] }", "exactly([{ a: [] }])", "names.map(f)"])
    t.strictSame(looseAssertions(parse("a.ts", `t.match(found, ${pattern})`)), ["a.ts:1"], pattern);
  t.match(["ab"], exactly([/a/]));
  for (const other of [[], ["b"], ["ab", "c"], undefined]) t.notMatch(other, exactly([/a/]));
  t.notMatch(["a"], exactly([]));
});

t.test("no key object comes from generateKeyPairSync", async t => {
  const found: string[] = [];
  for (const file of [...product, ...tests]) {
    visit(file.tree, node => {
      if (!ts.isCallExpression(node)) return;
      if (!node.expression.getText(file.tree).endsWith("generateKeyPairSync")) return;
      const encodings = node.getText(file.tree).match(/KeyEncoding: \{ type/g) ?? [];
      if (encodings.length < 2) found.push(`${file.path}:${lineOf(file, node)}`);
    });
  }
  t.strictSame(found, [], "it can hang the process: use src/pki/keys.ts, or ask for PEM or DER");
});

t.test("each limit has a name", async t => {
  const found: string[] = [];
  const limit = /\b(maxItems|maxCommits|timeoutMs|maxBytes|delayMs|deadlineMs)\s*:\s*\d/;
  // In this table, the name of a question is the name of its time-out.
  for (const file of product.filter(({ path }) => path !== "src/model/node/questions.ts")) {
    file.text.split("\n").forEach((line, i) => {
      const named = /^\s*(export )?const [A-Z]/.test(line);
      if (limit.test(line) && !named) found.push(`${file.path}:${i + 1}: ${line.trim()}`);
    });
  }
  t.strictSame(found, [], "a number that bounds something is a constant with a name and a reason");
});

t.test("units are defined once", async t => {
  const unit =
    /^(?:export )?const ((?:NS|US|MS)_PER_(?:US|MS|S|SECOND|MINUTE|HOUR|DAY)|[KMG]I?B|PORT_MAX) =/gm;
  const found = product
    .filter(({ path }) => path !== "src/base/units.ts")
    .flatMap(({ path, text }) => [...text.matchAll(unit)].map(([, name]) => `${path}: ${name}`));
  t.strictSame(found, [], "import it from src/base/units.ts");
});

/** Where code may know the fields of a service's spec. The command line and its reader of files write specs. */
const READS_SPECS = /^(src\/model\/(api|service|validation)|cli)\//;

t.test("only readService reads the spec of a service", async t => {
  const found: string[] = [];
  for (const { path, text } of product.filter(file => !READS_SPECS.test(file.path))) {
    for (const [part] of text.matchAll(
      /\bTaskTemplate\b|(?<!node\??\.)\bspec\??\.Labels\??\.?\[[^\]]*\]/g,
    )) {
      found.push(`${path}: ${part}`);
    }
  }
  t.strictSame(found, [], "take it from readService (src/model/service/read-service.ts)");
});

t.test("planners and nodes apply named policies", async t => {
  const core = /^src\/(orchestrator|allocator|scheduler|dispatcher|worker|images)\//;
  t.strictSame(
    product
      .filter(({ path, text }) => core.test(path) && /\b(isCompose|COMPOSE_LABEL)\b/.test(text))
      .map(({ path }) => path),
    [],
    "name the difference in src/model/service/policies.ts",
  );
});

t.test("the picture in docs/architecture.md has every folder of src, and no other", async t => {
  const [picture = ""] =
    /^src\/\n[^`]*?^cli\//m.exec(readFileSync("docs/architecture.md", "utf8")) ?? [];
  const named = [...picture.matchAll(/^ {2,4}([\w-]+)/gm)].map(([, name]) => name);
  t.strictSame(named.sort(), [...readdirSync("src"), ...readdirSync("src/features")].sort());
});

const PREVIOUS_RELEASE = "src/model/previous-release/";

/** Returns what is wrong with the mark in this line. */
function markFault(path: string, line: string): string | null {
  const [, mark, release = ""] = /\b(COMPAT|STORED)\b(?:\((\d+\.\d+)\): \S)?/.exec(line) ?? [];
  if (mark === undefined) return null;
  const version = minorOf(release);
  if (version === null) return `write ${mark}(RELEASE): REASON`;
  if (mark === "STORED")
    return compareVersions(version, OWN_VERSION) < 0 ? null : "that is not an earlier release";
  if (version !== PREVIOUS_VERSION)
    return `only daemons of ${PREVIOUS_VERSION} are served: delete it`;
  return path.startsWith(PREVIOUS_RELEASE) ? null : `move it to ${PREVIOUS_RELEASE}`;
}

t.test("code for older programs is in one folder, and serves only the last release", async t => {
  const faults = product.flatMap(({ path, text }) =>
    text.split("\n").flatMap((line, i) => {
      const fault = markFault(path, line);
      return fault === null ? [] : [`${path}:${i + 1}: ${fault}`];
    }),
  );
  t.strictSame(faults, []);
  t.equal(minorOf(RELEASES.at(-1)?.name ?? ""), PREVIOUS_VERSION);
  t.match(markFault("src/a.ts", `// COMPAT(${PREVIOUS_VERSION}): why`), /^move it/);
  t.match(markFault(`${PREVIOUS_RELEASE}a.ts`, "// COMPAT(0.7): why"), /delete it$/);
});

t.test("a comment that names an earlier release marks a reader of stored data", async t => {
  const faults: string[] = [];
  const isExempt = (path: string): boolean =>
    path.startsWith("src/migrations/") || path.startsWith(PREVIOUS_RELEASE);
  for (const { path, text } of product.filter(file => !isExempt(file.path))) {
    const lines = text.split("\n");
    lines.forEach((line, i) => {
      const comment = lines.slice(Math.max(0, i - 2), i + 1).join();
      if (/\b(release|swarmd) 0\.\d/i.test(line) && !comment.includes("STORED("))
        faults.push(`${path}:${i + 1}: ${line.trim()}`);
    });
  }
  t.strictSame(faults, []);
});

t.test("comments name only files that exist", async t => {
  const paths = tracked().map(path => `/${path}`);
  const found: string[] = [];
  for (const file of [...product, ...tests]) {
    file.text.split("\n").forEach((line, i) => {
      if (!/^\s*(\/\/|\/?\*)/.test(line)) return;
      for (const [name] of line.matchAll(/(?<![\w./*…-])\w[\w./-]*\.tsx?\b/g)) {
        const exists = paths.some(path => path.endsWith(`/${name}`));
        if (!exists) found.push(`${file.path}:${i + 1}: ${name}`);
      }
    });
  }
  t.strictSame(found, [], "name the file where it is now");
});

/** Words that Docker's manual does not use, each with the word that it uses. */
const ODD_WORDS: readonly (readonly [RegExp, string])[] = [
  [/(?<![Tt]here )\b(is|are) no (?!longer)\w/, "is not a"],
  [/\b(certificates?|keys?) end(s|ed)?\b/, "expires"],
  [/\bno longer(\.|$)/, "stop"],
  [/\ba text\b/, "a string"],
  [/\bwhole numbers?\b/, "integer"],
  [/\b(a|the|this) person\b|\bpeople\b/i, "user"],
  [/\bmend(s|ed)?\b/i, "fix"],
  [/\bplain containers?\b/, "standalone container"],
  [/\bfolders?\b/, "directory"],
  [/\bunder way\b/, "in progress"],
  [/\bgo(es)? on\b/, "continue"],
  [/\bfor good\b/, "permanently"],
];
/** Clusters have stored this name of a feature. */
const STORED_NAME = "access for people";

t.test("messages use the words of Docker's manual", async t => {
  const found: string[] = [];
  for (const file of product) {
    visit(file.tree, node => {
      const isText =
        ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node) || ts.isJsxText(node);
      if (!isText || !node.text.includes(" ") || node.text === STORED_NAME) return;
      for (const [pattern, better] of ODD_WORDS) {
        const [odd] = pattern.exec(node.text) ?? [];
        if (odd !== undefined)
          found.push(`${file.path}:${lineOf(file, node)}: "${odd}": write "${better}"`);
      }
    });
  }
  t.strictSame(found, []);
});

t.test("no notes and no dead code", async t => {
  const found: string[] = [];
  for (const file of [...product, ...tests]) {
    if (file.path.endsWith("tidy.test.ts")) continue;
    file.text.split("\n").forEach((line, i) => {
      if (/\b(TODO|FIXME|XXX|HACK)\b/.test(line)) found.push(`${file.path}:${i + 1}`);
      if (/^\s*\/\/\s*(const|let|if|return|await|import|for|\}|t\.)\b.*[;{]$/.test(line)) {
        found.push(`${file.path}:${i + 1}: commented-out code`);
      }
    });
  }
  t.strictSame(found, []);
});
