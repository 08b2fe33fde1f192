import { readFileSync } from "node:fs";
import t from "tap";
import { logExcerpt } from "../../../cli/releases/log-excerpt.ts";

const excerptOf = (lines: readonly string[]) => logExcerpt(lines.join("\n"));

/** Recorded with Tomcat 10.1, OpenJDK 17, Node.js 20, Python 3.11 and PostgreSQL 15. Paths are shortened. */
const REASONS = {
  tomcat: ["IllegalStateException: depot cannot start", "Caused by: java.net.ConnectException"],
  java: ["IllegalStateException: depot cannot start", "Caused by: java.net.ConnectException"],
  node: ["Error: Cannot find module 'left-out'"],
  drizzle: ["Failed query: ALTER TABLE", 'column "title" of relation "notes" contains null values'],
  django: ['IntegrityError: column "title" of relation "notes" contains null values'],
  sqlalchemy: [
    'ProgrammingError: (psycopg2.errors.UndefinedTable) relation "users" does not exist',
  ],
};

for (const [program, reasons] of Object.entries(REASONS)) {
  t.test(`the excerpt has the exception of ${program}`, async t => {
    const log = readFileSync(new URL(`../../golden/logs/${program}.txt`, import.meta.url), "utf8");
    const excerpt = logExcerpt(log);
    for (const reason of reasons) t.match(excerpt.join("\n"), reason);
    t.ok(excerpt.length <= 24, "it fits on a screen");
    const later = Array.from({ length: 40 }, (_, i) => `12:00:${i} ERROR the site is not ready`);
    const withLater = excerptOf([log, ...later]).join("\n");
    for (const reason of reasons) t.match(withLater, reason, "also before further errors");
  });
}

t.test("the error above a long stack trace comes before the end of the log", async t => {
  const frames = Array.from({ length: 15 }, (_, i) => `    at handleError${i}`);
  const cause = "Error: Cannot find module 'oss'";
  t.strictSame(excerptOf(["starting", cause, ...frames]), [cause, "…", ...frames.slice(5)]);
  t.strictSame(excerptOf([cause, ...frames.slice(5)]), [cause, ...frames.slice(5)]);
  t.strictSame(excerptOf(["starting", cause]), ["starting", cause]);
  const php = frames.map((_, i) => `#${i} Database.php(952): reportQueryError()`);
  t.strictSame(excerptOf([cause, ...php]), [cause, "…", ...php.slice(5)]);
  const ruby = frames.map((_, i) => `/gems/errors.rb:${i}:in 'connect'`);
  const bad = "PG::ConnectionBad: could not translate host name";
  t.strictSame(excerptOf([bad, ...ruby]), [bad, "…", ...ruby.slice(5)]);
});

t.test("frames and source code that only name an error are left out", async t => {
  const code = [
    "    at handleError",
    "\tat a.AppException.<init>(A.java:1)",
    "    except KeyError:",
  ];
  const end = Array.from({ length: 10 }, (_, i) => `line ${i}`);
  t.strictSame(excerptOf([...code, "    raise NotImplementedError", ...end]), end);
});
