import { execFile, spawnSync } from "node:child_process";
import { promisify } from "node:util";
import t from "tap";
import { peoplePort } from "../../support/people-port.ts";

/** Sends what the real `docker` command sends for a stack, with each role. No container starts. */

const skip = spawnSync("docker", ["--version"]).status === 0 ? false : "there is no docker command";
const run = promisify(execFile);

const stack = (version: number): string => `
version: "3.8"
services:
  web:
    image: app:${version}
    environment: { KEY: secret-value }
    secrets: [key]
    configs: [{ source: conf, target: /conf }]
    volumes: ["data:/data"]
    networks: [default, edge]
    deploy: { replicas: 2 }
secrets: { key: { file: ./secret } }
configs: { conf: { file: ./secret } }
volumes: { data: {} }
networks: { edge: { external: true } }
`;

t.test("a stack with each role", { skip }, async t => {
  const roles = ["view", "operate", "deploy"] as const;
  const port = await peoplePort(
    t,
    roles.map(role => ({ name: role, role, project: "shop" })),
  );
  port.freshRig();
  for (const version of [1, 2]) {
    const digest = `sha256:${String(version).repeat(64)}`;
    const answer = { Descriptor: { digest }, Platforms: [{ architecture: "amd64", os: "linux" }] };
    port.engine.json(`GET /distribution/app:${version}/json`, answer);
    port.engine.json(`GET /distribution/app:${version}@${digest}/json`, answer);
  }
  const json = { Name: "edge", Driver: "overlay", Attachable: true };
  await port.ask(null, { method: "POST", path: "/networks/create", json });
  const cwd = t.testdir({ "1.yml": stack(1), "2.yml": stack(2), secret: "s" });
  const docker = async (who: (typeof roles)[number], command: string): Promise<string> => {
    const options = { cwd, env: port.envOf(who) };
    return run("docker", command.split(" "), options).then(
      ({ stdout }) => stdout.trim(),
      (error: { readonly stderr: string }) => error.stderr.trim(),
    );
  };
  const deploy = (version: number): string => `stack deploy --detach=true -c ${version}.yml shop`;
  const variables = "service inspect --format {{.Spec.TaskTemplate.ContainerSpec.Env}} shop_web";
  const image = "service inspect --format {{.Spec.TaskTemplate.ContainerSpec.Image}} shop_web";

  t.match(await docker("operate", deploy(1)), /needs the role deploy for shop_default/);
  t.match(await docker("deploy", deploy(1)), /Creating service shop_web$/);
  t.match(await docker("operate", deploy(2)), /^Updating service shop_web/);
  t.match(await docker("view", image), /^app:2@/);
  t.match(await docker("view", deploy(1)), /needs the role operate/);
  t.equal(await docker("view", variables), "[KEY=(hidden)]");
  t.equal(await docker("deploy", variables), "[KEY=secret-value]", "the hidden value is kept");
  t.match(await docker("operate", "service scale --detach shop_web=5"), /scaled to 5/);
  t.equal(await docker("operate", "service rollback --detach shop_web"), "shop_web");
  t.match(await docker("operate", "service update --env-add A=1 shop_web"), /the role deploy/);
  t.equal(await docker("view", "service ls --format {{.Name}}:{{.Replicas}}"), "shop_web:0/2");
  t.match(await docker("view", "inspect shop_web"), /KEY=\(hidden\)/);
  t.match(await docker("deploy", "run app:1"), /is only allowed for cluster admins/);
  t.match(await docker("deploy", "stack rm shop"), /Removing network shop_default/);
  t.equal(await docker("deploy", "service ls -q"), "");
});
