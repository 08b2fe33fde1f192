import t from "tap";
import type { FiguresView } from "../../src/model/answers/history-views.ts";
import { JudgedSite } from "../lab/judged-site.ts";
import { api, labUnavailable, must, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

t.setTimeout(NO_TIMEOUT);

t.test(
  "the history outlasts the daemon and the proxy's reload",
  { skip: labUnavailable() ?? false, timeout: NO_TIMEOUT },
  async t => {
    const lab = await startLab(t, "history", { managers: 1, workers: 0 });
    const [m1, site] = [lab.host("m1"), new JudgedSite(lab)];
    const statuses: number[] = [];
    const visit = async () => {
      for (let n = 0; n < 20; n += 1)
        statuses.push(await site.visit(0, n < 8 ? "/cgi-bin/search?secret=1" : "/"));
    };
    const past = () => must(m1, "status", "--since", "20m");
    await must(m1, "edge", "on", "--no-certificates");
    t.match(await site.up({ search: 500 }), { code: 0 });
    await until("the record of the release", async () =>
      /Release 1 of shop .*: deployed/.test(await past()),
    );
    await visit();
    // A kill while a minute is being recorded loses that minute.
    await until("the middle of a minute", () => Math.abs((Date.now() % 60_000) - 32_000) < 22_000);
    await m1.kill();
    await visit();
    await m1.start();
    await until(
      "the daemon",
      async () => (await past()).match(/swarmd started on m1/g)?.length === 2,
    );
    // The daemon reloads the proxy meanwhile.
    for (let round = 0; round < 12; round += 1) await visit();
    const expected = [statuses.length, statuses.filter(status => status >= 500).length];
    const series = await until(
      `${expected} requests and errors`,
      async () => {
        const { series } = await api<FiguresView>(m1, "GET", "/swarmd/v1/history/figures");
        const { figures = {} } = series.find(({ kind }) => kind === "site") ?? {};
        const counts = ["requests", "errors"].map(name =>
          figures[name]?.reduce((a, b) => Number(a) + Number(b)),
        );
        if (expected.some((sent, i) => !(Math.abs(Number(counts[i]) - sent) <= sent / 100)))
          throw new Error(`${counts}`);
        return series.length < 3 ? null : series;
      },
      180_000,
    );
    t.strictSame(series.map(({ name, owner }) => `${name} ${owner}`).sort(), [
      "m1 ",
      "shop.test shop_web",
      "shop_web shop_web",
    ]);
    const hog = ["--limit-memory", "16m", "busybox", "sh", "-c", "tail /dev/zero; sleep 9999"];
    await must(m1, "service", "create", "-d", "--no-resolve-image", "--name", "hog", ...hog);
    await until("the record of an OOM kill that its task survives", async () =>
      (await past()).includes("A process of hog was killed for lack of memory"),
    );
    const text = await past();
    t.comment(text);
    t.match(text, /shop.test failed for \d+ requests/);
    t.notMatch(text, "secret");
    for (const [, command = ""] of text.matchAll(/Logs: swarmd ((?:logs|compose) .*)/g))
      await t.resolves(must(m1, ...command.split(" ")), command);
  },
);
