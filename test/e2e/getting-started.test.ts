import { spawn } from "node:child_process";
import { once } from "node:events";
import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import t from "tap";
import { runtimeFolder } from "../../packaging/node.ts";
import { NPM_FILE_NAME } from "../../packaging/npm.ts";
import { type BareHost, BareHosts } from "../lab/bare/hosts.ts";
import { DIGITALOCEAN, PUBLIC_NETWORK } from "../lab/bare/providers.ts";
import { NEWEST_ENGINE, newestRoot, newestUnavailable, preparedUsr } from "../lab/engines.ts";
import { clientAddr } from "../lab/plan.ts";
import { importProgram, programsUnavailable } from "../lab/programs.ts";
import { must, plainEnv } from "../lab/run.ts";
import { AcmeAuthority } from "../support/acme-authority.ts";
import { startLab } from "../support/e2e.ts";
import { eventually, NO_TIMEOUT } from "../support/eventually.ts";
import { startReceiver } from "../support/receiver.ts";
import { S3_KEYS, S3Server, s3Unavailable } from "../support/s3-server.ts";
import { makeRelease, serversUnavailable } from "../support/servers.ts";
import { testFolder } from "../support/test-labs.ts";
import { shellSteps } from "../support/workflows.ts";

/** Follows docs/start/getting-started.md, on a laptop that has nothing of swarmd but the npm package. */

const WAIT = { timeoutMs: 600_000, everyMs: 1_000 };
const SITE = "shop.example.com";
const MAX_COMMANDS_TO_ALERT = 8;
/** The newest servers have no source of packages, so they cannot get security updates. */
const IS_NEWEST = process.env["SWARMD_LAB_ENGINE"] === NEWEST_ENGINE;
const WORKFLOW = "examples/github/deploy.yml";
/** A block is a file if the text before it ends with a name. Otherwise each line is a command. */
const BLOCK = /(?:`(\S+)`:\n\n)?^```\w*\n(.*?)^```$/gms;

/** Offers empty packages as security updates, and runs apt's daily job. Prints those that it installs. */
const SECURITY_UPDATES = `mkdir /srv/security && cd /srv/security
for name in docker.io containerd runc tcsh; do
  mkdir -p $name/DEBIAN
  printf 'Package: %s\\nVersion: 99\\nArchitecture: all\\n' $name >$name/DEBIAN/control
  dpkg-deb --build $name >&2
done
apt-ftparchive packages . >Packages
printf 'Origin: Debian\\nLabel: Debian-Security\\nCodename: bookworm-security\\n%s\\n' \\
  "$(apt-ftparchive release .)" >Release
echo 'deb [trusted=yes] copy:/srv/security ./' >>/etc/apt/sources.list
apt-get -q update >&2
rm -f /var/lib/apt/periodic/*
/usr/lib/apt/apt.systemd.daily install >&2
dpkg-query -W | awk '$2 == 99 { print $1 }'`;

/** A machine with Docker and Node.js. As on a Mac, swarmd can load no native module. */
function machineEnv(home: string): NodeJS.ProcessEnv {
  return plainEnv({
    HOME: home,
    PATH: [`${home}/npm/bin`, dirname(process.execPath), plainEnv()["PATH"]].join(":"),
    NODE_OPTIONS: "--no-addons",
    npm_config_prefix: `${home}/npm`,
    npm_config_offline: "true",
    npm_config_progress: "false",
    npm_config_update_notifier: "false",
  });
}

/** Installs what Docker Desktop has: a new command line with buildx, and a context for its Engine. */
function dockerSetup(socket: string): string {
  const usr = preparedUsr(NEWEST_ENGINE);
  return `mkdir -p ~/npm/bin ~/.docker
ln -s ${usr}/bin/docker ~/npm/bin/
ln -s ${usr}/libexec/docker/cli-plugins ~/.docker/
docker context create desktop --docker host=unix://${socket}
docker context use desktop`;
}

/** Types a command at a terminal in the project's folder, and agrees to what the servers can do. */
async function type(lab: BareHosts, command: string): Promise<string> {
  const terminal = ["env", "-C", "shop", "script", "-qec", command, "/dev/null"];
  const [program = "", ...args] = lab.laptopCommand(terminal);
  const child = spawn(program, args, { env: machineEnv("/root"), timeout: WAIT.timeoutMs });
  let output = "";
  let answered = 0;
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text;
    for (const question of output.match(/.*\[y\/N\]/g)?.slice(answered) ?? []) {
      child.stdin.write(IS_NEWEST && question.includes("security updates") ? "n\n" : "y\n");
      answered += 1;
    }
  });
  const [code] = await once(child, "close");
  if (code !== 0) throw new Error(`${command}: exit code ${code}\n${output}`);
  return output.replaceAll("\r", "");
}

const skip =
  serversUnavailable() ?? programsUnavailable() ?? s3Unavailable() ?? newestUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);

t.test("getting started", { skip }, async t => {
  const lab = await BareHosts.create(testFolder("start"), DIGITALOCEAN);
  const boot = (): Promise<BareHost> => lab.boot(IS_NEWEST ? newestRoot() : undefined);
  t.teardown(() => lab.down());
  const [first, release, engines] = await Promise.all([
    boot(),
    makeRelease(lab),
    startLab(t, "desktop", {
      managers: 1,
      workers: 0,
      mode: "engines-only",
      engine: NEWEST_ENGINE,
    }),
  ]);
  const desktop = engines.host("m1");
  const place = (name: string) => ({
    addr: clientAddr(PUBLIC_NETWORK),
    dir: join(lab.dir, name),
    command: (command: readonly string[]) => lab.laptopCommand(command),
  });
  const authority = await AcmeAuthority.start(place("acme"), first.addr);
  t.teardown(() => authority.stop());
  const s3 = await S3Server.start(place("s3"));
  t.teardown(() => s3.stop());
  const chat = await startReceiver(t, place("chat"));
  const inShop = (command: readonly string[], home = "/root"): Promise<string> =>
    must("laptop", lab.laptopCommand(["env", "-C", "shop", ...command]), {
      env: { ...machineEnv(home), RUNNER_TEMP: home },
      ...WAIT,
    });
  const sh = (script: string, home?: string): Promise<string> =>
    inShop(["sh", "-ec", script], home);

  // The lab has no DNS and no registries, so the laptop has what would be downloaded.
  const dnsRecord = `echo '${first.addr} ${SITE}' >>/etc/hosts`;
  await first.sh(dnsRecord);
  const runtime = await runtimeFolder(process.arch === "arm64" ? "arm64" : "x64");
  await cp(runtime, join(lab.home, ".cache/swarmd", basename(runtime)), { recursive: true });
  await importProgram("redis", [desktop], ["redis:7"]);
  await mkdir(join(lab.home, "shop"), { recursive: true });
  await cp(join(release, NPM_FILE_NAME), join(lab.home, NPM_FILE_NAME));
  await sh(dockerSetup(desktop.dockerSocketPath));

  const page = (await readFile("docs/start/getting-started.md", "utf8"))
    // The laptop has no clone. release.test.ts runs this command, which installs the same package.
    .replaceAll("npm run install:global", `npm install -g ../${NPM_FILE_NAME}`)
    .replaceAll("swarmd edge on", `swarmd edge on ${authority.flags.join(" ")}`)
    .replaceAll("s3:https://HOST/BUCKET", s3.address)
    .replaceAll("YOUR_KEY", S3_KEYS.id)
    .replaceAll("YOUR_SECRET", S3_KEYS.secret)
    .replaceAll("https://hooks.slack.com/services/…", `${chat.url}/hook`);
  const blocks = [...page.matchAll(BLOCK)];
  let commands = 0;
  /** Follows the page until a block has this text. Returns what the commands have printed. */
  const followTo = async (last: string): Promise<string> => {
    const count = blocks.findIndex(([text]) => text.includes(last)) + 1;
    if (count === 0) throw new Error(`no further block has '${last}'`);
    let printed = "";
    for (const [, file, text = ""] of blocks.splice(0, count)) {
      if (file !== undefined) {
        await writeFile(join(lab.home, "shop", file.replace("~", "..")), text);
        continue;
      }
      for (const command of text.trim().split("\n")) {
        commands += 1;
        const output = await type(lab, command);
        t.comment(`$ ${command}\n${output}`);
        printed += output;
      }
    }
    return printed;
  };
  const visit = ({ addr }: BareHost): Promise<number> => {
    const via = `--cacert ${authority.issuingRoot} --resolve ${SITE}:443:${addr}`;
    const curl = `curl -sSf -m 20 ${via} https://${SITE}/ | grep -oP 'Visits: \\K\\d+'`;
    return eventually(async () => Number(await sh(curl)), { what: `the site at ${addr}`, ...WAIT });
  };
  const untilTold = (text: string): Promise<unknown> =>
    eventually(() => chat.requests().some(line => line.includes(text)), { what: text, ...WAIT });

  t.match(await followTo("compose up"), `web: https://${SITE}`);
  await visit(first);
  await followTo("notify test");
  await untilTold("/hook");
  t.ok(commands <= MAX_COMMANDS_TO_ALERT, `${commands} commands lead to the alert`);

  await sh("sed -i s/:8080/:3000/ compose.yaml");
  await t.rejects(sh("swarmd compose up"), /port 3000, but shop_web listens on 8080/);
  await sh("sed -i s/:3000/:8080/ compose.yaml && swarmd compose rollback");
  await visit(first);
  await t.rejects(sh("swarmd backup"), /swarmd bucket backup/);

  if (IS_NEWEST) await first.sh("touch /run/reboot-required");
  else {
    const updated = await first.exec(["sh", "-ec", SECURITY_UPDATES], WAIT);
    t.equal(updated, "tcsh\n", "the host installs security updates, but not those of the Engine");
    await first.sh("/etc/kernel/postinst.d/unattended-upgrades");
    await first.sh(`echo 'APT::Periodic::Enable "0";' >/etc/apt/apt.conf.d/99off`);
    await t.rejects(type(lab, `swarmd up --security-updates root@${first.addr}`), /Enable to 0/);
  }

  const [second, third] = await Promise.all([boot(), boot()]);
  for (const host of [second, third]) await host.sh(dnsRecord);
  await followTo("swarmd ps");
  t.equal((await sh("swarmd node ls")).match(/Ready +Active +(Leader|Reachable)/g)?.length, 3);
  for (const host of lab.hosts) await visit(host);
  t.match(await sh("swarmd ps shop_web"), third.name, "the new hosts have tasks");
  await eventually(
    async () => (await sh("swarmd status")).includes(`${first.name} needs a reboot`),
    {
      what: "the note about the new kernel",
      ...WAIT,
    },
  );

  await t.test("the example workflow deploys, and with its cache restarts nothing", async t => {
    const setup = (await readFile(WORKFLOW, "utf8")).match(/(?<=^# +)swarmd .*/gm) ?? [];
    for (const command of setup) await type(lab, command);
    const steps = shellSteps(WORKFLOW, {
      "vars.SWARMD_PACKAGE": `file://${join(release, NPM_FILE_NAME)}`,
      "secrets.SWARMD_KEY": await sh("base64 < ~/ci.tar"),
      "secrets.ENV_FILE": "",
      "steps.buildx.outputs.name": "desktop",
    });
    const deployOn = async (runner: string): Promise<string> => {
      await sh(`${dockerSetup(desktop.dockerSocketPath)}; docker builder prune -af`, runner);
      for (const step of steps) t.comment(await inShop(step, runner));
      return sh("swarmd service ps -q -f desired-state=running shop_web | sort");
    };
    await sh("echo 'RUN head -c 16 /dev/urandom >/www/build' >>Dockerfile");
    const tasks = await deployOn("/root/runner-1");
    t.match(await sh("swarmd exec shop_web.1 ls /www"), "build");
    await sh("mkdir ~/runner-2 && mv ~/runner-1/build-cache ~/runner-2/");
    t.equal(await deployOn("/root/runner-2"), tasks);
  });

  // As if the next hour had come.
  const visits = await visit(first);
  await sh("swarmd volume backup shop_db");
  await first.destroy();
  await untilTold(`Host ${first.name} is down`);
  await sh(`curl -sSf http://${second.addr}/.well-known/swarmd/health`);
  await followTo("volume restore");
  t.ok((await visit(second)) > visits, "the site is back with its data");
  t.strictSame(blocks, [], "all blocks have run");
});
