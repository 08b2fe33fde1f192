import t from "tap";
import type {
  ContainerSpec,
  Labels,
  Mount,
  ServiceSpec,
} from "../../../src/model/api/service-spec.ts";
import { claimsOf, powersOf } from "../../../src/model/service/claims.ts";

const withContainer = (ContainerSpec: ContainerSpec): ServiceSpec => ({
  Name: "shop_web",
  TaskTemplate: { ContainerSpec },
});
const withMount = (mount: Mount): ServiceSpec => withContainer({ Mounts: [mount] });
const withOptions = (Options: Labels, Name = "local"): ServiceSpec =>
  withMount({ Type: "volume", Source: "v", VolumeOptions: { DriverConfig: { Name, Options } } });
const withLabels = (Labels: Labels): ServiceSpec => ({ Name: "shop_web", Labels });

t.test("some settings give a service power over its hosts", async t => {
  const powers: readonly (readonly [ServiceSpec, string])[] = [
    [withMount({ Type: "bind", Source: "/etc", Target: "/x" }), "mount of /etc"],
    [withMount({ Type: "npipe", Source: "p" }), "mount of p"],
    [withOptions({ type: "none", o: "bind", device: "/etc" }), "volume v with driver options"],
    [withOptions({ type: "nfs", o: "addr=h,rbind", device: "/" }), "volume v with driver options"],
    [withOptions({ type: "nfs", o: "{{.Service.Name}}" }), "volume v with driver options"],
    [withOptions({ type: "ext4", device: "/dev/sda1" }), "volume v with driver options"],
    [withOptions({ mountpoint: "/etc" }, "other"), "volume v with driver options"],
    [{ TaskTemplate: { Networks: [{ Target: "host" }] } }, "network host"],
    [{ Networks: [{ Target: "bridge" }] }, "network bridge"],
    [withContainer({ CapabilityAdd: ["cap_sys_admin"] }), "capability SYS_ADMIN"],
    [withContainer({ CapabilityAdd: ["ALL"] }), "capability ALL"],
    [withContainer({ Sysctls: { "kernel.msgmax": "1" } }), "sysctl kernel.msgmax"],
    [withContainer({ Privileges: { Seccomp: { Mode: "unconfined" } } }), "seccomp unconfined"],
    [withContainer({ Privileges: { Seccomp: { Mode: "custom" } } }), "seccomp custom"],
    [withContainer({ Privileges: { AppArmor: { Mode: "disabled" } } }), "apparmor disabled"],
    [withContainer({ Privileges: { SELinuxContext: { Disable: true } } }), "label=disable"],
    [withContainer({ Privileges: { SELinuxContext: { Type: "spc_t" } } }), "label=type:spc_t"],
    [withContainer({ OomScoreAdj: -999 }), "oom-score-adj=-999"],
    [{ EndpointSpec: { Ports: [{ TargetPort: 22, PublishedPort: 22 }] } }, "port 22"],
    [
      {
        TaskTemplate: { LogDriver: { Name: "syslog", Options: { "syslog-address": "unix:///s" } } },
      },
      "log option syslog-address=unix:///s",
    ],
    [withLabels({ "swarmd.privileged": "true" }), "privileged"],
    [withLabels({ "swarmd.pid": "host" }), "pid=host"],
    [withLabels({ "swarmd.ipc": "host" }), "ipc=host"],
    [withLabels({ "swarmd.device": "/dev/sda" }), "device=/dev/sda"],
    [withLabels({ "swarmd.gpus": "all" }), "gpus=all"],
    [withLabels({ "swarmd.runtime": "false" }), "runtime=false"],
    [withLabels({ "swarmd.cgroup-parent": "/" }), "cgroup-parent=/"],
    [withLabels({ "swarmd.security-opt": "apparmor=firefox" }), "security-opt=apparmor=firefox"],
  ];
  for (const [spec, power] of powers) t.strictSame(powersOf(spec), [power]);
});

t.test("what concerns the service alone gives no power", async t => {
  const harmless: readonly ServiceSpec[] = [
    withMount({ Type: "volume", Source: "shop_data", Target: "/data" }),
    withMount({ Type: "tmpfs", Target: "/tmp" }),
    withOptions({ type: "nfs", o: "addr=10.0.0.1,rw", device: ":/export" }),
    withOptions({ type: "tmpfs", device: "tmpfs", o: "size=10m" }),
    { TaskTemplate: { Networks: [{ Target: "none" }, { Target: "id-of-a-network" }] } },
    withContainer({ CapabilityAdd: ["NET_RAW", "CAP_CHOWN"], CapabilityDrop: ["ALL"] }),
    withContainer({ Sysctls: { "net.ipv4.ip_unprivileged_port_start": "0" } }),
    withContainer({ Privileges: { Seccomp: { Mode: "default" }, NoNewPrivileges: true } }),
    {
      EndpointSpec: {
        Ports: [80, 443, 1024, 0].map(PublishedPort => ({ TargetPort: 1, PublishedPort })),
      },
    },
    {
      TaskTemplate: {
        LogDriver: { Options: { "awslogs-group": "/shop", "gelf-address": "udp://h" } },
      },
    },
    withLabels({
      "swarmd.privileged": "false",
      "swarmd.ipc": "private",
      "swarmd.shm-size": "1g",
      "swarmd.security-opt": "no-new-privileges;apparmor=docker-default",
    }),
  ];
  for (const spec of harmless) t.strictSame(powersOf(spec), []);
});

t.test("a service names objects of the cluster", async t => {
  const image = `shop/web:1@sha384:${"0".repeat(96)}`;
  const spec: ServiceSpec = {
    Name: "shop_web",
    Labels: {
      "com.docker.stack.namespace": "shop",
      "swarmd.with": "db",
      "swarmd.after": "blog_db:healthy",
      "swarmd.host": "shop.example.com",
    },
    TaskTemplate: {
      ContainerSpec: {
        Image: image,
        Secrets: [{ SecretName: "blog_key" }],
        Configs: [{ ConfigName: "shop_conf" }],
        Mounts: [
          { Type: "volume", Source: "{{.Service.Name}}-{{.Task.Slot}}" },
          { Source: "blog_data" },
          { Type: "volume", Target: "/without-a-name" },
        ],
      },
    },
  };
  t.strictSame(
    claimsOf(spec).map(({ kind, name }) => `${kind} ${name}`),
    [
      `image ${image}`,
      "secret blog_key",
      "config shop_conf",
      "volume shop_web-{{.Task.Slot}}",
      "volume blog_data",
      "stack shop",
      "dependency blog_db",
      "host name shop.example.com",
      "service shop_db",
    ],
  );
});
