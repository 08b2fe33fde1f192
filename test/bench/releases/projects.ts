import { join } from "node:path";
import type { LabHost } from "../../lab/lab.ts";
import { importProgram, publishProgram } from "../../lab/programs.ts";
import { EXAMPLE, provideGuestbookImages } from "../../support/django.ts";

export type Fault = "crash" | "500";

export interface Project {
  readonly name: string;
  /** The folder with its files. `.env` names the site in SITE. */
  readonly source: string;
  readonly front: string;
  readonly backend: string;
  /** Between the two. */
  readonly protocol: "HTTP" | "FastCGI";
  /** A text of the front page, and the file that has it. */
  readonly title: { readonly file: string; readonly pattern: RegExp };
  /** The line that breaks a release when it is appended to the file. */
  readonly faults: Readonly<Record<Fault, readonly [file: string, line: string]>>;
  /** The compose commands after the first `up`. */
  readonly setup: readonly (readonly string[])[];
  provideImages(laptop: LabHost): Promise<unknown>;
}

export const DJANGO: Project = {
  name: "Django",
  source: EXAMPLE,
  front: "nginx",
  backend: "web",
  protocol: "HTTP",
  title: { file: "guestbook/views.py", pattern: /(?<=^TITLE = ")[^"]*/m },
  faults: {
    crash: ["guestbook/settings.py", "a syntax error"],
    500: ["guestbook/views.py", `urlpatterns.insert(0, path("", lambda request: 1 / 0))`],
  },
  setup: [],
  provideImages: provideGuestbookImages,
};

export const LARAVEL: Project = {
  name: "Laravel",
  source: join(import.meta.dirname, "../../../examples/laravel"),
  front: "web",
  backend: "app",
  protocol: "FastCGI",
  title: { file: "config/shop.php", pattern: /(?<==> ')[^']*/ },
  faults: {
    crash: ["config/shop.php", "a syntax error"],
    500: ["routes/web.php", "Route::get('/', fn () => 1 / 0);"],
  },
  setup: ["exec -T app php artisan migrate --force".split(" ")],
  provideImages: laptop =>
    Promise.all([
      importProgram("laravel", [laptop], ["php:8.4-fpm", "composer:2"]),
      publishProgram("nginx", laptop, "nginx:stable"),
      publishProgram("mariadb", laptop, "mariadb:10.11"),
      publishProgram("redis", laptop, "redis:7"),
    ]),
};
