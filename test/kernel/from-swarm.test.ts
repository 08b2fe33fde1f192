import t from "tap";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { kernelRig, until } from "./rig.ts";

/** Takes over a swarm whose routing mesh (IPVS) and encrypted network (ESP) carry traffic. */

t.setTimeout(NO_TIMEOUT);

t.test("a swarm on a stock kernel", async t => {
  const { first, second, targets, program, run, loadImages } = await kernelRig(t, "swarm");
  const servers = [first, second];
  const untilServed = async (when: string): Promise<void> => {
    for (const { name, addr } of servers) {
      const page = await until(`${name} answers ${when}`, () =>
        run("curl", "-sSf", "-m", "20", `http://${addr}:8080/`),
      );
      t.match(page, " v2 ", `${name} has the page of the other service ${when}`);
    }
  };
  await Promise.all(servers.map(loadImages));
  await first.sh(`docker swarm init --advertise-addr ${first.addr} --dispatcher-heartbeat 20s`);
  const token = (await first.sh("docker swarm join-token -q worker")).trim();
  await second.sh(`docker swarm join --token ${token} ${first.addr}`);
  const create = "docker service create -d --no-resolve-image --init --network sealed --constraint";
  await first.sh(`docker network create -d overlay -o encrypted sealed
    ${create} node.role==worker --name back swarmd/web:2
    ${create} node.role==manager --name front -p 8080:80 busybox nc -ll -p 80 -e nc back 80`);
  await untilServed("in swarm mode");
  t.match(await second.sh("ip -s xfrm state"), /[1-9]\d*\(packets\)/, "ESP has carried packets");

  const takeOver = (...flags: string[]) =>
    run(program, "up", "--from-swarm", "--yes", ...flags, ...targets);
  t.comment(await takeOver());
  await untilServed("after the switch");
  t.match(await second.sh("wg show swg0 transfer"), /\t[1-9]\d*\t[1-9]/);
  await takeOver("--back");
  await untilServed("on the way back");
  await takeOver();
  await takeOver("--finish");
  await untilServed("without the swarm");
});
