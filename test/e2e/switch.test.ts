import t from "tap";
import type { Lab } from "../lab/lab.ts";
import { labUnavailable, must, startLab, until } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** The front asks its backend for each page. A version with `NEEDS` fails until that file exists. */

const PAGE = String.raw`[ -e "$NEEDS" ] || STATUS=500
printf 'HTTP/1.0 %s X\r\n\r\n%s\n' "$STATUS" "$VERSION"`;
const cgi = (script: string): string =>
  `mkdir -p /www/cgi-bin; cd /www; cat >cgi-bin/index.cgi <<'END'\n#!/bin/sh\n${script}\nEND\n` +
  "chmod +x cgi-bin/index.cgi; exec httpd -f -p 9000";

const PROTOCOLS = {
  http: { front: "exec nc -ll -p 9000 -e nc app 9000", app: cgi(PAGE) },
  // Like php-fpm, it closes the connection of a client that speaks HTTP.
  other: {
    front: cgi("echo page | nc app 9000"),
    app: `cat >/ask <<'END'\nread -r line; [ "$line" = page ] || exit\n${PAGE}\nEND\nexec nc -ll -p 9000 -e sh /ask`,
  },
};

class Project {
  readonly #lab: Lab;
  readonly #name: keyof typeof PROTOCOLS;

  constructor(lab: Lab, name: keyof typeof PROTOCOLS) {
    this.#lab = lab;
    this.#name = name;
  }

  /** Saves the file of this version, and runs the commands beside it. */
  run(environment: Record<string, string | number>, commands: string) {
    const name = this.#name;
    const service = (script: string) => ({
      image: "busybox",
      init: true,
      restart: "always",
      command: ["sh", "-c", script.replaceAll("$", () => "$$")],
    });
    const services = {
      front: {
        ...service(PROTOCOLS[name].front),
        labels: { "swarmd.host": `${name}.test:9000` },
        depends_on: ["app"],
      },
      app: {
        ...service(PROTOCOLS[name].app),
        expose: [9000],
        environment: { STATUS: 200, NEEDS: "/", ...environment },
      },
    };
    const script = `mkdir -p "$0" && cd "$0" && cat >compose.yaml && { ${commands}; } 2>&1`;
    const options = { input: JSON.stringify({ services }), timeoutMs: 300_000 };
    return this.#lab.host("m1").tryExec(["sh", "-c", script, `${this.#lab.dir}/${name}`], options);
  }

  /** The page and its status, such as `1 200`. */
  async visit(): Promise<string> {
    const m1 = this.#lab.host("m1");
    const curl = ["curl", "-sm", "20", "-w", "%{http_code}", "-H", `Host: ${this.#name}.test`];
    return (await m1.tryExec([...curl, `http://${m1.addr}/`])).stdout.replace("\n", " ");
  }

  /** Visits without a pause while the work lasts, and counts the answers. */
  async visited<T>(work: Promise<T>) {
    const answers: Record<string, number> = {};
    let isDone = false;
    const result = work.finally(() => {
      isDone = true;
    });
    while (!isDone) {
      const answer = await this.visit();
      answers[answer] = (answers[answer] ?? 0) + 1;
    }
    return { result: await result, answers };
  }
}

t.setTimeout(NO_TIMEOUT);

t.test(
  "the old backend serves until the new one is proven",
  { skip: labUnavailable() ?? false, timeout: NO_TIMEOUT },
  async t => {
    const lab = await startLab(t, "switch", { managers: 1, workers: 1 });
    await must(lab.host("m1"), "edge", "on", "--no-certificates");
    const story = async (name: keyof typeof PROTOCOLS): Promise<void> => {
      const project = new Project(lab, name);
      const up = "swarmd compose up";
      t.match(await project.run({ VERSION: 1 }, up), { code: 0 });
      await until("the site", async () => (await project.visit()) === "1 200");

      const broken = await project.visited(project.run({ VERSION: 2, STATUS: 500 }, up));
      t.comment(broken.result.stdout, JSON.stringify(broken.answers));
      t.match(broken.result, { code: 1, stdout: /answers with 500.*is back at release 1/s });
      const { "1 200": good = 0, "2 500": bad = 0, ...others } = broken.answers;
      t.strictSame(others, {});
      t.ok(name === "http" ? bad === 0 : bad < good / 2, `${name}: ${bad} errors, ${good} pages`);

      const script = `${up} -d && swarmd compose exec -T app touch /migrated && ${up}`;
      const migrated = await project.run({ VERSION: 3, NEEDS: "/migrated" }, script);
      t.comment(migrated.stdout);
      t.match(migrated, { code: 0 });

      const last = await project.visited(project.run({ VERSION: 4 }, up));
      t.match(last.result, { code: 0 });
      t.strictSame(Object.keys(last.answers), ["3 200", "4 200"]);
    };
    await Promise.all([story("http"), story("other")]);
    await until("the end of the old tasks", async () => {
      const listed = await Promise.all(lab.hosts().map(host => host.tryExec(["docker", "ps"])));
      return listed.flatMap(({ stdout }) => stdout.match(/_app\./g) ?? []).length === 2;
    });
  },
);
