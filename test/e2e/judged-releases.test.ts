import t from "tap";
import { JudgedSite, type SiteVersion } from "../lab/judged-site.ts";
import { labUnavailable, must, startLab, swarmd, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

t.setTimeout(NO_TIMEOUT);

t.test(
  "a release is judged by what its site answers",
  { skip: labUnavailable() ?? false, timeout: NO_TIMEOUT },
  async t => {
    const lab = await startLab(t, "judged-releases", { managers: 1, workers: 2 });
    const [m1, site] = [lab.host("m1"), new JudgedSite(lab)];
    const status = async () => (await swarmd(m1, ["status"])).stdout;
    const says = (text: string) =>
      until(`status says "${text}"`, async () => {
        const said = await status();
        if (!said.includes(text)) throw new Error(said);
        return said;
      });
    await must(m1, "edge", "on", "--no-certificates");
    site.databaseImage = "swarmd/app:1";
    t.match(await site.up(), { code: 0 });
    await until("the site", async () => (await site.visit(0)) === 200);

    site.databaseImage = "swarmd/app:2";
    const broken = await site.visited(500, () => site.up({ status: 500 }));
    t.match(broken.result, {
      code: 1,
      stdout:
        /shop.test answers with 500.*Error: no such column.*is back at release 1.*shop_db keeps its new image/s,
    });
    // On a busy machine, a visit can time out although only the old version serves.
    t.strictSame(
      broken.failed.filter(visit => visit.status !== 0),
      [],
      `none of ${broken.count} visits has got an error`,
    );
    t.match(await must(m1, "service", "ls"), /shop_db .*swarmd\/app:2/);

    t.match(await site.up({ search: 500 }), { code: 0 });
    const { result: alert } = await site.visited(250, () => says("since release 4"));
    t.match(alert, /most at \/cgi-bin\/search.*swarmd stack rollback shop 3/s);
    const history = await must(m1, "stack", "history", "shop");
    t.comment(`${broken.result.stdout}\n${alert}\n${history}`);
    t.match(history, /^2 .* rolled back to 1 +\d+ +\S+%.*\n3 .* kept from 2 .* db: image/m);

    await site.setHanging(true);
    await site.visited(500, () => says("gets no visitors"));
    // The hosts learn of the ejection later than `status` does.
    await until("nine good visits in a row", async () => {
      for (let n = 0; n < 9; n += 1) if ((await site.visit(n)) !== 200) return false;
      return true;
    });
    await site.setHanging(false);
    await until("the replica's return", async () => !(await status()).includes("gets no visitors"));

    const deadline = (time: string) =>
      must(
        m1,
        "service",
        "update",
        "-d",
        "--label-add",
        `swarmd.update.deadline=${time}`,
        "shop_web",
      );
    /** The deadline ends only when the new task is seen to wait, however slow its start is. */
    const late = async (version: SiteVersion, reason: string) => {
      const result = site.up(version);
      await until(reason, async () =>
        (await must(m1, "service", "ps", "--no-trunc", "shop_web")).includes(reason),
      );
      await deadline("1s");
      return result;
    };
    t.match(await late({ bind: "127.0.0.1" }, "gives no answer"), {
      code: 1,
      stdout: /is back at release 4/,
    });

    t.match(await late({ status: 503, hasVolume: true }, "answers with 503"), {
      code: 1,
      stdout: /may be migrating.*stack rollback shop 4/s,
    });
    await says("Release 6 of shop has missed its deadline");
    await deadline("10m");
    await until("the release has worked", async () => {
      await site.endMigration();
      return /^6 .* deployed /m.test(await must(m1, "stack", "history", "shop"));
    });

    // The old tasks would stay in service if the new ones started first.
    const closed = { status: 400, search: 400, order: "stop-first" } as const;
    t.match(await site.up(closed), {
      code: 1,
      stdout: /shop.test answers with 400, unlike before the release/,
    });
    await site.visited(250, () => says("shop_web serves almost none of its visitors"));
    t.match(await site.up(closed), {
      code: 0,
      stdout: /Deploying release.*warning: shop.test answers with 400/s,
    });
    t.match(await site.upAgain(), {
      code: 0,
      stdout: /No changes.*shop is deployed, but shop.test answers with 400/s,
    });
  },
);
