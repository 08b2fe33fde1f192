import type { Lab } from "./lab.ts";
import type { RunResult } from "./run.ts";

const SITE_NAME = "shop.test";

/**
 * `/` answers with STATUS, and `/cgi-bin/search` with SEARCH. Both hang if the file /tmp/hangs exists, and
 * answer with 200 if /tmp/migrated does.
 */
const SERVER = String.raw`mkdir -p /www/cgi-bin; cd /www; echo ok >up
page() {
cat >cgi-bin/$1 <<END
#!/bin/sh
[ -e /tmp/hangs ] && exec sleep 60
[ -e /tmp/migrated ] && exec printf "HTTP/1.0 200 X\r\n\r\n"
[ $2 = 200 ] || echo "Error: no such column" >&2
printf "HTTP/1.0 $2 X\r\nContent-Length: 0\r\n\r\n"
END
chmod +x cgi-bin/$1
}
page index.cgi $STATUS; page search $SEARCH; exec httpd -f -p $BIND:80`;

export interface SiteVersion {
  readonly status?: number;
  readonly search?: number;
  /** The address on which it listens. */
  readonly bind?: string;
  /** Needs `databaseImage`, whose volume it shares. */
  readonly hasVolume?: true;
  readonly order?: "start-first" | "stop-first";
  readonly labels?: Readonly<Record<string, string>>;
}

/** A project with one site of three replicas, whose health check passes whatever visitors get. */
export class JudgedSite {
  readonly #lab: Lab;
  #version = 0;
  /** With an image, the project also has the service `db`, which runs it on a volume. */
  databaseImage = "";

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  /** The service of a compose file. Each call gives a new version. */
  service({ status = 200, search = 200, bind = "0.0.0.0", ...more }: SiteVersion) {
    const { hasVolume, labels, order = "start-first" } = more;
    this.#version += 1;
    return {
      image: "busybox",
      init: true,
      command: ["sh", "-c", SERVER.replaceAll("$", () => "$$")],
      environment: { STATUS: status, SEARCH: search, BIND: bind, VERSION: this.#version },
      ...(hasVolume && { volumes: ["data:/data"] }),
      healthcheck: { test: "wget -qO- 127.0.0.1/up", interval: "2s" },
      deploy: {
        replicas: 3,
        labels: { "swarmd.host": `${SITE_NAME}:80`, ...labels },
        update_config: { order, failure_action: "rollback" },
      },
    };
  }

  async up(version: SiteVersion = {}): Promise<RunResult> {
    const web = { ...this.service(version), restart: "always" };
    const script =
      'mkdir -p "$0/shop" && cd "$0/shop" && cat >compose.yaml && swarmd compose up 2>&1';
    const { databaseImage: image } = this;
    const db = {
      image,
      init: true,
      restart: "always",
      command: "sleep 9999",
      volumes: ["data:/data"],
    };
    const input = JSON.stringify(
      image === "" ? { services: { web } } : { services: { web, db }, volumes: { data: {} } },
    );
    return this.#lab
      .host("m1")
      .tryExec(["sh", "-c", script, this.#lab.dir], { input, timeoutMs: 600_000 });
  }

  /** Deploys the last file once more, as a repeated CI job does. */
  upAgain(): Promise<RunResult> {
    const script = 'cd "$0/shop" && swarmd compose up 2>&1';
    return this.#lab.host("m1").tryExec(["sh", "-c", script, this.#lab.dir]);
  }

  /** The status that visitor number `n` gets; 0 without an answer. The hosts are the visitors. */
  async visit(n: number, path = "/"): Promise<number> {
    const hosts = this.#lab.hosts();
    const first = this.#lab.host("m1");
    const curl = [
      "curl",
      "-so",
      "/dev/null",
      "-m",
      "10",
      "-w",
      "%{http_code}",
      "-H",
      `Host: ${SITE_NAME}`,
    ];
    const { stdout } = await (hosts[n % hosts.length] ?? first).tryExec([
      ...curl,
      `http://${first.addr}${path}`,
    ]);
    return Number(stdout);
  }

  /** Sends a request at this pace while the work lasts. Each fifth one is a search. */
  async visited<T>(everyMs: number, work: () => Promise<T>) {
    const visits: Promise<{ readonly atMs: number; readonly status: number }>[] = [];
    const timer = setInterval(() => {
      const [n, atMs] = [visits.length, Date.now()];
      visits.push(
        this.visit(n, n % 5 === 4 ? "/cgi-bin/search" : "/").then(status => ({ atMs, status })),
      );
    }, everyMs);
    const result = await work().finally(() => clearInterval(timer));
    const failed = (await Promise.all(visits)).filter(({ status }) => status !== 200);
    return { result, count: visits.length, failed };
  }

  /** Lets all containers of the site that have started by now answer with 200. */
  async endMigration(): Promise<void> {
    const script =
      "for id in $(docker ps -qf name=shop_web); do docker exec $id touch /tmp/migrated; done";
    await Promise.all(this.#lab.hosts().map(host => host.tryExec(["sh", "-c", script])));
  }

  /** Makes the first replica hang, or answer again. */
  async setHanging(hangs: boolean): Promise<void> {
    await this.#lab.host("m1").swarmd(["exec", "shop_web.1", hangs ? "touch" : "rm", "/tmp/hangs"]);
  }
}
