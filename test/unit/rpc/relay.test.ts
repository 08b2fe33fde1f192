import t from "tap";
import { silentLogger } from "../../../src/base/logger.ts";
import { RpcClients } from "../../../src/rpc/clients.ts";
import { CAClient, CAService } from "../../../src/rpc/gen/swarmd/v1/ca.ts";
import { RpcServer } from "../../../src/rpc/server.ts";
import { relay } from "../../../src/rpc/tunnel/relay.ts";
import { realClock } from "../../../src/system/real.ts";
import { CA_ACCESS } from "../../../src/tls/ca-service.ts";
import { TestCa, TestIdentitySource } from "../../support/test-ca.ts";

t.test("a manager relays to the leader only, which sees the node's own certificate", async t => {
  const ca = await TestCa.create();
  const deps = { clock: realClock, logger: silentLogger };
  const callers: (string | undefined)[] = [];
  const manager = async () => {
    const identity = new TestIdentitySource(await ca.identity("manager"));
    const server = new RpcServer(
      { listenAddr: { host: "127.0.0.1", port: 0 } },
      { ...deps, identity, isRemoved: () => false },
    );
    const getRootCa = async (_: unknown, { peer }: { peer: { nodeId: string } | null }) => {
      callers.push(peer?.nodeId);
      return {};
    };
    server.addService({ getRootCa: CAService.getRootCa }, { getRootCa } as never, CA_ACCESS);
    t.teardown(() => server.close(0));
    return { server, addr: `127.0.0.1:${(await server.start()).port}` };
  };
  const [leader, follower, other] = [await manager(), await manager(), await manager()];
  follower.server.onRelay(socket => void relay(socket, { ...deps, leaderAddr: () => leader.addr }));
  const worker = await ca.identity("worker");
  const clients = new RpcClients({}, { ...deps, identity: new TestIdentitySource(worker) });
  const call = (addr: string, via: string) => {
    const client = clients.relayedClient(CAClient, { addr, via }, {});
    return new Promise((resolve, reject) => {
      client.getRootCa({}, (error, answer) => (error ? reject(error) : resolve(answer)));
    }).finally(() => client.close());
  };
  await call(leader.addr, follower.addr);
  await t.rejects(call(other.addr, follower.addr));
  await t.rejects(call(leader.addr, other.addr), "a manager that does not relay");
  t.strictSame(callers, [worker.nodeId]);
});
