import t from "tap";
import { planServices } from "../../../cli/compose-file/core/convert-service.ts";
import { loadStackFiles } from "../../../cli/compose-file/files.ts";
import { exactly } from "../../support/exactly.ts";

/** Returns the specs of the services, and the warnings. */
async function planned(text: string): Promise<{ readonly specs: unknown; readonly told: string }> {
  const told: string[] = [];
  const file = await loadStackFiles(
    { files: ["-"], verb: "deploy" },
    {
      environment: {},
      cwd: "/",
      input: async () => Buffer.from(text),
      warn: line => void told.push(line),
    },
  );
  return {
    specs: planServices("st", file).map(({ placeholderSpec }) => placeholderSpec),
    told: told.join("\n"),
  };
}

t.test("values have the types that docker compose gives them", async t => {
  const plain = await planned(`
services:
  a:
    image: a
    environment: {DEBUG: "true"}
    labels: {on: "false"}
    init: true
    read_only: true
    shm_size: "67108864"
    extra_hosts: ["h=1.1.1.1", "h=1.1.1.2"]
    ports: [{target: 80, published: 81}]
    ulimits: {nofile: 5, nproc: {soft: 1, hard: 2}}
    healthcheck: {test: x, retries: 3}
    deploy: {replicas: 2, resources: {limits: {memory: "67108864", pids: 5}}, update_config: {max_failure_ratio: 0.5}}
    networks: [n]
networks: {n: {attachable: true}}
`);
  const loose = await planned(`
services:
  a:
    image: a
    environment: {DEBUG: true}
    labels: {on: false}
    init: yes
    read_only: "true"
    shm_size: 67108864
    extra_hosts: {h: [1.1.1.1, 1.1.1.2]}
    ports: [{target: "80", published: "81", x-note: a}]
    ulimits: {nofile: "5", nproc: {soft: "1", hard: "2"}}
    healthcheck: {test: x, retries: "3", x-note: a}
    deploy: {replicas: "2", x-note: a, resources: {limits: {memory: 67108864, pids: "5"}}, update_config: {max_failure_ratio: "0.5"}}
    networks: [n]
networks: {n: {attachable: "yes"}}
`);
  t.strictSame(loose, plain);
});

t.test("swap can be without a limit", async t => {
  for (const value of ["-1", "'-1'"]) {
    const { specs } = await planned(`services: {a: {image: a, memswap_limit: ${value}}}`);
    t.match(specs, exactly([{ TaskTemplate: { Resources: { SwapBytes: -1 } } }]));
  }
});

t.test("other values are still refused", async t => {
  const refuses = (yaml: string, why: RegExp): Promise<void> =>
    t
      .rejects(planned(`services: {a: {image: a, ${yaml}}}`), { message: why })
      .then(() => undefined);
  await refuses("init: perhaps", /init must be a boolean/);
  await refuses("deploy: {replicas: '1.5'}", /replicas must be a integer/);
  await refuses("deploy: {note: a}", /Additional property note is not allowed/);
  await refuses("user: 1", /user must be a string/);
});
