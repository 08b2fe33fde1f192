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
  const untilPageHas = (text: string) =>
    until(`the page has ${text}`, async () => (await frontPage()).body.includes(text));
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
  const untilReleased = () =>
    until("the release has ended", async () => {
      const { stdout } = await tryCompose(side, ["history"]);
      return !/deploying|not proven/.test(stdout);
    });

  await t.test("the first deployment", async t => {
    t.match(await follow("The first deployment"), { code: 0, output: /500/ });
    await untilPageHas("Bookshop");
    await order("Emma");
    t.equal(await receipt(1), "Emma", "the worker runs the job");
  });

  await t.test("a routine release", async t => {
    await edit("config/shop.php", "Bookshop", "Second edition");
    await addMigration("0002_01_01_000000_add_note", "string('note')->nullable()");
    const statuses = await besideVisitor(frontPage, VISIT_EVERY_MS, async visits => {
      t.match(await follow("A routine release"), { code: 0, output: /add_note/ });
      await untilPageHas("Second edition");
      await untilReleased();
      return visits.map(({ status }) => status);
    });
    t.strictSame([...new Set(statuses)], [200], "no request fails");
  });

  await t.test("a release in maintenance mode", async t => {
    await edit("config/shop.php", "Second edition", "Third edition");
    await addMigration("0003_01_01_000000_rename_note", "renameColumn('note', 'remark')");
    const result = await follow("A release in maintenance mode", async line => {
      if (line.includes("artisan down")) await order("Ulysses");
      if (!line.includes("migrate")) return;
      t.equal((await frontPage()).status, 503, "the site is closed");
      await t.rejects(get("/storage/2.txt"), /404/, "the job waits");
    });
    t.match(result, { code: 0, output: /not proven.*rename_note/s });
    await untilPageHas("Third edition");
    t.equal(await receipt(2), "Ulysses", "the job runs afterwards");
    await untilReleased();
  });

  await t.test("a rehearsal", async t => {
    const heading = "Try a migration first";
    await edit("compose.yaml", "services:\n", `services:\n${blockOf(heading, "yaml")}`);
    await edit("config/shop.php", "Third edition", "Fourth edition");
    await order("Emma");
    await addMigration("0004_01_01_000000_index_books", "unique('book')");
    t.match(await follow(heading), { code: 1, output: /Duplicate entry 'Emma'/ });
    t.match((await frontPage()).body, "Third edition", "production is unchanged");
    await addMigration("0004_01_01_000000_index_books", "index('book')");
    t.match(await follow(heading), { code: 0, output: /The rehearsal has passed/ });
    await untilPageHas("Fourth edition");
    const { stdout } = await tryCompose(side, ["exec", "app", "php", "artisan", "migrate:status"]);
    t.match(stdout, /index_books.*Ran/, "production has the migration");
  });
});
