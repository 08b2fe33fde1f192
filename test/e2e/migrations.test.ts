import t from "tap";
import { UPLINK } from "../../src/overlay/core/names.ts";
import { httpGet, labUnavailable, must, startLab, until, untilRunning } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { PAGE } from "../support/overlay-rig.ts";

/** Tests the migrations of what no recorded data directory has: firewall rules, and keys in use. */

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

/** Puts the rules and the keys where release 0.1 had them. */
const AS_FIRST_RELEASE = `cd "$0"
  for direction in -i -o; do
    iptables -w -D FORWARD $direction ${UPLINK.hostDevice} -j ACCEPT
    iptables -w -I DOCKER-USER $direction ${UPLINK.hostDevice} -j ACCEPT
  done
  iptables -w -P FORWARD DROP
  mv overlay/wireguard.json data/worker/overlay/
  echo '{"format":1,"by":"0.1.0"}' >data/format.json`;

t.test("a host of the first release keeps its ports and its keys", { skip }, async t => {
  const lab = await startLab(t, "migrations", { managers: 1, workers: 1 });
  const [m1, w1] = [lab.host("m1"), lab.host("w1")];
  const web = ["--name", "web", "--publish", "8080:80", "--constraint", "node.role==manager"];
  await must(m1, "service", "create", "-d", ...web, "swarmd/web:1");
  await untilRunning(m1, "web", 1);
  // The request crosses the encrypted mesh, from w1 to m1.
  const answers = async (): Promise<boolean> =>
    (await httpGet(lab, `http://${w1.addr}:8080${PAGE}`)).code === 0;
  const keys = (): Promise<string> => w1.exec(["cat", `${w1.paths.dir}/overlay/wireguard.json`]);
  await until("the port answers", answers);
  const before = await keys();

  await w1.stop();
  await w1.exec(["sh", "-ec", AS_FIRST_RELEASE, w1.paths.dir]);
  await w1.start();

  const rules = (await w1.exec(["iptables", "-w", "-S"])).split("\n");
  t.strictSame(
    rules.filter(rule => rule.includes(UPLINK.hostDevice)).sort(),
    ["-i", "-o"].map(direction => `-A FORWARD ${direction} ${UPLINK.hostDevice} -j ACCEPT`),
  );
  t.equal(await keys(), before);
  t.notMatch(await w1.exec(["ls", `${w1.paths.data}/worker/overlay`]), /wireguard/);
  await until("the port still answers", answers);
});
