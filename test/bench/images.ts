import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Lab, type LabHost } from "../lab/lab.ts";
import { importProgram } from "../lab/programs.ts";
import { must } from "../lab/run.ts";
import { buildSwarmd } from "../support/build.ts";
import { eventually } from "../support/eventually.ts";
import { healthOf, METRICS_ARGS } from "./cluster/health.ts";
import { loadNow, readMachine } from "./cluster/machine.ts";

const HELP = `usage: npm run bench -- images [--mb N] [--engine RELEASE] [--lab DIR]

Three managers and two workers on this machine, as root. One manager builds an image, and four hosts
get it: from managers, and from a registry on the builder (Debian package docker-registry). Then its
last 5 MB change. Shows the time until the image runs on all hosts.

  --mb N            size of the image (500)
  --engine RELEASE  the Engine of another Debian release, such as sid
  --lab DIR         folder of the lab it makes and removes (${join(tmpdir(), "swarmd-images-bench")})
`;
const REGISTRY_PORT = 5000;
const CHANGED_MB = 5;
const MS_PER_S = 1_000;
const TIMEOUT_MS = 900_000;

/** Runs the benchmark; returns the exit code. */
export async function benchImages(argv: readonly string[]): Promise<number> {
  const { values } = parseArgs({
    args: [...argv],
    options: {
      mb: { type: "string", default: "500" },
      engine: { type: "string" },
      lab: { type: "string", default: join(tmpdir(), "swarmd-images-bench") },
      help: { type: "boolean", short: "h", default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const lab = Lab.open(values.lab);
  await lab.down();
  const dir = await mkdtemp(join(tmpdir(), "swarmd-image-"));
  try {
    await lab.up({
      managers: 3,
      workers: 2,
      swarmdBin: await buildSwarmd(),
      daemonArgs: METRICS_ARGS,
      engineArgs: ["--insecure-registry", "10.0.0.0/8"],
      ...(values.engine && { engine: values.engine }),
    });
    const builder = lab.host("m1");
    const engine = await builder.docker(["version", "--format", "Engine {{.Server.Version}}"]);
    console.log(Object.values(await readMachine(engine.trim())).join("; "));
    await startRegistry(builder);
    for (const name of ["app", `${builder.addr}:${REGISTRY_PORT}/app`]) {
      // Hosts must not know the layers from the round before.
      await writeImage(dir, Number(values.mb));
      await measure(lab, builder, dir, name);
    }
  } finally {
    await lab.down();
    await rm(dir, { recursive: true, force: true });
  }
  return 0;
}

async function writeImage(dir: string, mb: number): Promise<void> {
  await random(join(dir, "base"), mb - CHANGED_MB);
  const lines = ["FROM busybox", "COPY base /base", "COPY last /last", 'CMD ["sleep", "99999"]'];
  await writeFile(join(dir, "Dockerfile"), `${lines.join("\n")}\n`);
}

function random(file: string, mb: number): Promise<unknown> {
  const size = ["bs=1M", `count=${mb}`];
  return must("random bytes", ["dd", "if=/dev/urandom", `of=${file}`, ...size]);
}

/** Measures an image whose name decides where nodes get it. */
async function measure(lab: Lab, builder: LabHost, dir: string, name: string): Promise<void> {
  const isPushed = name.includes("/");
  for (const step of ["all", `the last ${CHANGED_MB} MB`]) {
    await random(join(dir, "last"), CHANGED_MB);
    const image = `${name}:${step === "all" ? 1 : 2}`;
    const options = { timeoutMs: TIMEOUT_MS, env: { ...builder.loginEnv(), DOCKER_BUILDKIT: "0" } };
    await builder.docker(["build", "-q", "-t", image, dir], options);
    const before = await healthOf(lab);
    const startedMs = Date.now();
    if (isPushed) await builder.docker(["push", "-q", image], options);
    const service = isPushed ? "pushed" : "given";
    const create = ["create", "-d", "--name", service, "--mode", "global"];
    const update = ["update", "-d", "--update-parallelism", "0", "--image", image, service];
    const grace = ["--stop-grace-period", "0s"];
    const args = step === "all" ? [...create, ...grace, image] : update;
    await builder.swarmDocker(["service", ...args], options);
    await eventually(() => runsEverywhere(lab, service, image), {
      what: `${image} on all hosts`,
      timeoutMs: TIMEOUT_MS,
      everyMs: 100,
    });
    const seconds = ((Date.now() - startedMs) / MS_PER_S).toFixed(1);
    const after = await healthOf(lab);
    const from = isPushed ? "a registry" : "managers";
    console.log(
      `${step} from ${from}: ${seconds} s; elections: ${after.term - before.term}; ` +
        `delays of managers over 100 ms: ${after.stalls - before.stalls}; ${loadNow()}`,
    );
  }
  await builder.swarmDocker(["service", "rm", isPushed ? "pushed" : "given"]);
}

async function runsEverywhere(lab: Lab, service: string, image: string): Promise<boolean> {
  const tag = image.slice(image.lastIndexOf(":"));
  const filter = `label=com.docker.swarm.service.name=${service}`;
  const running = await Promise.all(
    lab.hosts().map(host => host.docker(["ps", "--filter", filter, "--format", "{{.Image}}"])),
  );
  return running.every(images => images.includes(tag));
}

async function startRegistry(host: LabHost): Promise<void> {
  await importProgram("registry", [host], ["registry"]);
  await host.docker(["run", "-d", "--network", "host", "registry"]);
  const ping = ["curl", "-sSf", `http://127.0.0.1:${REGISTRY_PORT}/v2/`];
  await eventually(async () => (await host.tryExec(ping)).code === 0, {
    what: "the registry",
    timeoutMs: TIMEOUT_MS,
    everyMs: 100,
  });
}
