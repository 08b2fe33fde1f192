import t from "tap";
import { labUnavailable } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";
import { overlayRig } from "../support/overlay-rig.ts";
import { testTcpClients } from "./overlay-clients/tcp.ts";
import { testUdpClients } from "./overlay-clients/udp.ts";

const skip = labUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("clients of overlay networks", { skip }, async t => {
  const rig = await overlayRig(t, "flows", { managers: 1, workers: 1 });
  await t.test("UDP clients that keep their socket", t => testUdpClients(t, rig));
  // This part is the last, because the worker leaves the cluster.
  await t.test("open connections", t => testTcpClients(t, rig));
});
