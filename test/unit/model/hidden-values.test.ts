import t from "tap";
import type { Mount, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { withMounts } from "../../../src/model/service/edit-spec.ts";
import { withoutValues, withStoredValues } from "../../../src/model/service/hidden-values.ts";
import { HOOKS_LABEL } from "../../../src/model/service/options/hooks.ts";

const withEnv = (...Env: string[]): ServiceSpec => ({
  Name: "web",
  TaskTemplate: { ContainerSpec: { Image: "app:1", Env }, ForceUpdate: 1 },
});

t.test("hidden values come back as the stored ones", async t => {
  const stored = withEnv("KEY=a=b\nc", "EMPTY=", "BARE", "TWICE=1", "TWICE=2");
  const shown = withoutValues(stored);
  t.strictSame(
    shown,
    withEnv("KEY=(hidden)", "EMPTY=(hidden)", "BARE", "TWICE=(hidden)", "TWICE=(hidden)"),
  );
  t.strictSame(withStoredValues(shown, stored), stored);
  const changed = withEnv("NEW=(hidden)", "TWICE=(hidden)", "KEY=other");
  t.strictSame(withStoredValues(changed, stored), withEnv("NEW=(hidden)", "TWICE=1", "KEY=other"));
});

t.test("a spec without variables stays as it is", async t => {
  const spec: ServiceSpec = { Name: "web" };
  t.strictSame(withoutValues(spec), spec);
  for (const sent of [spec, null, "text", { TaskTemplate: { ContainerSpec: { Env: 3 } } }]) {
    t.strictSame(withStoredValues(sent, withEnv("A=1")), sent);
  }
});

t.test("hooks are hidden, because they have variables too, and come back", async t => {
  const spec = { Labels: { [HOOKS_LABEL]: '{"pre_stop":[{"Env":["KEY=secret"]}]}' } };
  t.notMatch(JSON.stringify(withoutValues(spec)), /secret/);
  t.strictSame(withStoredValues(withoutValues(spec), spec), spec);
});

const share = (Target: string, password: string): Mount => ({
  Type: "volume",
  Source: `shop${Target.replace("/", "_")}`,
  Target,
  VolumeOptions: { DriverConfig: { Name: "local", Options: { o: `password=${password}` } } },
});

const WITH_PASSWORDS: ServiceSpec = {
  Name: "shop_cache",
  Labels: {
    "com.docker.stack.namespace": "shop",
    "swarmd.host": "shop.example.com",
    "swarmd.ready.interval": "5s",
    "swarmd.ready": "http://:80/up?token=secret",
    "swarmd.ready.headers.Authorization": "Bearer secret",
    "swarmd.backup.before": "mysqldump -psecret",
    "traefik.http.middlewares.auth.basicauth.users": "ada:secret",
  },
  TaskTemplate: {
    LogDriver: { Name: "splunk", Options: { "splunk-token": "secret" } },
    Networks: [{ Target: "back", DriverOpts: { token: "secret" } }],
    ContainerSpec: {
      Image: "redis:8",
      Command: ["sh", "-c", "echo secret"],
      Args: ["--requirepass", "secret"],
      Healthcheck: { Test: ["CMD", "redis-cli", "-a", "secret"], Retries: 3 },
      Labels: { "ofelia.job-exec.dump.command": "dump secret" },
      Mounts: [share("/b", "secret-b"), share("/a", "secret-a")],
    },
  },
};

t.test("a password is hidden wherever a variable may have put it", async t => {
  const shown = withoutValues(WITH_PASSWORDS);
  t.notMatch(JSON.stringify(shown), /secret/);
  t.strictSame(withStoredValues(shown, WITH_PASSWORDS), WITH_PASSWORDS);
  t.hasStrict(shown.Labels, {
    "com.docker.stack.namespace": "shop",
    "swarmd.host": "shop.example.com",
    "swarmd.ready.interval": "5s",
  });
  t.hasStrict(shown.TaskTemplate?.ContainerSpec, { Image: "redis:8", Healthcheck: { Retries: 3 } });
  t.equal(shown.TaskTemplate?.ContainerSpec?.Healthcheck?.Test?.[0], "CMD");
});

t.test("mounts get their own options back, although docker sorts them", async t => {
  const sorted = (spec: ServiceSpec): ServiceSpec =>
    withMounts(spec, spec.TaskTemplate?.ContainerSpec?.Mounts?.toReversed() ?? []);
  const sent = sorted(withoutValues(WITH_PASSWORDS));
  t.strictSame(withStoredValues(sent, WITH_PASSWORDS), sorted(WITH_PASSWORDS));
});

t.test("a placeholder brings no value into another field", async t => {
  const sent = { Name: "(hidden)", Labels: { "swarmd.host": "(hidden)", other: "(hidden)" } };
  t.strictSame(withStoredValues(sent, WITH_PASSWORDS), sent);
});
