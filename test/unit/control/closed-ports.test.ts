import t from "tap";
import { serviceProblems } from "../../../src/features/status/core/problems/services.ts";
import type { Labels, PortConfig, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { withLabel } from "../../../src/model/service/edit-spec.ts";
import { noveltiesOf } from "../../../src/model/service/options/all-options.ts";
import { addressesAt } from "../../../src/model/service/options/publish-address.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { ProjectCluster, projectSpec } from "../../support/project-cluster.ts";

/** Tests what the leader closes in new services, and what deployed ones keep. */

const ADDRESS = "swarmd.publish.address";
const SITE = { "swarmd.host": "shop.example.com" };
const WEB = { PublishedPort: 8080, TargetPort: 80 };
const DB = { PublishedPort: 15432, TargetPort: 5432 };
const OWNED = { "com.docker.stack.namespace": "shop" };
const UNUSED = { fallbackName: "", registryAuth: "" };

interface Form {
  readonly image?: string;
  readonly args?: readonly string[];
  readonly networks?: readonly string[];
}

function app(Ports: readonly PortConfig[], labels: Labels = {}, form: Form = {}): ServiceSpec {
  const { image = "app:1", args = [], networks = [] } = form;
  const spec = projectSpec("app", { labels });
  const TaskTemplate = {
    ContainerSpec: { Image: image, Args: args },
    Networks: networks.map(Target => ({ Target })),
  };
  return { ...spec, TaskTemplate, EndpointSpec: { Ports } };
}

class Shop extends ProjectCluster {
  static async open(): Promise<Shop> {
    const shop = new Shop();
    await shop.addNetwork({ Name: "ingress", Ingress: true });
    await shop.call("edge.on", {});
    await shop.addNetwork({ Name: "shop_back", Internal: true, Labels: OWNED });
    await shop.addNetwork({ Name: "shop_front", Labels: OWNED });
    return shop;
  }

  async addNetwork(spec: object): Promise<void> {
    await this.call("network.create", { id: this.newId(), spec: { Driver: "overlay", ...spec } });
  }

  async deploy(spec: ServiceSpec) {
    const outcome = await this.up({}, { Services: [spec] });
    this.pass(20);
    return outcome;
  }

  /** Stores the spec unchanged, like an earlier release, and records a release with it. */
  async inherit(spec: ServiceSpec): Promise<void> {
    await this.call("service.create", {
      id: this.newId(),
      spec,
      ...UNUSED,
      past: { ports: [], tasks: [] },
    });
    await this.up({ other: {} });
    this.pass(20);
  }

  async down(): Promise<void> {
    await this.call("stack.down", { name: "shop", request: {} });
    this.pass(20);
  }

  /** Like `docker stack deploy`, which sends the file's labels in place of the stored ones. */
  async resend(spec: ServiceSpec, rollback = ""): Promise<readonly string[]> {
    const { id: ref, version } = await this.call("service.get", { ref: "shop_app" });
    const args = { ref, version, spec, ...UNUSED, registryAuthFrom: "", rollback };
    return (await this.call("service.update", args)).warnings ?? [];
  }

  get settings() {
    return readService(this.store.view.serviceByName("shop_app")?.spec);
  }

  /** Where each port answers. */
  get reach(): readonly string[] {
    const { ports, publishAddresses } = this.settings;
    return ports.map(port => addressesAt(publishAddresses, port).join() || "*");
  }

  get problems(): readonly string[] {
    const all = serviceProblems(this.store.view, this.clock.nowMs());
    return all.filter(({ kind }) => kind === "port").map(({ level, text }) => `${level}: ${text}`);
  }
}

t.test("only a new private port without an address is bound to 127.0.0.1", async t => {
  const other = { PublishedPort: 2222, TargetPort: 22 };
  const moved = { PublishedPort: 5433, TargetPort: 5433 };
  const cases: readonly (readonly [string, ServiceSpec, readonly string[]])[] = [
    ["a database", app([DB, other]), ["127.0.0.1", "*"]],
    [
      "a broker, its console and a debugger",
      app([5672, 15672, 9092, 9229].map(TargetPort => ({ TargetPort }))),
      Array(4).fill("127.0.0.1"),
    ],
    ["a port of a media server's range", app([{ TargetPort: 15672, Protocol: "udp" }]), ["*"]],
    ["a broker for devices", app([{ TargetPort: 1883 }]), ["*"]],
    ["a host port", app([{ ...DB, PublishMode: "host" }]), ["127.0.0.1"]],
    ["no number", app([{ TargetPort: 5432 }, { TargetPort: 22 }]), ["127.0.0.1", "*"]],
    ["a site", app([WEB, other], SITE), ["127.0.0.1", "*"]],
    [
      "another port of a database",
      app([moved, other], {}, { image: "postgres", args: ["-p", "5433"] }),
      ["127.0.0.1", "*"],
    ],
    ["a program with such a flag", app([moved], {}, { args: ["-p", "5433"] }), ["*"]],
    ["a web server without a site", app([WEB]), ["*"]],
    ["a web server at a database's number", app([{ ...WEB, PublishedPort: 5432 }]), ["*"]],
    ["UDP beside a site", app([{ ...WEB, Protocol: "udp" }], SITE), ["*"]],
    ["consent", app([DB], { [ADDRESS]: "15432=0.0.0.0,15432=::" }), ["*"]],
    ["a private network", app([DB], { [ADDRESS]: "10.0.0.0/8" }), ["10.0.0.0/8"]],
  ];
  for (const [what, spec, reach] of cases) {
    const [project, single] = [await Shop.open(), await Shop.open()];
    const told = [
      (await project.deploy(spec)).warnings,
      (await single.call("service.create", { id: single.newId(), spec, ...UNUSED })).warnings ?? [],
    ];
    t.strictSame([project.reach, single.reach, project.problems], [reach, reach, []], what);
    const isTold = told.map(lines =>
      lines.some(line => /only at 127\.0\.0\.1.* 0\.0\.0\.0:/.test(line)),
    );
    t.strictSame(isTold, Array(2).fill(reach.includes("127.0.0.1")), `${what}: the note`);
  }
});

t.test("the plan lists only the ports that are open", async t => {
  const shop = await Shop.open();
  const Services = [app([DB, { PublishedPort: 53, TargetPort: 53, Protocol: "udp" }])];
  t.strictSame((await shop.up({}, { Services, isPlan: true })).openPorts, ["app: 53/udp"]);
});

for (const [age, reach] of [
  ["new", "127.0.0.1"],
  ["inherited", "*"],
] as const) {
  t.test(`nothing that repeats a deployment opens or closes a port (${age})`, async t => {
    for (const PublishMode of ["ingress", "host"] as const) {
      const shop = await Shop.open();
      const file = (image = "app:1"): ServiceSpec =>
        app([{ ...DB, PublishMode }, WEB], SITE, { image });
      await (age === "new" ? shop.deploy(file()) : shop.inherit(file()));
      const check = (what: string): void => void t.strictSame(shop.reach, [reach, reach], what);
      const starts = shop.started.length;
      t.strictSame((await shop.deploy(file())).changes, []);
      t.strictSame(await shop.resend(file()), [], "the note is not repeated");
      check("the same labels");
      await shop.update("app", spec => withLabel(spec, "team", "a"));
      check("an update");
      await shop.resend(file(), "previous");
      check("a rollback of the service");
      t.equal(shop.pass(20).started.length, starts, "nothing has restarted");
      await shop.deploy(file("app:2"));
      await shop.rollBack();
      check("a rollback of the project");
      await shop.pass(20).down();
      await shop.deploy(file());
      check("down and up");
      t.equal(shop.problems.length, age === "new" ? 0 : 1);
    }
  });
}

t.test("an inherited port is a problem until the user decides", async t => {
  for (const PublishMode of ["ingress", "host"] as const) {
    const shop = await Shop.open();
    const file = (labels: Labels = {}): ServiceSpec => app([{ ...DB, PublishMode }], labels);
    await shop.inherit(file());
    t.strictSame(shop.problems, [
      "warning: shop_app publishes port 15432 (PostgreSQL) on every address of the hosts",
    ]);
    const starts = shop.started.length;
    for (const consent of ["0.0.0.0", "15432=0.0.0.0,15432=::"]) {
      await shop.deploy(file({ [ADDRESS]: consent }));
      t.strictSame([shop.problems, shop.started.length], [[], starts], "consent restarts nothing");
    }
    // The Engine binds a host port when it creates the container.
    const rebinds = PublishMode === "host" ? 1 : 0;
    await shop.deploy(file());
    t.strictSame(
      [shop.reach, shop.started.length],
      [["127.0.0.1"], starts + rebinds],
      "consent is withdrawn",
    );
    await shop.rollBack();
    t.strictSame([shop.reach, shop.pass(20).started.length], [["*"], starts + 2 * rebinds]);
  }
});

t.test("a new site or password closes a port that was open", async t => {
  const shop = await Shop.open();
  await shop.deploy(app([WEB]));
  t.match(
    (await shop.deploy(app([WEB], SITE))).warnings.join(),
    /port 8080 \(shop\.example\.com\) is published only/,
  );
  t.strictSame(shop.reach, ["127.0.0.1"]);

  const old = await Shop.open();
  await old.inherit(app([WEB, DB], SITE));
  await old.deploy(app([WEB, DB], { "swarmd.host": "shop.example.com,other.example.com" }));
  t.strictSame(old.reach, ["*", "*"], "another name exposes nothing new");
  await old.deploy(app([WEB, DB], { ...SITE, "swarmd.host.allow": "192.0.2.0/24" }));
  t.strictSame(old.reach, ["127.0.0.1", "*"]);
});

t.test("docker can replace a port that the leader has bound", async t => {
  const shop = await Shop.open();
  await shop.deploy(app([DB]));
  await shop.update("app", spec => ({
    ...spec,
    EndpointSpec: { Ports: [{ ...DB, PublishedPort: 25432 }] },
  }));
  t.equal(shop.settings.labels[ADDRESS], "25432=127.0.0.1");
});

t.test("an operator can deploy a new image from a file without the address", async t => {
  const shop = await Shop.open();
  await shop.deploy(app([DB]));
  shop.person = { name: "ci", rights: [{ role: "operate", project: "shop" }] };
  await shop.resend(app([DB], {}, { image: "app:2" }));
  t.strictSame([shop.settings.image, shop.reach], ["app:2", ["127.0.0.1"]]);
});

t.test("a compose service on internal networks publishes no new port", async t => {
  const back = { networks: ["shop_back"] };
  const shop = await Shop.open();
  const file = app([WEB], { [ADDRESS]: "8080=0.0.0.0" }, back);
  t.match((await shop.deploy(file)).warnings.join(), /port 8080 will not be published/);
  t.strictSame([shop.reach, (await shop.deploy(file)).changes], [[], []]);
  await shop.deploy(app([WEB], {}, { networks: ["shop_back", "shop_front"] }));
  t.strictSame([shop.reach, shop.problems], [["*"], []], "one usual network is enough");

  await shop.down();
  await shop.addNetwork({ Name: "shop_back", Internal: true, Labels: OWNED });
  await shop.addNetwork({ Name: "shop_front", Internal: true, Labels: OWNED });
  await shop.pass(2).deploy(app([WEB], {}, { networks: ["shop_back", "shop_front"] }));
  t.strictSame(shop.reach, [], "a network has become internal while the project was down");

  const old = await Shop.open();
  await old.inherit(app([WEB], {}, back));
  t.strictSame([(await old.deploy(app([WEB], {}, back))).changes, old.reach], [[], ["*"]]);
  t.match(old.problems.join(), /port 8080 \(on internal networks\)/);

  const swarm = await Shop.open();
  const spec = withLabel(app([WEB], {}, back), "swarmd.compose", undefined);
  await swarm.call("service.create", { id: swarm.newId(), spec, ...UNUSED });
  t.strictSame([swarm.reach, swarm.problems], [["*"], []], "as in swarm mode, a stack does");
});

t.test("a site gives an internal service no way out", async t => {
  const file = (labels: Labels = {}, networks = ["shop_back"]): ServiceSpec =>
    app([], { ...SITE, ...labels }, { networks });
  const shop = await Shop.open();
  t.match((await shop.deploy(file())).warnings.join(), /cannot connect to the outside/);
  t.strictSame([(await shop.deploy(file())).changes, shop.settings.isInternal], [[], true]);
  await shop.deploy(file({ "swarmd.internal": "true" }, ["shop_back", "shop_front"]));
  t.strictSame([shop.settings.isInternal, shop.problems], [false, []], "a usual network leads out");

  const old = await Shop.open();
  await old.inherit(file());
  t.strictSame([(await old.deploy(file())).changes, old.settings.isInternal], [[], false]);
  t.match(old.problems.join(), /shop_app can connect to the outside/);
  await old.deploy(file({ "swarmd.internal": "true" }));
  await old.deploy(file());
  t.strictSame([old.settings.isInternal, old.problems], [true, []]);
});

t.test("only labels that release 0.8 cannot read wait for upgraded managers", async t => {
  const waits = (labels: Labels): boolean => noveltiesOf(readService(app([DB], labels))).length > 0;
  const labels = [
    { [ADDRESS]: "15432=127.0.0.1" },
    { [ADDRESS]: ":5432=127.0.0.1" },
    { "swarmd.internal": "true" },
  ];
  t.strictSame(labels.map(waits), [false, true, true]);
});

t.test("a broker's port that an earlier release has opened stays open", async t => {
  const [shop, spec] = [await Shop.open(), app([{ PublishedPort: 5672, TargetPort: 5672 }])];
  await shop.inherit(spec);
  t.equal((await shop.deploy(spec)).release, 0);
  t.strictSame(shop.reach, ["*"]);
  t.match(shop.problems.join(), /port 5672 \(RabbitMQ\) on every address/);
});
