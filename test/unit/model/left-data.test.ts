import t from "tap";
import type { Mount, ServiceSpec } from "../../../src/model/api/service-spec.ts";
import { movesOf } from "../../../src/model/harms/left-data.ts";
import { specsOf } from "../../../src/model/harms/specs.ts";
import { PATH_LABEL } from "../../../src/model/project-files/file-traits.ts";

const PG = "/var/lib/postgresql/data";

function volume(name: string, Target: string, more: Mount = {}): Mount {
  return { Type: "volume", Source: `shop_${name}`, Target, ...more };
}

function path(name: string, shown: string, Subpath = ""): Mount {
  return volume(name, "/a", { VolumeOptions: { Labels: { [PATH_LABEL]: shown }, Subpath } });
}

function app(...Mounts: Mount[]): ServiceSpec {
  const Labels = { "com.docker.stack.namespace": "shop", "swarmd.compose": "true" };
  return { Name: "shop_web", Labels, TaskTemplate: { ContainerSpec: { Image: "app:1", Mounts } } };
}

function postgres(Mounts: Mount[], ...Env: string[]): ServiceSpec {
  return { ...app(), TaskTemplate: { ContainerSpec: { Image: "postgres:16", Mounts, Env } } };
}

function labelled(spec: ServiceSpec, key: string, value: string): ServiceSpec {
  return { ...spec, Labels: { ...spec.Labels, [key]: value } };
}

const [A, B] = [volume("a", "/a"), volume("b", "/a")];
const READ_ONLY = { ReadOnly: true };
const DEVICE = { VolumeOptions: { DriverConfig: { Options: { device: "/srv/a", o: "bind" } } } };

const CASES: readonly (readonly [string, ServiceSpec, ServiceSpec, string])[] = [
  ["another volume", app(A), app(B), "a > b"],
  ["another path", app(path("a", "./a")), app(path("b", "./x/a")), "./a > ./x/a"],
  ["another volume at another target", app(A), app(volume("b", "/b")), "a > b"],
  ["the old volume is mounted beside it", app(A), app(B, volume("a", "/old")), "a > b"],
  ["a reader", app({ ...A, ...READ_ONLY }), app({ ...B, ...READ_ONLY }), "a > b"],
  ["a directory of the host", app(A), app({ ...A, Type: "bind", Source: "/srv" }), "a > /srv"],
  [
    "another directory of a database",
    postgres([volume("db", PG)]),
    postgres([volume("db", PG)], `PGDATA=${PG}/16`),
    "db > db/16",
  ],
  ["the same volume at another target", app(A), app(volume("a", "/b")), ""],
  ["a further volume", app(A), app(A, volume("b", "/b")), ""],
  ["a removed mount", app(A), app(), ""],
  ["a reader gets its own volume", app({ ...A, ...READ_ONLY }), app(B), ""],
  ["a volume for an existing directory", app(A), app({ ...B, ...DEVICE }), ""],
  ["a path gets its own volume", app(path("a", "./a", "x")), app(path("b", "./a/x")), ""],
  [
    "a database gets replicas",
    postgres([volume("db-1", PG)]),
    postgres([volume("db-{{.Task.Slot}}", PG)]),
    "",
  ],
  ["a cache", labelled(app(A), "swarmd.data", "disposable"), app(B), ""],
  ["consent", app(A), labelled(app(B), "swarmd.data.leave", "x, a"), ""],
  ["consent by the full name", app(A), labelled(app(B), "swarmd.data.leave", "shop_a"), ""],
  ["consent for other data", app(A), labelled(app(B), "swarmd.data.leave", "b"), "a > b"],
];

t.test("a service moves from one place of data to another", async t => {
  for (const [name, before, after, expected] of CASES) {
    const moves = movesOf(specsOf([before], [after]));
    t.equal(moves.map(({ from, to }) => `${from.shown} > ${to.shown}`).join(), expected, name);
  }
});
