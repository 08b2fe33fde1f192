import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import { FIRST_MESH } from "../../../src/model/state/mesh.ts";
import { MESH_ID, type OverlayChange } from "../../../src/model/state/overlay.ts";
import { AUDIT_INTERVAL_MS } from "../../../src/overlay/upkeep/data-path-auditor.ts";
import { eventually } from "../../support/eventually.ts";
import { exactly } from "../../support/exactly.ts";
import { endOverlay, HostTables, overlayNode, SELF } from "../../support/overlay-node.ts";
import { aTask } from "../../support/tasks.ts";

/** Longer than a task waits for an impossible network. */
const PATIENCE_MS = 11_000;
/** The time before a failed change is repeated. */
const RETRY_MS = 100;
const OTHER = {
  id: "n2",
  addr: "192.0.2.2",
  index: 2,
  publicKey: Buffer.alloc(32, 1).toString("base64"),
};

/** The tables of a host with one other host and one encrypted network. */
function tablesWith(other: typeof OTHER, ingress = false): OverlayChange[] {
  const flags = { internal: false, attachable: false, ingress, encrypted: true };
  const subnets = [{ subnet: "10.0.1.0/24", gateway: "10.0.1.1" }];
  const network = { id: "net", name: "db", vni: 4_097, subnets, ...flags, dataPathPort: 4_789 };
  return [
    { action: "update", kind: "host", item: { ...SELF, index: 1, publicKey: "" } },
    { action: "update", kind: "host", item: other },
    { action: "update", kind: "mesh", item: { id: MESH_ID, ...FIRST_MESH } },
    { action: "update", kind: "network", item: network },
  ];
}

/** A host whose own tunnel uses the port of encrypted networks. */
class WithTunnel extends HostTables {
  override async run(command: readonly string[], input = ""): Promise<string> {
    const text = command.join(" ");
    if (text === "wg show all listen-port") return "office\t51820\nswg0\t40123\n";
    if (text.includes("wg addconf")) {
      throw new SwarmError("failed_precondition", "Unable to modify: Address already in use");
    }
    return super.run(command, input);
  }
}

t.test("a tunnel of the host on the port of encrypted networks is named", async t => {
  const { overlay, clock } = await overlayNode(t, { commands: new WithTunnel(), wireguard: null });
  overlay.apply({ changes: tablesWith(OTHER), isComplete: true });
  const networks = [{ networkId: "net", addresses: ["10.0.1.2/24"], aliases: [] }];
  const preparing = overlay.prepare(aTask({ task: { networks } }), new AbortController().signal);
  let said = "";
  preparing.catch((error: Error) => {
    said = error.message;
  });
  const why = /UDP port 51820 is in use on this host by the WireGuard device office/;
  const isTold = (): boolean => {
    clock.advance(RETRY_MS);
    return why.test(overlay.troubles().join());
  };
  await eventually(isTold, { what: "a trouble of the node" });
  await t.resolves(overlay.programmed(), "other networks need not wait");
  await eventually(
    () => {
      clock.advance(PATIENCE_MS);
      return said !== "";
    },
    { what: "the task's end" },
  );
  t.match(said, /^network db cannot be created on this node: /);
  t.match(said, why);
  await endOverlay(overlay);
});

t.test("a single server needs neither the port nor WireGuard", async t => {
  for (const wireguard of [null, "missing program: wg"]) {
    const { overlay } = await overlayNode(t, { commands: new WithTunnel(), wireguard });
    // The other entry is that of the server whose backup this one has restored.
    overlay.apply({ changes: tablesWith({ ...OTHER, publicKey: "" }), isComplete: true });
    await overlay.programmed();
    const { wanted } = await overlay.answers.network(
      { kind: "network", networkId: "net" },
      new AbortController().signal,
    );
    t.match(wanted, { hosts: 0 }, "the network has a plan, without peers");
    t.notMatch(overlay.troubles().join(), /encrypted networks/);
    await endOverlay(overlay);
  }
});

/** The addresses and routes of the mesh, as `ip` changes and lists them. */
class WithMesh extends HostTables {
  readonly lines = new Set<string>();

  override async run(command: readonly string[], input = ""): Promise<string> {
    for (const [, line = ""] of input.matchAll(/^((?:addr|route) replace .* dev swg0.*)$/gm)) {
      this.lines.add(line);
    }
    const text = command.join(" ");
    if (text.includes("link show dev swg0")) return "7: swg0: <UP>";
    if (!text.endsWith("route show dev swg0")) return super.run(command, input);
    const routes = [...this.lines].filter(line => line.startsWith("route"));
    return routes.map(line => `${line.split(/[ /]/)[2]} scope link \n`).join("");
  }
}

t.test("addresses and routes of the mesh come back after somebody deleted them", async t => {
  const commands = new WithMesh();
  const { overlay, clock } = await overlayNode(t, { commands, wireguard: null });
  overlay.apply({ changes: tablesWith(OTHER, true), isComplete: true });
  await overlay.programmed();
  const whole = [...commands.lines].sort();
  t.match(whole, exactly([/^addr replace 169.254.192.1/, /^route replace 169.254.192.2/]));
  const stop = new AbortController();
  const running = overlay.run(stop.signal);
  // The kernel deletes the routes of an address with it.
  for (const deleted of [whole, whole.slice(1)]) {
    for (const line of deleted) commands.lines.delete(line);
    const isBack = (): boolean => {
      clock.advance(AUDIT_INTERVAL_MS);
      return commands.lines.size === whole.length;
    };
    await eventually(isBack, { what: deleted.join() });
  }
  stop.abort();
  await running;
});

/** A host whose WireGuard device is up already, with this address. */
class WithDevice extends WithMesh {
  isFlushed = false;
  addr = "";

  override async run(command: readonly string[], input = ""): Promise<string> {
    this.isFlushed ||= input.includes("addr flush dev swg0");
    const isAsked = command.join(" ").endsWith("addr show dev swg0");
    return isAsked
      ? `7: swg0    inet ${this.addr}/32 scope global swg0`
      : super.run(command, input);
  }
}

t.test("the address of an earlier node goes, and a restart keeps the own one", async t => {
  for (const [addr, isFlushed] of [
    ["169.254.192.7", true],
    ["169.254.192.1", false],
  ] as const) {
    const commands = Object.assign(new WithDevice(), { addr });
    const { overlay } = await overlayNode(t, { commands, wireguard: null });
    overlay.apply({ changes: tablesWith(OTHER, true), isComplete: true });
    await overlay.programmed();
    t.equal(commands.isFlushed, isFlushed, addr);
    await endOverlay(overlay);
  }
});
