import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import t from "tap";
import packageJson from "../../../package.json" with { type: "json" };
import { referencePages } from "../../../scripts/docs/pages.ts";

t.test("docs/reference equals the output of the program", async t => {
  for (const [name, page] of Object.entries(await referencePages())) {
    t.equal(
      readFileSync(join("docs/reference", name), "utf8"),
      page,
      `${name} is outdated: run npm run docs`,
    );
  }
});

/** Returns the anchors of the headings of a page. */
function anchorsOf(path: string): ReadonlySet<string> {
  const headings = readFileSync(path, "utf8").matchAll(/^#+ (.+)$/gm);
  return new Set(
    [...headings].map(([, heading = ""]) =>
      heading
        .toLowerCase()
        .replace(/[^\w\- ]/g, "")
        .replaceAll(" ", "-"),
    ),
  );
}

function pages(): readonly string[] {
  const words = ["ls-files", "--cached", "--others", "--exclude-standard", "*.md"];
  return execFileSync("git", words, { encoding: "utf8" }).trim().split("\n").filter(existsSync);
}

t.test("links lead to pages and headings that exist", async t => {
  const broken: string[] = [];
  for (const page of pages()) {
    const links = readFileSync(page, "utf8").matchAll(/\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]+))?\)/g);
    for (const [link, path = "", anchor] of links) {
      const target = path === "" ? page : join(dirname(page), path);
      const exists = existsSync(target) && (anchor === undefined || anchorsOf(target).has(anchor));
      if (!exists) broken.push(`${page}: ${link}`);
    }
  }
  t.strictSame(broken, []);
});

t.test("the named files exist", async t => {
  const named = /`((?:cli|packaging|proto|scripts|src|test|ui)\/[\w./-]+\.[a-z]+)`/g;
  const missing: string[] = [];
  for (const page of pages()) {
    const files = readFileSync(page, "utf8").matchAll(named);
    for (const [, file = ""] of files) if (!existsSync(file)) missing.push(`${page}: ${file}`);
  }
  t.strictSame(missing, []);
});

/** Returns the lines of a page's code blocks in one language, without comments. */
function codeLines(page: string, language: string): readonly string[] {
  return [...readFileSync(page, "utf8").matchAll(/^```(\w*)\n(.*?)\n```$/gms)]
    .filter(([, kind]) => kind === language)
    .flatMap(([, , text = ""]) => text.split("\n"))
    .map(line => line.replace(/ #.*/, "").trim());
}

// test/e2e/release.test.ts builds and installs the package in a fresh clone.
// test/e2e/getting-started.test.ts runs the guide.
t.test("the README begins with the steps of Getting started", async t => {
  const guide = "docs/start/getting-started.md";
  const steps = codeLines(guide, "sh").filter(line => /^(npm|swarmd) /.test(line));
  const [install, ...deploy] = steps.slice(0, steps.indexOf("swarmd compose up") + 1);
  t.equal(install, "npm run install:global");
  t.strictSame(codeLines("README.md", "sh"), [
    "git clone https://ADDRESS/swarmd.git && cd swarmd",
    ...[install, "npm run demo", "npm test"],
    ...deploy,
  ]);
  const firstScreen = readFileSync("README.md", "utf8").split("\n").slice(0, 30).join("\n");
  t.match(firstScreen, /^swarmd compose up/m);
  const [label] = codeLines(guide, "yaml").filter(line => line.startsWith("swarmd."));
  t.match(firstScreen, `\`${label}\``);
});

t.test("no page names a file of swarmd by its version", async t => {
  const file = new RegExp(`swarmd[-_]${RegExp.escape(packageJson.version)}`);
  const naming = pages().filter(page => file.test(readFileSync(page, "utf8")));
  t.strictSame(naming, []);
});
