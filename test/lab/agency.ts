import { join } from "node:path";
import type { VolumeView } from "../../src/model/answers/slot-views.ts";
import { api, until } from "../support/e2e.ts";
import { S3Server } from "../support/s3-server.ts";
import type { Lab, LabHost } from "./lab.ts";
import { clientAddr, DEFAULT_NETWORK } from "./plan.ts";

/** Each start of the service writes a random mark into its volume, unless there is one. */
const STORE =
  "[ -s /data/mark ] || { head -c 9 /dev/urandom | base64 >/data/mark; sync; }; exec httpd -f -h /data";
const LONG = { timeoutMs: 900_000 };

/** Many small projects, each with a site of two names, a second service with a kept volume, and backups. */
export class Agency {
  readonly #lab: Lab;
  readonly manager: LabHost;
  #s3: S3Server | null = null;
  #version = 0;

  constructor(lab: Lab) {
    this.#lab = lab;
    this.manager = lab.host("m1");
  }

  run(...args: string[]): Promise<string> {
    return this.manager.exec(["swarmd", ...args], LONG);
  }

  async open(): Promise<void> {
    const lab = this.#lab;
    const place = { addr: clientAddr(DEFAULT_NETWORK), dir: join(lab.dir, "s3") };
    this.#s3 = await S3Server.start({ ...place, command: words => lab.clientCommand(words) });
    await this.run("edge", "on", "--no-certificates");
    await this.run(
      "bucket",
      "set",
      this.#s3.address,
      "--credentials-file",
      this.#s3.credentialsFile,
      "--recovery-file",
      join(lab.dir, "recovery"),
    );
  }

  close(): void {
    this.#s3?.stop();
  }

  /** Deploys project `pN`, or a new version of its site. */
  async deploy(n: number, labels: Readonly<Record<string, string>> = {}): Promise<void> {
    const common = { image: "busybox", init: true, restart: "always" };
    this.#version += 1;
    const web = {
      ...common,
      command: "httpd -f -h /tmp",
      environment: { VERSION: this.#version },
      labels: { "swarmd.host": `p${n}.test,www.p${n}.test` },
    };
    const store = {
      ...common,
      command: ["sh", "-c", STORE],
      volumes: ["data:/data"],
      labels: { "swarmd.backup": "@daily", ...labels },
    };
    const input = JSON.stringify({ services: { web, store }, volumes: { data: {} } });
    const script = 'mkdir -p "$0" && cd "$0" && cat >compose.yaml && swarmd compose up';
    await this.manager.exec(["sh", "-c", script, join(this.#lab.dir, `projects/p${n}`)], {
      ...LONG,
      input,
    });
  }

  /** The mark that the running service of each volume has. */
  async marks(volumes: readonly string[]): Promise<readonly string[]> {
    const marks: string[] = [];
    for (const name of volumes)
      marks.push(
        await until(name, () =>
          this.run("exec", name.replace("_data", "_store"), "cat", "/data/mark"),
        ),
      );
    return marks;
  }

  async volumesOn({ name: host }: LabHost): Promise<readonly string[]> {
    const all = await api<VolumeView[]>(this.manager, "GET", "/swarmd/v1/volumes");
    return all
      .filter(({ hostname, state }) => hostname === host && state === "in use")
      .map(({ name }) => name);
  }

  /** Cuts the power, and returns what `status` says then. */
  async lose(host: LabHost): Promise<string> {
    await host.poweroff();
    return until("the advice to restore", async () => {
      const { stdout } = await this.manager.tryExec(["swarmd", "status"]);
      return stdout.includes(`swarmd volume restore ${host.name}`) ? stdout : "";
    });
  }
}
