import t, { type Test } from "tap";
import type { ReadyImage, Sources } from "../../../cli/compose/core/sources.ts";
import { sourcesOf, type Translation, translate } from "../../../cli/compose/core/translate.ts";
import type { ContainerSpec, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { filesOf } from "../../../src/model/service/options/project-files.ts";
import { SECRET_BYTES_END } from "../../../src/model/validation/objects.ts";
import {
  normalizeServiceSpec,
  validateServiceSpec,
} from "../../../src/model/validation/service.ts";
import { exactly } from "../../support/exactly.ts";
import {
  type Files,
  FROM_DISK,
  inspectPath,
  type Reading,
  readIn,
  writeProject,
} from "../../support/project-files.ts";

const PIN = `@sha384:${"0".repeat(96)}`;
const PLATFORMS = [{ OS: "linux", Architecture: "arm64" }];

interface Translated extends Translation {
  readonly sources: Sources;
  readonly directory: string;
  spec(service: string): ServiceSpec;
  container(service: string): ContainerSpec;
  /** Each as `TYPE SOURCE TARGET [ro] [filled]`, without the hashes of names. */
  mounts(service: string): readonly string[];
}

/** The image `db` declares a volume. All services pass the cluster's validation. */
const IMAGE_VOLUMES: Readonly<Record<string, readonly string[]>> = {
  db: ["/var/db/"],
  mariadb: ["/var/lib/mysql"],
  dumper: ["/var/lib/mysql", "/backups"],
};

async function translated(
  t: Test,
  text: string,
  files: Files = {},
  reading: Reading = {},
): Promise<Translated> {
  const directory = writeProject(t, { "compose.yaml": text, ...files });
  const project = await readIn(directory, reading);
  const sources = sourcesOf(project, inspectPath);
  const ready = [...sources.images, ...sources.files].map(({ name }): [string, ReadyImage] => [
    name,
    { image: name + PIN, platforms: PLATFORMS, volumes: IMAGE_VOLUMES[name] ?? [] },
  ]);
  const result = translate(project, inspectPath, new Map(ready), FROM_DISK);
  const specs = result.request.Services ?? [];
  for (const one of specs) {
    const text = JSON.stringify(one).replaceAll(/(?<="(?:Secret|Config)ID":)""/g, '"id"');
    validateServiceSpec(normalizeServiceSpec(JSON.parse(text)));
  }
  const spec = (service: string): ServiceSpec =>
    specs.find(({ Name }) => Name === result.serviceNames.get(service)) ?? {};
  const container = (service: string): ContainerSpec =>
    spec(service).TaskTemplate?.ContainerSpec ?? {};
  const mounts = (service: string): readonly string[] =>
    (container(service).Mounts ?? []).map(mount => {
      const { Type, Source = "", Target, ReadOnly } = mount;
      const source = Source.replace(/-[0-9a-f]{6}\b(?::.*)?/, "");
      const isFilled = Type === "volume" && filesOf(mount) !== null;
      return [
        Type,
        source,
        Target,
        ...(ReadOnly ? ["ro"] : []),
        ...(isFilled ? ["filled"] : []),
      ].join(" ");
    });
  return { ...result, sources, directory, spec, container, mounts };
}

t.test("identical builds are one image, also for a service that only names it", async t => {
  const text = `
    x-build: &build {context: ./src, dockerfile: D, args: [TOKEN, PATH=/bin], secrets: [npm], target: run}
    services:
      worker: {build: *build}
      web: {build: *build, image: shop/app}
      cron: {image: "shop/app:latest"}
      admin: {build: {additional_contexts: {base: "service:worker"}}, platform: linux/amd64}
      pulled: {build: ., image: other, pull_policy: always}
    secrets: {npm: {environment: TOKEN}}`;
  const { sources, directory, spec, request } = await translated(t, text, { ".env": "TOKEN=t" });
  const [web, admin, pulled] = sources.images;
  t.strictSame(web, {
    name: "shop_web:swarmd-build",
    services: ["shop_cron", "shop_web", "shop_worker"],
    pull: "never",
    build: {
      context: `${directory}/src`,
      flags: [
        ...["--file", `${directory}/src/D`, "--target", "run", "--build-arg", "PATH=/bin"],
        ...["--build-arg", "TOKEN", "--secret", "id=npm,env=SWARMD_BUILD_SECRET_0"],
      ],
      environment: { TOKEN: "t", SWARMD_BUILD_SECRET_0: "t" },
      tags: ["shop/app", "shop-worker"],
    },
  });
  t.matchStrict(admin, {
    platform: "linux/amd64",
    build: { flags: exactly(["--build-context", "base=docker-image://shop/app"]) },
  });
  t.strictSame(pulled, { name: "other", services: ["shop_pulled"], pull: "always" });
  t.matchStrict(spec("cron"), {
    Labels: { "com.docker.stack.image": "shop_web:swarmd-build", "swarmd.compose": "true" },
    TaskTemplate: {
      ContainerSpec: { Image: `shop_web:swarmd-build${PIN}` },
      Placement: { Platforms: exactly(PLATFORMS) },
    },
  });
  t.strictSame(request.Secrets, [], "a secret of a build stays on this machine");
  const part = await translated(t, text, { ".env": "TOKEN=t" }, { services: ["worker"] });
  t.strictSame(part.spec("worker"), spec("worker"), "a selection changes no service");
  t.strictSame(part.inactive.toSorted(), ["shop_admin", "shop_cron", "shop_pulled", "shop_web"]);
});

t.test("a service means the same when it is deployed alone", async t => {
  const text = `services:
      app:
        image: app
        secrets: [key]
        links: ["step:other"]
        depends_on: {step: {condition: service_completed_successfully}}
        volumes: ["./shared:/a", "./own:/b:ro", "/var/run/docker.sock:/s"]
      step: {image: a, volumes: ["./shared:/a:ro"]}
secrets: {key: {file: own}}`;
  const files = { "shared/a": "a", own: "a" };
  const whole = await translated(t, text, files);
  const { request, sources } = await translated(t, text, files, { services: ["step"] });
  t.strictSame(request.Services, [whole.spec("step")]);
  t.strictSame([request.OnOneHost, request.Secrets], [["shop_step"], []]);
  t.strictSame(
    [...sources.images.map(({ name }) => name), ...sources.files.map(({ shown }) => shown)],
    ["a", "./shared"],
  );
});

t.test("paths of the project are sent or become volumes", async t => {
  const { mounts, sources, localData, notes, spec } = await translated(
    t,
    `x-swarmd: {data: [./dumps]}
services:
  proxy: {image: a, volumes: ["./site:/site:ro", "$PWD/proxy.conf:/conf:ro", "./none:/none:ro"]}
  app: {image: a, volumes: ["./site/uploads:/uploads", "./app.ini:/app.ini", "./dumps:/dumps", "../logs:/logs"]}
  pg: {image: a, volumes: ["./pg:/pg"]}
  backup: {image: a, volumes: ["./pg/wal:/wal:ro"]}
  static: {image: a, volumes: ["./proxy.conf:/conf:ro"]}`,
    {
      "site/index": "a",
      "site/uploads/": "",
      "proxy.conf": "a",
      "app.ini": "a",
      "dumps/a": "a",
      "pg/PG_VERSION": "1",
    },
  );
  t.strictSame(mounts("proxy"), [
    "image shop_files/site /site ro",
    "image shop_files/proxy-conf /conf ro",
    "image shop_files/none /none ro",
    "volume shop_site-uploads /site/uploads ro",
  ]);
  t.strictSame(mounts("app"), [
    "volume shop_site-uploads /uploads",
    "volume shop_app-ini /app.ini filled",
    "volume shop_dumps /dumps",
    "volume shop_logs /logs",
  ]);
  t.strictSame(mounts("pg"), ["volume shop_pg /pg", "volume shop_pg-wal /pg/wal"]);
  t.strictSame(mounts("backup"), ["volume shop_pg-wal /wal ro"]);
  t.strictSame(
    sources.files.map(({ shown, covered }) => [shown, ...covered]),
    [["./app.ini"], ["./none"], ["./proxy.conf"], ["./site", "uploads"]],
  );
  t.matchStrict(localData, exactly([{ shown: "./pg", why: "it has a database" }]));
  t.matchStrict(
    notes.paths.find(({ shown }) => shown === "./none"),
    { is: "missing", services: exactly(["proxy"]) },
  );
  t.equal(spec("app").Labels?.["swarmd.data"], "keep");
  t.equal(spec("static").Labels?.["swarmd.data"], undefined);
});

t.test("the names of volumes never change, wherever the project lies", async t => {
  const text = `services: {db: {image: db, volumes: ["./data:/a", "~/data:/b", "data:/c"]}}\nvolumes: {data: {}}`;
  const { volumes } = await translated(t, text, {}, { environment: { HOME: "/home/a" } });
  t.strictSame(volumes, [
    "shop_data",
    "shop_data-88200a",
    "shop_data-d13c7a",
    "shop_db-var-db-dc940a-1",
  ]);
});

t.test(
  "mounting the whole project ties no other service, and sends nothing that is hidden",
  async t => {
    const { mounts, sources } = await translated(
      t,
      `services:
      app: {image: a, volumes: [".:/app", /app/node_modules]}
      proxy: {image: a, volumes: ["./conf:/conf:ro"]}`,
      { conf: "a", "node_modules/a": "a" },
    );
    t.strictSame(mounts("app"), [
      "volume shop_root /app filled",
      "volume shop_app-app-node-modules-1 /app/node_modules",
    ]);
    t.strictSame(mounts("proxy"), ["image shop_files/conf /conf ro"]);
    t.matchStrict(sources.files[0], { shown: "./", covered: exactly(["node_modules"]) });
  },
);

t.test("anonymous volumes, those of images, and borrowed ones have names", async t => {
  const { mounts, request, spec, volumes } = await translated(
    t,
    `services:
      db: {image: db, volumes: ["old:/old"]}
      many: {image: db, scale: 2}
      memory: {image: db, tmpfs: "/var/db:size=1m"}
      backup: {image: a, volumes_from: ["db:ro"], labels: {swarmd.data: disposable}}
      shared: {image: a, volumes: ["nfs:/a"]}
volumes: {old: {external: true}, unused: {external: true}, nfs: {driver_opts: {type: nfs}}}`,
  );
  t.strictSame(mounts("db"), ["volume old /old", "volume shop_db-var-db-1 /var/db"]);
  t.strictSame(mounts("many"), ["volume shop_many-var-db-{{.Task.Slot}} /var/db"]);
  t.strictSame(mounts("memory"), []);
  t.strictSame(mounts("backup").toSorted(), [
    "volume old /old ro",
    "volume shop_db-var-db-1 /var/db ro",
  ]);
  t.strictSame(
    ["db", "backup", "shared"].map(name => spec(name).Labels?.["swarmd.data"]),
    ["keep", "disposable", undefined],
  );
  t.strictSame(request.ExternalVolumes, ["old"]);
  t.notOk(volumes.includes("old"));
});

t.test("secrets and configs that the cluster cannot store are mounted", async t => {
  const { mounts, request } = await translated(
    t,
    `services: {app: {image: a, secrets: [key, empty, token], configs: [{source: all, target: /etc/all}]}}
secrets: {key: {file: key}, empty: {file: empty}, token: {environment: TOKEN}, unused: {file: none}}
configs: {all: {file: ./all}}`,
    { key: "k", empty: "", "all/a": "a", ".env": "TOKEN=t" },
  );
  t.strictSame(
    request.Secrets?.map(({ Name, Data = "" }) => [Name, atob(Data)]),
    [
      ["shop_key", "k"],
      ["shop_token", "t"],
    ],
  );
  t.strictSame(mounts("app"), [
    "image shop_files/empty /run/secrets/empty ro",
    "image shop_files/all /etc/all ro",
  ]);
});

t.test("the plan names the secrets that lie on the hosts' disks", async t => {
  const { notes, request } = await translated(
    t,
    `services: {app: {image: a, restart: always, secrets: [fits, large, keys, empty], configs: [all]}}
secrets: {fits: {file: fits}, large: {file: large}, keys: {file: keys}, empty: {file: empty}, unused: {file: all}}
configs: {all: {file: all}}`,
    {
      fits: "k".repeat(SECRET_BYTES_END - 1),
      large: "k".repeat(SECRET_BYTES_END),
      "keys/a": "k",
      empty: "",
      "all/a": "a",
    },
  );
  const result = "so it is sent like a mounted path, and lies unencrypted on the hosts' disks";
  t.strictSame(notes.differences.toSorted(), [
    `secret keys: it is a directory, ${result}`,
    `secret large: it is too large for a secret, ${result}`,
  ]);
  t.strictSame(
    request.Secrets?.map(({ Name }) => Name),
    ["shop_fits"],
  );
});

t.test("services that mean this host stay on one", async t => {
  const services = `services:
      clock: {image: a, volumes: ["/etc/localtime:/etc/localtime:ro"]}
      media: {image: a, volumes: ["/srv/media:/media", "/proc:/host:ro"]}
      main: {image: a}
      side: {image: a, network_mode: "service:main", volumes: ["/srv/side:/a"]}
      host: {image: a, network_mode: host, ports: ["80:80"]}
      caller: {image: a, extra_hosts: ["host:host-gateway"]}
      agent: {image: a, deploy: {mode: global}, volumes: ["/srv/agent:/a"]}`;
  const { request, container, spec } = await translated(t, services);
  t.strictSame(request.OnOneHost?.toSorted(), [
    "shop_caller",
    "shop_host",
    "shop_main",
    "shop_media",
  ]);
  t.strictSame(request.HostPaths, ["/srv/media", "/srv/side"]);
  const creates = (name: string): unknown =>
    container(name).Mounts?.[0]?.BindOptions?.CreateMountpoint;
  t.strictSame(["clock", "agent", "media"].map(creates), [true, true, undefined]);
  t.strictSame(spec("host").TaskTemplate?.Networks, [{ Target: "host" }]);
  t.strictSame(spec("host").EndpointSpec, {});
  const watched = await translated(
    t,
    `${services}\n      logs: {image: a, volumes: ["/var/run/docker.sock:/s"]}`,
  );
  t.strictSame(
    watched.request.OnOneHost?.map(name => name.slice(5)),
    ["caller", "clock", "host", "logs", "main", "media"],
  );
});

t.test("a removable disk decides the host, and a directory of the system does not", async t => {
  const { request } = await translated(
    t,
    `services: {db: {image: a, volumes: ["/run/media/disk/db:/db", "/home:/home", "/tmp:/t"]}}`,
  );
  t.strictSame(request.HostPaths, ["/run/media/disk/db"]);
});

t.test("ports without an address get that of their network", async t => {
  const { spec, notes } = await translated(
    t,
    `services:
      admin: {image: a, ports: ["81:80", "0.0.0.0:82:80", "80"], networks: [back, local, open]}
      web: {image: a, ports: ["83:80"], networks: [local, default]}
      any: {image: a, ports: ["84:80"], networks: [open]}
networks:
  back: {internal: true}
  local: {driver_opts: {com.docker.network.bridge.host_binding_ipv4: 127.0.0.1}}
  open: {driver_opts: {com.docker.network.bridge.host_binding_ipv4: 0.0.0.0}}`,
  );
  const addressesOf = (name: string): readonly string[] | undefined =>
    spec(name).Labels?.["swarmd.publish.address"]?.split(",").sort();
  t.strictSame(addressesOf("admin"), ["81=127.0.0.1", "82=0.0.0.0", "82=::", ":80=127.0.0.1"]);
  t.equal(addressesOf("web"), undefined, "the first network by name has the ports");
  t.equal(addressesOf("any"), undefined, "the Engine's default is no consent");
  t.strictSame(
    notes.differences.filter(line => line.includes("network")),
    ["service admin: ports without an address are published at 127.0.0.1, as network local says"],
  );
});

t.test("containers keep all their names", async t => {
  const { spec, request, serviceNames, externalNetworks } = await translated(
    t,
    `services:
      app: {image: a, links: ["my.db:database"], environment: [CACHE=shop-cache-1], networks: [default, proxy]}
      my.db: {image: a, container_name: pg, hostname: primary}
      cache: {image: a}
      exporter: {image: a, network_mode: "container:pg"}
networks: {default: {driver: bridge, internal: true}, proxy: {external: true}, lan: {driver: macvlan}}`,
  );
  const inner = serviceNames.get("my.db")?.replace("shop_", "") ?? "";
  t.match(inner, /^my-db-[0-9a-f]{6}$/);
  t.strictSame(spec("my.db").TaskTemplate?.Networks?.[0]?.Aliases, [
    "my.db",
    "pg",
    "primary",
    "database",
    inner,
  ]);
  t.strictSame(spec("cache").TaskTemplate?.Networks?.[0]?.Aliases, ["shop-cache-1", "cache"]);
  t.equal(spec("exporter").Labels?.["swarmd.with"], inner);
  t.equal(spec("app").Labels?.["swarmd.after"], inner);
  t.matchStrict(
    request.Networks,
    exactly([{ Name: "shop_default", Driver: "overlay", Internal: true }]),
  );
  t.strictSame(externalNetworks, ["proxy"]);
});

t.test("without restart, only a server starts again after a failure", async t => {
  const again = {
    published: '{image: a, ports: ["8000:80"]}',
    site: "{image: a, labels: {swarmd.host: a.example}}",
    called: "{image: a}",
    cache: "{image: redis, command: --save 60 1}",
    db: "{image: mariadb}",
    watched: "{image: a, labels: {swarmd.live: 'tcp://:80'}}",
    limited: "{image: a, deploy: {restart_policy: {max_attempts: 3}}}",
  };
  const once = {
    script: "{image: a, depends_on: [called]}",
    dump: "{image: mariadb, command: mariadb-dump shop}",
    nightly: "{image: a, expose: [80], labels: {swarmd.cron: '@daily'}}",
    stated: '{image: a, ports: ["8001:80"], restart: "no"}',
  };
  const lines = Object.entries({ ...again, ...once }).map(([name, text]) => `  ${name}: ${text}`);
  const { spec } = await translated(t, `services:\n${lines.join("\n")}`);
  const conditionOf = (name: string) => spec(name).TaskTemplate?.RestartPolicy?.Condition;
  for (const name of Object.keys(again)) t.equal(conditionOf(name), "on-failure", name);
  for (const name of Object.keys(once)) t.equal(conditionOf(name), "none", name);
});

t.test("restarts, steps and health", async t => {
  const { spec, container } = await translated(
    t,
    `services:
      app:
        image: a
        entrypoint: []
        command: run
        depends_on: {db: {condition: service_healthy}, migrate: {condition: service_completed_successfully}}
      db: {image: a, deploy: {restart_policy: {condition: unless-stopped}}}
      migrate: {image: a, deploy: {mode: replicated, update_config: {parallelism: 2}}}
      once: {image: a, restart: "no"}`,
  );
  const conditions = ["app", "db", "migrate", "once"].map(
    name => spec(name).TaskTemplate?.RestartPolicy?.Condition,
  );
  t.strictSame(conditions, ["none", "any", "none", "none"]);
  t.strictSame(spec("migrate").Mode, { ReplicatedJob: {} });
  t.strictSame(container("db").Healthcheck, {});
  t.strictSame(container("app").Command, [""]);
});

t.test("the label of a host name gets the only port", async t => {
  const { spec, container } = await translated(
    t,
    `services:
      web: {image: a, expose: [3000], ports: ["53:53/udp"], labels: {swarmd.host: "a.test, b.test/api,c.test:81/x", own: a}}
      two: {image: a, expose: [80, 443], labels: [swarmd.host=d.test]}`,
  );
  t.equal(spec("web").Labels?.["swarmd.host"], "a.test:3000, b.test:3000/api,c.test:81/x");
  t.strictSame(Object.keys(container("web").Labels ?? {}), ["own", "com.docker.stack.namespace"]);
  t.equal(spec("two").Labels?.["swarmd.host"], "d.test");
});

t.test("a new task starts first only if two can run at once", async t => {
  const { spec, notes, request } = await translated(
    t,
    `services:
      web: {build: ., expose: [80, 53/udp, 90-92/tcp], volumes: ["uploads:/a"]}
      worker: {build: ., volumes: ["uploads:/a"]}
      db: {image: db, expose: [5432]}
      pg: {build: ./pg, expose: [5432], volumes: ["pg:/a"]}
      dump: {build: ./pg, volumes: ["pg:/a:ro"]}
      told: {image: db, deploy: {update_config: {order: start-first}}}
volumes: {uploads: {}, pg: {}}`,
  );
  const starting = ["web", "worker", "db", "pg", "told"].filter(
    name => spec(name).UpdateConfig?.Order === "start-first",
  );
  t.strictSame(starting, ["web", "told"]);
  t.hasStrict(request.Exposed, { shop_web: "80,90-92", shop_worker: "" });
  t.equal(spec("web").RollbackConfig?.Order, "start-first");
  t.strictSame(notes.stopping, [
    { service: "db", why: "writes to a volume at /var/db" },
    { service: "pg", why: "writes to a volume at /a", mayStartFirst: true },
  ]);
});

t.test("a ready-made web server starts first, and may hide a broken program", async t => {
  const site = (labels: string): string =>
    `{image: "nginx:1.27", depends_on: [api], volumes: ["pages:/usr/share/nginx/html"], labels: {${labels}}}`;
  const { spec, notes } = await translated(
    t,
    `services:
      web: ${site("swarmd.host: a.test:80")}
      checked: ${site("swarmd.host: b.test:80, swarmd.host.check: /api")}
      api: {image: linuxserver/nginx, expose: [80], volumes: ["sqlite:/a"]}
volumes: {pages: {}, sqlite: {}}`,
  );
  t.strictSame(
    ["web", "api"].map(name => spec(name).UpdateConfig?.Order),
    ["start-first", "stop-first"],
  );
  const lines = notes.differences.filter(line => line.includes("front page"));
  t.match(lines.join("\n"), /^.* of web, which may work without api.*$/);
});

t.test("a web server stops first if its tasks would share a PID file", async t => {
  const httpd = (path: string) => `{image: httpd, expose: [80], volumes: ["files:${path}"]}`;
  const { notes } = await translated(
    t,
    `services:
      logs: ${httpd("/usr/local/apache2/logs")}
      pages: ${httpd("/usr/local/apache2/htdocs")}
      nginx: {image: nginx, expose: [80], volumes: ["files:/var/log/nginx"]}
volumes: {files: {}}`,
  );
  t.strictSame(
    notes.stopping.map(({ service, why }) => [service, why]),
    [["logs", "writes to a volume at /usr/local/apache2/logs"]],
  );
});

t.test("start-first is suggested for a built service that stops only for its volumes", async t => {
  const { notes } = await translated(
    t,
    `services:
      web: {build: ., expose: [80], volumes: ["uploads:/a"]}
      wiki: {image: wiki, expose: [80], volumes: ["wiki:/a"]}
      world: {build: ./db, expose: [5432], volumes: ["db:/var/lib/postgresql/data"]}
volumes: {uploads: {}, wiki: {}, db: {}}`,
  );
  t.strictSame(
    notes.stopping.map(one => [one.service, one.mayStartFirst]),
    [
      ["web", true],
      ["wiki", undefined],
      ["world", undefined],
    ],
  );
});

t.test("all that differs is named, and nothing else", async t => {
  const { notes } = await translated(
    t,
    `services:
      app:
        build: {platforms: [linux/arm64]}
        cpuset: "1"
        userns_mode: host
        security_opt: ["seccomp:a.json"]
        ports: ["8000-8003:80"]
        network_mode: bridge
      quiet: {image: a, restart: always, expose: [80], develop: {watch: []}, volumes: ["./a:/a:z"]}
networks: {default: {driver_opts: {com.docker.network.bridge.name: br0}}}`,
  );
  t.strictSame(notes.differences, [
    "service app: ignoring build.platforms, cpuset, security_opt seccomp:a.json, userns_mode",
    "service app: publishes port 8000, the first of 8000-8003",
    "service app: joins the project's default network instead of the host's bridge",
    "network default: it is an overlay network. Ignoring com.docker.network.bridge.name",
    "servers without restart start again after a failure: app",
  ]);
});

t.test("what a cluster cannot do is refused", async t => {
  const refused = [
    [
      "image: a, networks: [lan]}}\nnetworks: {lan: {driver: macvlan",
      /line 2: network lan: the driver macvlan/,
    ],
    ["image: a, network_mode: 'container:vpn'", /"vpn" is not of this project/],
    ["image: a, network_mode: 'service:app'", /share each other's network/],
    ["image: a, volumes_from: ['container:old']", /"old" is not a service of the project/],
    ["image: a, volumes: ['./pg:/pg:ro']", /^\.\/pg cannot be sent .* it has a database/],
    ["build: {additional_contexts: [a=service:app]}", /built from itself/],
    ["user: a", /needs an image or a build/],
  ] as const;
  for (const [keys, message] of refused) {
    await t.rejects(translated(t, `services: {app: {${keys}}}`, { "pg/PG_VERSION": "1" }), {
      message,
    });
  }
});

t.test(
  "a secret that only the label of a site names is sent, and an unused one is not",
  async t => {
    const { request } = await translated(
      t,
      `name: shop
services: {web: {image: a, labels: {swarmd.host: a.test, swarmd.host.users: staff}}}
secrets: {staff: {file: staff}, unused: {file: staff}}`,
      { staff: "ann:secret\n" },
    );
    t.strictSame(
      request.Secrets?.map(({ Name }) => Name),
      ["shop_staff"],
    );
  },
);

t.test("a volume whose name looks like a drive is refused", async t => {
  const text = `services: {web: {image: a, volumes: ["v:/v"]}}\nvolumes: {v: {}}`;
  await t.rejects(translated(t, text), /"v:\/v" is a path of Windows/);
});

t.test("a job keeps the volumes of its image, except the directory of a database", async t => {
  const { spec } = await translated(
    t,
    `services:
  server: {image: mariadb, depends_on: {step: {condition: service_completed_successfully}}}
  step: {image: mariadb, command: mariadb-upgrade}
  nightly: {image: db, labels: {swarmd.cron: "0 3 * * *"}}
  dump: {image: dumper, labels: {swarmd.cron: "0 3 * * *"}}
  listed: {image: mariadb, labels: {swarmd.cron: "0 3 * * *"}, volumes: [/var/lib/mysql]}
  cache: {image: db, labels: {swarmd.cron: "0 3 * * *", swarmd.data: disposable}}`,
  );
  const names = ["server", "step", "nightly", "dump", "listed", "cache"];
  t.strictSame(
    names.map(name => spec(name).Labels?.["swarmd.data"]),
    ["keep", "disposable", "keep", "keep", "keep", "disposable"],
  );
});

t.test("a build keeps the name of its image when another service shares it", async t => {
  const deployedImages = new Map(
    ["shop_web", "shop_worker"].map(name => [name, "shop_web:swarmd-build"]),
  );
  const names = async (services: string): Promise<readonly string[]> => {
    const project = await readIn(
      writeProject(t, { "compose.yaml": `services: {${services}}` }),
      {},
    );
    return sourcesOf({ ...project, deployedImages }, inspectPath).images.map(({ name }) => name);
  };
  t.strictSame(await names("admin: {build: .}, web: {build: .}"), ["shop_web:swarmd-build"]);
  t.strictSame(await names("worker: {build: .}"), ["shop_web:swarmd-build"]);
  t.strictSame(await names("web: {build: a}, worker: {build: b}"), [
    "shop_web:swarmd-build",
    "shop_worker:swarmd-build",
  ]);
});

t.test("secrets come with volumes_from, and a program stays executable", async t => {
  const text = `
    services: {a: {image: a, secrets: [hook, key]}, b: {image: a, volumes_from: [a]}}
    secrets: {hook: {file: hook}, key: {file: key}}`;
  const project = await readIn(
    writeProject(t, { "compose.yaml": text, hook: "#!/bin/sh", key: "1" }),
    {},
  );
  const { request } = translate(project, inspectPath, new Map(), {
    ...FROM_DISK,
    isExecutable: () => true,
  });
  const secrets = request.Services?.[1]?.TaskTemplate?.ContainerSpec?.Secrets ?? [];
  t.strictSame(
    secrets.map(({ File }) => File?.Mode),
    [0o555, 0o444],
  );
});

t.test("a request names the services whose health one that it leaves out awaits", async t => {
  const text = `name: shop
services:
  broker: {image: broker}
  cache: {image: cache}
  web:
    image: web
    depends_on: {broker: {condition: service_healthy}, cache: {condition: service_started}}`;
  const awaited = async (...services: string[]) =>
    (await translated(t, text, {}, { services })).request.AwaitedHealthy;
  t.strictSame(await awaited("broker", "cache"), ["shop_broker"]);
  t.equal(await awaited(), undefined);
});
