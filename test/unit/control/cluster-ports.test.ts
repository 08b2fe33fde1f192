import t from "tap";
import type { PortConfig, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { anId, aSpec, create, never, refused, update } from "../../support/control-calls.ts";
import { type ControlRig, controlRig, SELF_ID } from "../../support/control-rig.ts";
import { DESCRIPTION } from "../../support/sim-node.ts";

function publishing(name: string, PublishedPort: number, more: PortConfig = {}): ServiceSpec {
  return aSpec(name, { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort, ...more }] } });
}

function listen(rig: ControlRig, addresses: object): void {
  const description = { ...DESCRIPTION, ...addresses };
  rig.store.put({ op: "patch", table: "nodes", id: SELF_ID, fields: { description } });
}

const UDP = { Protocol: "udp" } as const;

t.test("a service cannot publish a port that the cluster uses", async t => {
  const rig = controlRig();
  await create(rig, publishing("dind", 2376));
  listen(rig, { listenAddr: "0.0.0.0:12377", apiAddr: "[::]:2376", httpAddr: "127.0.0.1:9323" });
  const tries = (port: number, more?: PortConfig): Promise<string> =>
    refused(create(rig, publishing(`s${anId()}`, port, more)));
  t.match(
    await tries(2377),
    /^400 .*port 2377\/tcp is in use by the cluster for connections between/,
  );
  t.match(await tries(12377), /connections between its nodes/);
  t.match(await tries(9323, { PublishMode: "host" }), /its metrics/);
  t.match(await tries(4789, UDP), /overlay networks/);
  t.strictSame(
    [await tries(2377, UDP), await tries(4789)],
    ["done", "done"],
    "the other protocol is free",
  );

  t.equal(await refused(update(rig, "dind", publishing("dind", 2376, { TargetPort: 81 }))), "done");
  await update(rig, "dind", publishing("dind", 8080));
  t.match(await refused(update(rig, "dind", publishing("dind", 2376))), /its API/);
  const { version } = await rig.client.call("service.get", { ref: "dind" }, never);
  const services = [{ ref: "dind", version, spec: publishing("dind", 2376) }];
  t.match(await refused(rig.client.call("service.ports", { services }, never)), /its API/);
});

t.test("the ports of WireGuard are free until there is an encrypted network", async t => {
  const rig = controlRig();
  const spec = { Name: "sealed", Driver: "overlay", Options: { encrypted: "" } };
  const encrypts = (): Promise<string> =>
    refused(rig.client.call("network.create", { id: anId(), spec }, never));
  await create(rig, publishing("vpn", 51820, UDP));
  t.match(await encrypts(), /need port 51820\/udp, which service vpn publishes/);
  await update(rig, "vpn", publishing("vpn", 51830, UDP));
  t.equal(await encrypts(), "done");
  t.match(await refused(update(rig, "vpn", publishing("vpn", 51821, UDP))), /encrypted networks/);
});

t.test("without an ingress network, only ports of hosts can be published", async t => {
  const rig = controlRig({ hasIngress: false });
  const missing = /^400 .*service needs ingress network, but no ingress network is present/;
  t.match(await refused(create(rig, publishing("web", 8080))), missing);
  await create(rig, publishing("web", 8080, { PublishMode: "host" }));
  t.match(await refused(update(rig, "web", publishing("web", 8080))), missing);
});
