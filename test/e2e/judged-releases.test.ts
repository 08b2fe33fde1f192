import t from "tap";
import { JudgedSite } from "../lab/judged-site.ts";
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
    t.match(await site.up(), { code: 0 });
    await until("the site", async () => (await site.visit(0)) === 200);

    const broken = await site.visited(500, () => site.up({ status: 500 }));
    t.match(broken.result, {
      code: 1,
      stdout: /shop.test answers with 500.*Error: no such column.*is back at release 1/s,
    });
    t.same(broken.failed, [], `none of ${broken.count} visits has failed`);

    t.match(await site.up({ search: 500 }), { code: 0 });
    const { result: alert } = await site.visited(250, () => says("since release 3"));
    t.match(alert, /most at \/cgi-bin\/search.*swarmd stack rollback shop 1/s);
    const history = await must(m1, "stack", "history", "shop");
    t.comment(`${broken.result.stdout}\n${alert}\n${history}`);
    t.match(history, /^2 .* rolled back to 1 +\d+ +0%/m);

    await site.setHanging(true);
    await site.visited(500, () => says("gets no visitors"));
    for (let n = 0; n < 9; n += 1) t.equal(await site.visit(n), 200);
    await site.setHanging(false);
    await until("the replica's return", async () => !(await status()).includes("gets no visitors"));
  },
);
