import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { LARAVEL } from "../bench/releases/projects.ts";
import {
  besideVisitor,
  namespaceOf,
  prepareCluster,
  swarmdSide,
  tryCompose,
  visit,
} from "../support/django.ts";
import { labUnavailable, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** Follows docs/deploy/php.md with `examples/laravel`. */

t.setTimeout(NO_TIMEOUT);

const SITE = "bookshop.example.com";
const VISIT_EVERY_MS = 250;
const PAGE = await readFile("docs/deploy/php.md", "utf8");

function blockOf(heading: string, language: string): string {
  const block = new RegExp(`^## ${heading}$.*?^\`\`\`${language}\n(.*?)^\`\`\``, "ms");
  const text = block.exec(PAGE)?.[1];
  if (text === undefined) throw new Error(`the page has no block under '${heading}'`);
  return text;
}

function migration(change: string): string {
  return `<?php
return new class extends Illuminate\\Database\\Migrations\\Migration {
    public function up(): void { Schema::table('orders', fn ($orders) => $orders->${change}); }
};`;
}

t.test("a PHP project", { skip: labUnavailable() ?? false, timeout: NO_TIMEOUT }, async t => {
  const lab = await startLab(t, "php", { managers: 1, workers: 1 });
  const side = swarmdSide(lab);
  await prepareCluster(lab);
  await LARAVEL.provideImages(side.laptop);
  await cp(LARAVEL.source, side.dir, { recursive: true });
  const namespace = await namespaceOf(side);
  const get = (path: string): Promise<string> =>
    side.laptop.exec(["curl", "-fsS", "-H", `Host: ${SITE}`, `http://${side.server.addr}${path}`]);
  const frontPage = () => visit(namespace, SITE);
  const edit = async (file: string, from: string, to: string): Promise<void> => {
    const path = join(side.dir, file);
    await writeFile(path, (await readFile(path, "utf8")).replace(from, to));
  };
  const addMigration = (name: string, change: string): Promise<void> =>
    writeFile(join(side.dir, `database/migrations/${name}.php`), migration(change));
  /** Runs the commands of a section until one fails, and calls `after` with each that succeeds. */
  const follow = async (heading: string, after?: (line: string) => Promise<void>) => {
    let output = "";
    for (const line of blockOf(heading, "sh").trim().split("\n")) {
      const { code, stdout, stderr } = await tryCompose(side, line.split(" ").slice(2));
      output += stdout + stderr;
      if (code !== 0) return { code, output };
      await after?.(line);
    }
    return { code: 0, output };
  };
  const order = async (book: string): Promise<void> => {
    const code = `App\\Jobs\\WriteReceipt::dispatch(App\\Order::create(['book' => '${book}']));`;
    const boot = `require 'vendor/autoload.php'; $app = require 'bootstrap/app.php';
      $app->make(Illuminate\\Contracts\\Console\\Kernel::class)->bootstrap();`;
    const result = await tryCompose(side, ["exec", "app", "php", "-r", `${boot} ${code}`]);
    if (result.code !== 0) throw new Error(result.stdout + result.stderr);
  };
  const receipt = (id: number): Promise<string> =>
    until(`receipt ${id} exists`, () => get(`/storage/${id}.txt`));
  const migrations = async (): Promise<string> =>
    (await tryCompose(side, ["exec", "app", "php", "artisan", "migrate:status"])).stdout;

  await t.test("the first deployment", async t => {
    await edit("compose.yaml", "services:\n", `services:\n${blockOf("Migrate in a job", "yaml")}`);
    await edit("compose.yaml", "  depends_on:\n", `  depends_on:\n${blockOf("Release", "yaml")}`);
    t.match(await follow("Release"), { code: 0, output: /bookshop is running/ });
    await order("Emma");
    await order("Emma");
    t.equal(await receipt(2), "Emma", "the worker runs the jobs");
  });

  await t.test("a bad migration, and its correction", async t => {
    await edit("config/shop.php", "Bookshop", "Second edition");
    const statuses = await besideVisitor(frontPage, VISIT_EVERY_MS, async visits => {
      await addMigration("0002_01_01_000000_index_books", "unique('book')");
      t.match(await follow("Release"), { code: 1, output: /Duplicate entry 'Emma'/ });
      t.match((await frontPage()).body, "Bookshop", "production is unchanged");
      await addMigration("0002_01_01_000000_index_books", "index('book')");
      t.match(await follow("Release"), { code: 0, output: /The rehearsal has passed/ });
      t.match((await frontPage()).body, "Second edition");
      return visits.map(({ status }) => status);
    });
    t.strictSame([...new Set(statuses)], [200], "no request fails");
    t.match(await migrations(), /index_books.*Ran/);
  });

  await t.test("a release in maintenance mode", async t => {
    await edit("config/shop.php", "Second edition", "Third edition");
    await addMigration("0003_01_01_000000_rename", "renameColumn('updated_at', 'changed_at')");
    const result = await follow("A release in maintenance mode", async line => {
      if (line.includes("artisan down")) await order("Ulysses");
      if (line !== "swarmd compose up") return;
      t.equal((await frontPage()).status, 503, "the site is closed");
      await t.rejects(get("/storage/3.txt"), /404/, "the job waits");
    });
    t.match(result, { code: 0, output: /not proven/ });
    t.match((await frontPage()).body, "Third edition");
    t.match(await migrations(), /rename.*Ran/);
    t.equal(await receipt(3), "Ulysses", "the job runs afterwards");
    await until("the release is proven", async () => {
      const { stdout } = await tryCompose(side, ["history"]);
      return !stdout.includes("not proven");
    });
  });
});
