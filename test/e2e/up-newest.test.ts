import t from "tap";
import { BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN } from "../lab/bare/providers.ts";
import { newestRoot, newestUnavailable } from "../lab/engines.ts";
import { writeImages } from "../lab/images.ts";
import type { RunResult } from "../lab/run.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import {
  installOnLaptop,
  SUDO_PASSWORD,
  serversUnavailable,
  sudoUser,
} from "../support/servers.ts";
import { testFolder } from "../support/test-labs.ts";

/** `swarmd up` as users with sudo-rs, on servers with the Rust coreutils, beside one with Debian 12. */

const LONG = { timeoutMs: 900_000 };
const skip = serversUnavailable() ?? newestUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("the newest servers", { skip }, async t => {
  const lab = await BareHosts.create(testFolder("up-newest"), DIGITALOCEAN);
  t.teardown(() => lab.down());
  const [first, second, old, program] = await Promise.all([
    lab.boot(newestRoot()),
    lab.boot(newestRoot()),
    lab.boot(),
    installOnLaptop(lab),
  ]);
  t.match(await first.sh("date --version; sudo --version"), /uutils.*sudo-rs/s);
  await first.sh(sudoUser("ann", "/bin/bash", "NOPASSWD: "));
  await second.sh(sudoUser("ben", "/bin/bash", ""));
  const swarmd = (...args: string[]): Promise<RunResult> => lab.onLaptop([program, ...args], LONG);
  const up = `${program} up --yes ann@${first.addr} ben@${second.addr} root@${old.addr}`;
  const type = (): Promise<RunResult> =>
    lab.onLaptop(["script", "-qec", up, "/dev/null"], { input: `${SUDO_PASSWORD}\n`, ...LONG });
  t.match(await type(), { code: 0, stdout: /swarmd was not tested with Debian/ });
  const { stdout: nodes } = await swarmd("node", "ls");
  t.equal(nodes.match(/Ready +Active +(Leader|Reachable)/g)?.length, 3, nodes);
  t.match(await first.sh("docker info"), /io.containerd.snapshotter/);

  await writeImages(`${first.dir}/changes/images.tar`);
  await first.sh("docker load -i /images.tar");
  const create = ["service", "create", "--name", "web", "--mode", "global", "-p", "8080:80"];
  t.match(await swarmd(...create, "swarmd/web:1"), { code: 0 });
  for (const { addr } of lab.hosts) {
    const names = new Set<string>();
    const hasMetAll = async (): Promise<boolean> => {
      const { stdout } = await lab.onLaptop([
        "curl",
        "-sf",
        `http://${addr}:8080/cgi-bin/index.cgi`,
      ]);
      return stdout !== "" && names.add(stdout.split(" ")[0] ?? "").size === lab.hosts.length;
    };
    await eventually(hasMetAll, { what: `${addr} reaches the tasks of all hosts` });
  }
  t.equal((await type()).stdout.match(/nothing to do/g)?.length, 3);
  t.match(await swarmd("status"), { code: 0 });
});
