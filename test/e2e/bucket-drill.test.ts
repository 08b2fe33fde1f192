import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import t from "tap";
import { type BareHost, BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN, PUBLIC_NETWORK } from "../lab/bare/providers.ts";
import { writeImages } from "../lab/images.ts";
import { clientAddr } from "../lab/plan.ts";
import { importCommands, prepareProgram, programsUnavailable } from "../lab/programs.ts";
import { must, plainEnv, type RunResult } from "../lab/run.ts";
import { AcmeAuthority } from "../support/acme-authority.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { PGBENCH_SUMS, transactionsIn } from "../support/pgbench.ts";
import { S3Server, s3Unavailable } from "../support/s3-server.ts";
import { installOnLaptop, serversUnavailable } from "../support/servers.ts";
import { testFolder } from "../support/test-labs.ts";

/** A site loses its server and returns on a new one. Then it changes to sftp, and loses a second one. */

const WAIT = { timeoutMs: 900_000, everyMs: 500 };
const SITE = "shop.example.com";
const STACK = `
services:
  db:
    image: shop/db:1
    environment: { POSTGRES_PASSWORD: example }
    volumes: ["db:/var/lib/postgresql/data"]
    secrets: [token]
    deploy: { labels: { swarmd.data: keep, swarmd.backup.pause: 2m } }
  web:
    image: swarmd/web:1
    deploy: { labels: { swarmd.host: ${SITE} } }
  report:
    image: swarmd/web:1
    deploy: { placement: { constraints: [node.labels.disk==ssd] } }
volumes: { db: {} }
secrets: { token: { file: token } }
`;

const skip = serversUnavailable() ?? programsUnavailable() ?? s3Unavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("everything comes back from the bucket", { skip }, async t => {
  const lab = await BareHosts.create(testFolder("drill"), DIGITALOCEAN);
  t.teardown(() => lab.down());
  const [old, program] = await Promise.all([lab.boot(), installOnLaptop(lab)]);
  const tryTo = (...args: string[]): Promise<RunResult> => lab.onLaptop([program, ...args], WAIT);
  const swarmd = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await tryTo(...args);
    if (code === 0) return stdout;
    throw new Error(`swarmd ${args.join(" ")}: ${stdout}${stderr}`);
  };
  const place = (name: string) => ({
    addr: clientAddr(PUBLIC_NETWORK),
    dir: join(lab.dir, name),
    command: (command: readonly string[]) => lab.laptopCommand(command),
  });
  const s3 = await S3Server.start(place("s3"), "https");
  t.teardown(() => s3.stop());
  const trustS3 = async (host: BareHost): Promise<string> =>
    host.exec(["tee", "/etc/ssl/certs/s3.pem"], { input: await readFile(s3.certificate, "utf8") });
  const authority = await AcmeAuthority.start(place("acme"), old.addr);
  t.teardown(() => authority.stop());

  await swarmd("up", "--yes", "--label", "disk=ssd", `root@${old.addr}`);
  const images = join(lab.dir, "images.tar");
  await writeImages(images);
  const docker = (...args: string[]): Promise<string> =>
    must("docker", lab.laptopCommand(["docker", "-H", `ssh://root@${old.addr}`, ...args]), {
      env: plainEnv({ HOME: "/root" }),
      ...WAIT,
    });
  await docker("load", "-q", "-i", images);
  for (const args of importCommands("postgres", await prepareProgram("postgres"), "shop/db:1"))
    await docker(...args);
  await old.sh(`echo '${old.addr} ${SITE}' >>/etc/hosts`);
  await swarmd("edge", "on", ...authority.flags);
  await mkdir(join(lab.home, "shop"));
  await writeFile(join(lab.home, "shop/compose.yaml"), STACK);
  await writeFile(join(lab.home, "shop/token"), "the secret");
  await swarmd("stack", "deploy", "-c", "shop/compose.yaml", "shop");

  const inDb = (...command: string[]): Promise<string> =>
    eventually(() => swarmd("exec", "shop_db.1", ...command), {
      what: command.join(" "),
      ...WAIT,
      timeoutMs: 180_000,
    });
  const transactions = async (): Promise<number> =>
    transactionsIn(
      await inDb(
        "env",
        "PGPASSWORD=example",
        "psql",
        "-h127.0.0.1",
        "-Upostgres",
        "-Atc",
        PGBENCH_SUMS,
      ),
    );
  const pgbench = "PGPASSWORD=example PGUSER=postgres pgbench -h127.0.0.1";
  const startLoad = (): Promise<string> =>
    inDb("sh", "-c", `${pgbench} -n -t 20 && (${pgbench} -n -c 2 -R 50 -T 3600 >/dev/null 2>&1 &)`);
  const untilServed = ({ addr }: BareHost): Promise<unknown> => {
    const curl = [
      "curl",
      "-sf",
      "--cacert",
      authority.issuingRoot,
      "--resolve",
      `${SITE}:443:${addr}`,
    ];
    return eventually(async () => (await lab.onLaptop([...curl, `https://${SITE}/`])).code === 0, {
      what: `${addr} answers at https://${SITE}`,
      everyMs: 500,
    });
  };
  await inDb("sh", "-c", `${pgbench} --initialize --quiet 2>&1`);
  await startLoad();
  await untilServed(old);
  const files = ["--credentials-file", s3.credentialsFile, "--recovery-file", "shop.recovery"];
  t.match(await tryTo("bucket", "set", s3.address, ...files), {
    code: 1,
    stderr: /self-signed cert/,
  });
  await trustS3(old);
  await swarmd("bucket", "set", s3.address, ...files);
  let acknowledged = await transactions();
  await swarmd("bucket", "backup");
  const bucketSums = (): Promise<string> =>
    must("sums", ["sh", "-c", `cd ${s3.dir}; find . -type f -printf '%p %s %T@\\n' | sort`]);

  // The certificate must come from the bucket too.
  authority.stop();
  await old.destroy();
  const fresh = await lab.boot();
  await trustS3(fresh);
  const before = await bucketSums();
  t.match(await tryTo("up", "--yes", "--restore", "shop.recovery", `root@${fresh.addr}`), {
    code: 1,
    stdout: /shop_db is restored on[\s\S]*swarmd bucket resume/,
    stderr: /no node meets the constraints of shop_report: node.labels.disk==ssd/,
  });
  t.ok((await transactions()) >= acknowledged, "the database has all that it had acknowledged");
  t.equal(await inDb("cat", "/run/secrets/token"), "the secret");
  await untilServed(fresh);
  t.equal(
    await swarmd("node", "ls", "--format", "{{.Hostname}}"),
    `${fresh.name}\n`,
    "the old node is gone",
  );
  t.match(await tryTo("volume", "backup", "shop_db"), { code: 1, stderr: /bucket resume/ });
  t.equal(await bucketSums(), before, "a drill writes nothing");
  await swarmd("bucket", "resume");
  await swarmd("volume", "backup", "shop_db");

  const [second, box] = await Promise.all([lab.boot(), lab.boot()]);
  await swarmd("up", "--yes", `root@${second.addr}`);
  const giveKey = async (host: BareHost): Promise<void> => {
    const input = await host.sh(`ssh-keygen -qN '' -f /root/.ssh/id_rsa
      ssh-keyscan ${box.addr} >/root/.ssh/known_hosts; cat /root/.ssh/id_rsa.pub`);
    await box.exec(["tee", "-a", "/root/.ssh/authorized_keys"], { input });
  };
  const sftp = [`sftp:root@${box.addr}:/srv/backups`, "--recovery-file", "box.recovery"];
  const setSftp = (): Promise<RunResult> => tryTo("bucket", "set", ...sftp);
  t.match(await setSftp(), { code: 1, stderr: /root must be able to log in/ });
  await giveKey(fresh);
  t.match(await setSftp(), { code: 1, stderr: `${second.name} cannot make backups: root must be` });
  await giveKey(second);
  const complete = await setSftp();
  t.equal(complete.code, 0, "both hosts can make backups", { stderr: complete.stderr });
  t.notMatch(complete.stderr, /cannot make backups/);

  // The move meets the load, and the first backup to the new bucket.
  await startLoad();
  acknowledged = await transactions();
  await swarmd("volume", "move", "shop_db", second.name, "--yes");
  t.ok((await transactions()) >= acknowledged, "the same after a move");
  await startLoad();
  acknowledged = await transactions();
  await swarmd("bucket", "backup");
  await second.destroy();
  await eventually(async () => /host is down/.test((await tryTo("bucket", "status")).stdout), {
    what: "the problem",
    everyMs: 500,
  });
  t.match(
    await swarmd("volume", "restore", "shop_db", "--yes"),
    `Make sure that ${second.name} is off`,
  );
  t.ok((await transactions()) >= acknowledged, "the same from sftp, after the loss of its host");
  t.match(await swarmd("volume", "ls"), new RegExp(`^shop_db +${second.name} .* Left`, "m"));
});
