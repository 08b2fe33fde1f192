import * as fc from "fast-check";
import t from "tap";
import { candidates, joiningAddress, untriedAddress } from "../../../cli/hosts/core/addresses.ts";
import {
  type HostFacts,
  parseFacts,
  type SeenCluster,
  type SeenHost,
} from "../../../cli/hosts/core/facts.ts";
import { type ClusterPlan, planHosts, sortOut, type Wish } from "../../../cli/hosts/core/plan.ts";
import { planUpgrade, upgradeRows } from "../../../cli/hosts/core/upgrade-plan.ts";
import { hostWarnings, publicJoiners } from "../../../cli/hosts/core/warnings.ts";
import { planRows } from "../../../cli/hosts/core/words.ts";
import { OWN_VERSION } from "../../../src/model/state/versions.ts";
import { exactly } from "../../support/exactly.ts";
import { assertProperty } from "../../support/properties.ts";

const NO_WISH: Wish = { managers: null, apiAddr: null, network: null, build: null };

const BUILD = { version: `${OWN_VERSION}.1`, id: "new" };

/** A server on its first day. */
function fresh(index: number, changes: Partial<HostFacts> = {}): SeenHost {
  const address = `10.0.0.${index}`;
  const facts: HostFacts = {
    name: `h${index}`,
    system: "Debian GNU/Linux 12 (bookworm)",
    kernel: "Linux",
    machine: "x86_64",
    hasSystemd: true,
    hasApt: true,
    canTry: true,
    clockAheadMs: 0,
    freeBytes: 20e9,
    memoryBytes: 4e9,
    addresses: [
      { device: "eth0", address: `203.0.113.${index}`, cidr: `203.0.113.${index}/32` },
      { device: "eth1", address, cidr: `${address}/24` },
      { device: "docker0", address: "172.17.0.1", cidr: "172.17.0.1/16" },
    ],
    route: "eth0",
    engine: {
      state: "absent",
      version: "",
      isInSwarm: false,
      isRootless: false,
      isSnap: false,
      usesNftables: false,
    },
    swarmd: {
      version: "",
      isPackaged: false,
      build: "",
      isPaused: false,
      apiAddr: "",
      state: "",
      error: "",
      nodeId: "",
      isManager: false,
      clusterId: "",
      address: "",
      managers: [],
    },
    ...changes,
  };
  return { host: `root@h${index}`, facts };
}

/** The same server as a member of the cluster. */
function member(index: number, isManager: boolean, apiAddr = ""): SeenHost {
  const { facts } = fresh(index);
  return fresh(index, {
    engine: { ...facts.engine, state: "running", version: "28.0.1" },
    swarmd: {
      ...facts.swarmd,
      version: `${OWN_VERSION}.0`,
      isPackaged: true,
      state: "active",
      nodeId: `n${index}`,
      isManager,
      apiAddr,
    },
  });
}

function clusterOf(...members: readonly SeenHost[]): SeenCluster {
  return {
    id: "c",
    version: OWN_VERSION,
    nodes: members.map(({ facts }) => ({
      id: facts.swarmd.nodeId,
      role: facts.swarmd.isManager ? "manager" : "worker",
      isLeader: facts === members[0]?.facts,
      name: facts.name,
      isDown: false,
      isUsable: true,
      managerAddr: "",
    })),
    remembered: { managers: null, apiAddr: null },
  };
}

/** The plan for hosts that reach each other in their private network. */
function planOf(
  seen: readonly SeenHost[],
  cluster: SeenCluster | null,
  wish: Partial<Wish>,
): ClusterPlan {
  const addresses = new Map(
    seen.map(({ host, facts }) => [host, candidates(facts, null)[0] ?? ""]),
  );
  return planHosts(seen, cluster, { ...NO_WISH, ...wish }, addresses);
}

function plans(
  seen: readonly SeenHost[],
  cluster: SeenCluster | null = null,
  wish: Partial<Wish> = {},
): string[] {
  return planRows(planOf(seen, cluster, wish), seen).map(([, , text]) => text ?? "");
}

t.test("three fresh hosts become three managers, by their private addresses", async t => {
  t.strictSame(plans([1, 2, 3].map(index => fresh(index))), [
    "install Docker Engine, install swarmd, create the cluster at 10.0.0.1",
    "install Docker Engine, install swarmd, join as manager at 10.0.0.2",
    "install Docker Engine, install swarmd, join as manager at 10.0.0.3",
  ]);
});

t.test("private addresses are tried first, and without a probe none is guessed", async t => {
  const { facts } = fresh(1);
  const anchor = { device: "eth0", address: "10.19.0.5", cidr: "10.19.0.5/16" };
  const droplet = { ...facts, addresses: facts.addresses.toSpliced(1, 0, anchor) };
  t.strictSame(candidates(droplet, null), ["10.19.0.5", "10.0.0.1", "203.0.113.1"]);
  t.strictSame(candidates(droplet, "10.0.0.0/16"), ["10.0.0.1"]);
  t.equal(untriedAddress(droplet, null), "203.0.113.1");
  t.equal(untriedAddress(droplet, "10.0.0.0/16"), "10.0.0.1");
});

t.test("a host joins with the address from which it reaches a manager", async t => {
  const { facts } = fresh(4);
  const managers = ["203.0.113.1:2377", "203.0.113.2:2377"];
  const probe = new Map([["203.0.113.2:2377", "203.0.113.4"]]);
  t.equal(joiningAddress(facts, probe, managers, null), "203.0.113.4");
  t.equal(joiningAddress(facts, probe, managers, "10.0.0.0/24"), "10.0.0.4");
  t.equal(joiningAddress(facts, new Map(), managers, null), null);
  t.equal(
    joiningAddress(facts, undefined, managers, null),
    "",
    "without a probe, its daemon chooses",
  );
  const { faults } = sortOut([fresh(4), member(1, true)], null, {
    ...NO_WISH,
    network: "10.9.0.0/16",
  });
  t.match(faults, exactly([{ host: "root@h4", cause: /no address in 10.9.0.0\/16, only 203/ }]));
  t.equal(faults.length, 1, "members keep their addresses");
});

t.test("a second host is a worker, and a third makes both managers", async t => {
  const [one, two] = [member(1, true), member(2, false)];
  t.match(plans([fresh(1), fresh(2)]), exactly([/create the cluster/, /join as worker/]));
  t.strictSame(plans([one, two], clusterOf(one, two)), ["nothing to do", "nothing to do"]);
  const more = plans([one, two, fresh(3)], clusterOf(one, two));
  t.match(more, exactly(["nothing to do", "become a manager", /join as manager/]));
});

t.test("workers that are not listed are promoted, unless they cannot or should not be", async t => {
  const cluster = clusterOf(member(1, true), member(2, false));
  const third = [fresh(3)];
  t.match(
    planRows(planOf(third, cluster, {}), third),
    exactly([
      exactly(["root@h3", /Debian/, /join as manager/]),
      exactly(["h2", "(not listed)", "become a manager"]),
    ]),
  );
  const asWorker = ["install Docker Engine, install swarmd, join as worker at 10.0.0.3"];
  const nodes = cluster.nodes.map(node => ({ ...node, isUsable: node.role === "manager" }));
  t.strictSame(plans(third, { ...cluster, nodes }), asWorker, "a worker that is down or drained");
  const single = { ...cluster, remembered: { managers: 1, apiAddr: null } };
  t.strictSame(plans(third, single), asWorker, "an earlier --managers 1");
  t.equal(plans(third, single, { managers: 3 })[1], "become a manager");
});

t.test("all managers get the port for remote users, also later ones", async t => {
  const [apiAddr, open] = ["0.0.0.0:2376", "open 0.0.0.0:2376 for remote users"];
  const seen = [member(1, true, apiAddr), member(2, true, "10.0.0.2:9"), member(4, false)];
  const cluster = clusterOf(...seen, member(3, true));
  t.strictSame(plans(seen, cluster, { apiAddr }), ["nothing to do", open, "nothing to do", open]);
  const later = { ...cluster, remembered: { managers: null, apiAddr } };
  t.strictSame(plans(seen, later), ["nothing to do", "nothing to do", "nothing to do"]);
  t.match(
    plans([fresh(5)], later, { managers: 5 }),
    exactly([`manager at 10.0.0.5, ${open}`, `become a manager, ${open}`]),
  );
});

t.test("programs that run are left alone", async t => {
  const { facts } = member(1, false);
  const host = fresh(1, { engine: facts.engine });
  t.strictSame(plans([host]), ["install swarmd, create the cluster at 10.0.0.1"]);
  const stopped = fresh(1, {
    engine: { ...facts.engine, state: "stopped" },
    swarmd: { ...facts.swarmd, state: "", nodeId: "" },
  });
  t.match(plans([stopped]), exactly([/^start Docker Engine, start swarmd, create/]));
});

t.test(
  "a host with another release joins only after an upgrade, and none is downgraded",
  async t => {
    const outcome = (version: string, build: Wish["build"], isPackaged = true): string => {
      const { engine, swarmd } = member(1, false).facts;
      const own = { ...swarmd, version, isPackaged, nodeId: "", state: "inactive" };
      const seen = [fresh(1, { engine, swarmd: own })];
      const [fault] = sortOut(seen, null, { ...NO_WISH, build }).faults;
      return fault ? `${fault.cause}: ${fault.cure}` : plans(seen, null, { build }).join();
    };
    t.match(outcome(`${OWN_VERSION}.7`, null), /^create the cluster/);
    t.match(outcome("0.8.0", null), /^it has swarmd 0.8.0, .*: add --upgrade$/);
    t.match(outcome("0.8.0", BUILD), /^upgrade swarmd, create the cluster/);
    t.match(outcome("0.8.0", BUILD, false), /not from the Debian package: upgrade it by hand/);
    t.match(outcome("0.99.0", null), /install that version on this machine/);
    t.match(outcome(`${OWN_VERSION}.10`, BUILD), /install that version on this machine/);
  },
);

t.test("a host that cannot be used is named with cause and cure, and others go on", async t => {
  const engine = {
    state: "running",
    version: "28.0.1",
    isInSwarm: false,
    isRootless: false,
    isSnap: false,
    usesNftables: false,
  } as const;
  const { swarmd } = member(5, false).facts;
  const cases: readonly (readonly [Partial<HostFacts>, RegExp, RegExp])[] = [
    [{ kernel: "Darwin" }, /runs Darwin/, /Linux/],
    [{ machine: "riscv64" }, /no package for riscv64/, /x86-64/],
    [{ hasApt: false, system: "Fedora 43" }, /Fedora 43/, /by hand/],
    [{ hasSystemd: false }, /without systemd/, /by hand/],
    [{ freeBytes: 300e6 }, /300 MB left/, /free/],
    [{ clockAheadMs: -7_200_000 }, /120 minutes behind/, /set-ntp/],
    [{ engine: { ...engine, isInSwarm: true } }, /is in swarm mode/, /docker swarm leave/],
    [{ engine: { ...engine, isRootless: true } }, /rootless/, /as root/],
    [{ engine: { ...engine, version: "19.03.1" } }, /is 19\.03\.1/, /20\.10/],
    [{ swarmd: { ...swarmd, state: "locked" } }, /locked/, /swarmd unlock/],
    [
      { swarmd: { ...swarmd, nodeId: "x", managers: ["a:2377"] } },
      /another cluster.*a:2377/,
      /leave/,
    ],
    [{ addresses: fresh(1).facts.addresses }, /same host as root@h1/, /once/],
  ];
  const one = member(1, true);
  for (const [changes, cause, cure] of cases) {
    const seen = [one, fresh(2), fresh(3, changes)];
    const { usable, faults } = sortOut(seen, clusterOf(one), NO_WISH);
    t.match(faults, exactly([{ host: "root@h3", cause, cure }]), String(cause));
    t.equal(usable.length, 2);
  }
});

t.test("any hosts become one cluster with an odd number of managers", async () => {
  const sizes = fc.record({
    managers: fc.constantFrom(0, 1, 3, 5),
    workers: fc.nat(5),
    added: fc.integer({ min: 1, max: 12 }),
    listsMembers: fc.boolean(),
    wish: fc.constantFrom(null, 1, 3, 5, 7),
  });
  await assertProperty(
    fc.property(sizes, ({ managers, workers, added, listsMembers, wish }) => {
      const present = managers === 0 ? 0 : managers + workers;
      const members = Array.from({ length: present }, (_, i) => member(i + 1, i < managers));
      const seen = [...members, ...Array.from({ length: added }, (_, i) => fresh(present + i + 1))];
      const cluster = present === 0 ? null : clusterOf(...members);
      const { hosts, others } = planOf(seen.slice(listsMembers ? 0 : present), cluster, {
        managers: wish,
      });
      const steps = [...hosts, ...others].flatMap(({ membership }) =>
        membership === null ? [] : [membership],
      );
      const founders = steps.filter(({ kind }) => kind === "create").length;
      const fresher = steps.filter(
        step => step.kind === "promote" || (step.kind === "join" && step.role === "manager"),
      ).length;
      const total = managers + founders + fresher;
      const enough = wish ?? (seen.length >= 7 ? 5 : 3);
      return (
        founders === (managers === 0 ? 1 : 0) &&
        steps.filter(({ kind }) => kind !== "promote").length === added &&
        total % 2 === 1 &&
        total === Math.max(Math.min(enough, seen.length - ((seen.length + 1) % 2)), managers)
      );
    }),
  );
});

t.test("facts are read from the script's lines, whatever a program prints", async t => {
  const info = { ServerVersion: "28.0.1", Swarm: { LocalNodeState: "active" } };
  const facts = parseFacts(
    [
      ...["seconds=100", "name=h1", "kernel=Linux", "machine=x86_64", "system=", "has=systemd"],
      ...["freeKib=1000", "address=eth0 10.0.0.1/24", "address=wg0 10.9.0.1", "engine=running"],
      ...[`engineInfo=${JSON.stringify(info)}`, "swarmd=0.2.0", "swarmdInfo=Cannot connect", "x"],
      'apiAddr="0.0.0.0:2376" # for ann',
    ].join("\n"),
    90_000,
  );
  t.match(facts, {
    name: "h1",
    system: "Linux",
    hasSystemd: true,
    hasApt: false,
    clockAheadMs: 10_000,
    freeBytes: 1_024_000,
    engine: { state: "running", version: "28.0.1", isInSwarm: true },
    addresses: exactly([{ cidr: "10.0.0.1/24" }, { address: "10.9.0.1", cidr: "10.9.0.1/32" }]),
    swarmd: {
      version: "0.2.0",
      apiAddr: "0.0.0.0:2376",
      state: "",
      nodeId: "",
      managers: exactly([]),
    },
  });
});

t.test("the plan knows who joins at a public address", async t => {
  const seen = [member(1, true), fresh(2), fresh(3), fresh(4)];
  const addresses = new Map([
    ["root@h2", "10.0.0.2"],
    ["root@h3", "203.0.113.3"],
  ]);
  const plan = planHosts(seen, clusterOf(member(1, true)), NO_WISH, addresses);
  t.strictSame(publicJoiners(plan, seen), ["root@h3", "root@h4"]);
});

t.test("an Engine that is a snap gets a warning", async t => {
  const { engine } = parseFacts('engineInfo={"DockerRootDir":"/var/snap/docker/common/x"}', 0);
  t.match(hostWarnings([member(1, true), fresh(2, { engine })]), exactly([/root@h2 is a snap/]));
});

t.test("a new host with less than 1 GB of memory gets a warning", async t => {
  const warningsWith = (kib: string, { host, facts } = fresh(1)): string[] => {
    const { memoryBytes } = parseFacts(`memoryKib=${kib}`, 0);
    return hostWarnings([{ host, facts: { ...facts, memoryBytes } }]);
  };
  t.match(warningsWith("470000"), exactly([/root@h1 has only 481 MB of memory.*1 GB or more/s]));
  t.strictSame(warningsWith("940000"), [], "a server of 1 GB");
  t.strictSame(warningsWith(""), [], "an unknown size");
  t.strictSame(warningsWith("470000", member(1, true)), [], "a member");
});

t.test("an Engine with the nftables back end gets a warning", async t => {
  const warningsWith = (Driver: string): string[] => {
    const { engine } = parseFacts(
      `engineInfo=${JSON.stringify({ FirewallBackend: { Driver } })}`,
      0,
    );
    return hostWarnings([fresh(1, { engine })]);
  };
  t.strictSame(warningsWith("iptables+firewalld"), []);
  for (const driver of ["nftables", "nftables+firewalld"])
    t.match(warningsWith(driver), exactly([/on root@h1 uses nftables.*DOCKER-USER/s]));
});

t.test("new hosts with a system that was not tested get one warning for each system", async t => {
  const system = "Ubuntu 26.04 LTS";
  const old = member(1, true);
  const warnings = hostWarnings([
    { ...old, facts: { ...old.facts, system } },
    ...[fresh(2, { system }), fresh(3, { system }), fresh(4, { machine: "aarch64" })],
    ...[fresh(5), fresh(6, { system: "Debian GNU/Linux 13 (trixie)" })],
  ]);
  t.strictSame(
    warnings.map(text => text.split("\n")[0]),
    [
      "Warning: swarmd was not tested with Ubuntu 26.04 LTS on x86_64 (root@h2, root@h3).",
      "Warning: swarmd was not tested with Debian GNU/Linux 12 (bookworm) on aarch64 (root@h4).",
    ],
  );
});

t.test("an upgrade adds no host, and promotes none", async t => {
  const members = [member(1, true), member(2, false), member(3, false)];
  const [seen, cluster] = [[...members, fresh(4)], clusterOf(...members)];
  const plan = planUpgrade(seen, cluster, { build: BUILD, allowsDowngrade: false });
  t.match(plan.faults, exactly([{ host: "root@h4", cause: /no node of this cluster/ }]));
  const change = `upgrade swarmd from ${OWN_VERSION}.0 to ${BUILD.version}`;
  t.strictSame(
    upgradeRows(plan, seen, BUILD).map(row => row.at(-1)),
    [change, change, change, "skipped"],
  );
});

t.test("hosts of another build are upgraded, the leader last", async t => {
  const seen = [member(1, true), member(2, true), member(3, false)];
  const order = (build: typeof BUILD): string[] =>
    planUpgrade(seen, clusterOf(...seen), { build, allowsDowngrade: false }).inTurn.map(
      ({ host }) => host,
    );
  t.strictSame(order(BUILD), ["root@h3", "root@h2", "root@h1"]);
  t.strictSame(order({ version: `${OWN_VERSION}.0`, id: "" }), [], "the same build");
});
