import t from "tap";
import { lostHosts } from "../../../cli/compose/core/lost-hosts.ts";
import { dataSpec } from "../../support/data-cluster.ts";

t.test("a project with data that loses all its host names is suspect", async t => {
  const web = (hosts: string) => ({ Name: "web", Labels: { "swarmd.host": hosts } });
  const [old, db] = [web("a.test:80,b.test:80"), dataSpec("db", { data: "keep" })];
  const names = ["a.test", "b.test"];
  t.same(lostHosts([old, db], [web("c.test:80")], []), { names, isSuspect: true });
  t.same(lostHosts([old, db], [db], ["web"]), { names, isSuspect: true });
  t.same(lostHosts([old], [web("c.test:80")], []), { names, isSuspect: false });
  t.same(lostHosts([old, db], [web("a.test:81")], []), { names: ["b.test"], isSuspect: false });
  t.same(lostHosts([old, db], [db], []), { names: [], isSuspect: false });
});
