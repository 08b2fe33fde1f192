import t from "tap";
import { compose, prepareGuestbook, release, SITE, swarmdSide } from "../support/django.ts";
import { labUnavailable, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

t.setTimeout(NO_TIMEOUT);

const ENTRY = "Greetings";
const NEW_TITLE = "Second edition";
/** Django accepts a form whose token equals its cookie. */
const CSRF_TOKEN = "a".repeat(32);

t.test(
  "examples/django serves visitors, also during a release",
  { skip: labUnavailable() ?? false, timeout: NO_TIMEOUT },
  async t => {
    const lab = await startLab(t, "django", { managers: 1, workers: 1 });
    await prepareGuestbook(lab);
    const side = swarmdSide(lab);
    const visit = (path: string, ...flags: string[]): Promise<string> => {
      const url = `http://${side.server.addr}${path}`;
      return side.laptop.exec(["curl", "-fsS", "-H", `Host: ${SITE}`, ...flags, url]);
    };
    await compose(side, ["up"]);
    t.match(await until("the site answers", () => visit("/")), "<title>Guestbook</title>");
    await t.resolves(visit("/static/guestbook.css"), "nginx serves the collected files");

    const form = `text=${ENTRY}&csrfmiddlewaretoken=${CSRF_TOKEN}`;
    await visit("/", "--cookie", `csrftoken=${CSRF_TOKEN}`, "--data", form);
    t.equal(await until("the worker exports the entry", () => visit("/media/1.txt")), ENTRY);

    const { visits, newPageMs } = await release(side, NEW_TITLE);
    t.not(newPageMs, null, "the visitor gets the new page");
    t.strictSame(
      visits.filter(({ status }) => status !== 200),
      [],
      "no request fails",
    );
    t.match(await visit("/"), ENTRY, "the database keeps the entry");
    t.equal(await visit("/media/1.txt"), ENTRY, "the volume keeps its file");
  },
);
