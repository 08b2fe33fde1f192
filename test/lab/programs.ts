import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CACHE } from "./engines.ts";
import { LabError } from "./errors.ts";
import type { LabHost } from "./host.ts";
import { isInstalled } from "./preflight.ts";
import { must } from "./run.ts";
import { WEB_PROGRAMS } from "./web-programs.ts";

/**
 * Images of real programs, unpacked from packages of this machine's Debian release. Nothing is
 * installed. They take the settings that the programs' usual images take, as far as tests use them.
 */

interface ProgramImage {
  readonly packages: readonly string[];
  /** The Debian release of the packages, where this machine's are too old. */
  readonly release?: string;
  /** A shell script that runs in the root of the image. */
  readonly setup?: string;
  /** As `docker import --change` takes them. */
  readonly changes: readonly string[];
  readonly stopSignal?: string;
}

/** A new server listens on its Unix socket only until the database is complete. */
const POSTGRES = `#!/bin/sh
set -e
[ "$1" = postgres ] || exec "$@"
[ "$(id -u)" != 0 ] || [ -s "$PGDATA/PG_VERSION" ] || chown postgres "$PGDATA"
[ "$(id -u)" != 0 ] || exec su -p postgres "$0" "$@"
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  printf %s "$POSTGRES_PASSWORD" >/tmp/password
  initdb --username=postgres --pwfile=/tmp/password --auth-host=scram-sha-256 --no-locale -E UTF8
  rm /tmp/password
  echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
  pg_ctl -w start -o "-c listen_addresses="
  for file in /docker-entrypoint-initdb.d/*.sql; do
    [ ! -e "$file" ] || psql -U postgres -v ON_ERROR_STOP=1 -f "$file"
  done
  pg_ctl -w stop
fi
exec "$@" -c "listen_addresses=*" -c jit=off
`;

const MARIADB = `#!/bin/sh
set -e
[ "$1" = mariadbd ] || exec "$@"
shift
flags="--no-defaults --user=mysql --datadir=/var/lib/mysql --innodb-log-file-size=8M --skip-name-resolve"
chown mysql: /var/lib/mysql
if [ ! -d /var/lib/mysql/mysql ]; then
  mariadb-install-db $flags --force --skip-test-db
  echo "FLUSH PRIVILEGES;
    CREATE DATABASE $MARIADB_DATABASE;
    GRANT ALL ON $MARIADB_DATABASE.* TO '$MARIADB_USER' IDENTIFIED BY '$MARIADB_PASSWORD';" |
    mariadbd $flags --bootstrap
fi
exec mariadbd $flags "$@"
`;

const REDIS = `#!/bin/sh
set -e
[ "$1" = redis-server ] || exec "$@"
[ "$(id -u)" = 0 ] || exec "$@" --protected-mode no
chown -R redis .
exec su -p redis -- "$0" "$@"
`;

/** Like the official images of databases, the script starts as root, and runs the server as user 999. */
function serverSetup(user: string, folders: string, script: string): string {
  return `sed -i s/^postgres:/${user}:/ etc/passwd etc/group
mkdir -p ${folders}
chown -R 999:999 ${folders}
cat >usr/bin/start <<'END'
${script}END
chmod +x usr/bin/start`;
}

const START = `ENTRYPOINT ["/usr/bin/start"]`;

/** PHP's own web server, which serves dot files as Apache does. WordPress calls no other server. */
const WORDPRESS = `echo www-data:x:33:33::/:/bin/sh >>etc/passwd
echo www-data:x:33: >>etc/group
printf 'extension=%s\\n' mysqlnd mysqli ctype >etc/php.ini
cat >usr/share/wordpress/wp-config.php <<'END'
<?php
foreach (['HOST', 'NAME', 'USER', 'PASSWORD'] as $key) define("DB_$key", getenv("WORDPRESS_DB_$key"));
foreach (['WP_HTTP_BLOCK_EXTERNAL', 'DISABLE_WP_CRON', 'AUTOMATIC_UPDATER_DISABLED'] as $key) define($key, true);
$table_prefix = 'wp_';
require_once ABSPATH . 'wp-settings.php';
END
ln -sf "$(basename usr/bin/php[0-9]*)" usr/bin/php`;

const PROGRAMS = {
  ...WEB_PROGRAMS,
  caddy: { packages: ["caddy"], changes: ["ENV HOME=/tmp"] },
  etcd: {
    packages: ["etcd-server", "etcd-client"],
    changes: [`CMD ["etcd"]`],
  },
  gdnsd: {
    packages: ["gdnsd", "iproute2"],
    // It stands for Debian's image after the installation, which a host of the lab cannot download.
    setup: "echo '#!/bin/sh' >usr/bin/apt-get; chmod +x usr/bin/apt-get; mkdir -p var/lib",
    changes: [],
  },
  haproxy: { packages: ["haproxy"], changes: [] },
  lego: { packages: ["lego", "libatomic1", "libstdc++6"], changes: [] },
  /** For a program that is mounted, and needs the dynamic loader. */
  libc: { packages: ["libc6"], changes: [] },
  mariadb: {
    packages: ["mariadb-server-core", "mariadb-client"],
    setup: serverSetup("mysql", "var/lib/mysql run/mysqld", MARIADB),
    changes: ["VOLUME /var/lib/mysql", START, `CMD ["mariadbd"]`],
  },
  nodejs: { packages: ["nodejs"], changes: [] },
  "nodejs-pg": { packages: ["nodejs", "node-pg"], changes: [] },
  postgres: {
    packages: ["postgresql"],
    setup: `ln -s usr/lib/postgresql/*/bin postgresql
${serverSetup("postgres", "var/lib/postgresql var/lib/postgresql/data run/postgresql", POSTGRES)}`,
    changes: [
      "ENV PATH=/postgresql:/usr/sbin:/usr/bin PGDATA=/var/lib/postgresql/data",
      ...["VOLUME /var/lib/postgresql/data", START, `CMD ["postgres"]`],
    ],
    stopSignal: "SIGINT",
  },
  prometheus: { packages: ["prometheus"], changes: [`ENTRYPOINT ["prometheus"]`] },
  redis: {
    packages: ["redis-server"],
    setup: serverSetup("redis", "data", REDIS),
    changes: ["WORKDIR /data", "VOLUME /data", START, `CMD ["redis-server"]`],
  },
  registry: {
    packages: ["docker-registry"],
    setup: `cat >registry.yml <<'END'
version: 0.1
storage: {filesystem: {rootdirectory: /var/lib/registry}}
http: {addr: ":5000"}
END`,
    changes: [`CMD ["docker-registry", "serve", "/registry.yml"]`],
  },
  "redis-exporter": {
    packages: ["prometheus-redis-exporter"],
    changes: [`ENTRYPOINT ["prometheus-redis-exporter"]`],
  },
  sqlite: { packages: ["sqlite3"], changes: [] },
  wordpress: {
    // Without a small web server in the list, apt would choose Apache.
    packages: ["wordpress", "php-cli", "micro-httpd"],
    setup: WORDPRESS,
    changes: [
      "USER www-data",
      "WORKDIR /usr/share/wordpress",
      `CMD ["php", "-c", "/etc/php.ini", "-S", "0.0.0.0:8080"]`,
    ],
    stopSignal: "SIGINT",
  },
} satisfies Readonly<Record<string, ProgramImage>>;

export type Program = keyof typeof PROGRAMS;

/** What only an installation needs, and LLVM: PostgreSQL compiles queries with it. */
const LEFT_OUT = "perl|^(adduser|debconf|dpkg|locales|passwd|usrmerge|libllvm|libz3)";
/**
 * Arguments: a folder to work in, and packages. apt sees a machine without any package, and its own
 * files there. Newer packages expect /bin and similar to be links, and older ones replace them.
 */
const UNPACK = `set -e
cd "$1"; shift
mkdir -p state/lists/partial cache/archives/partial packages root/dev root/proc root/sys root/etc
apt() {
  apt-get -qq -o Dir::State="$work/state" -o Dir::State::status=/dev/null -o Dir::Cache="$work/cache" \\
    -o APT::Sandbox::User=root --no-install-recommends "$@"
}
work=$PWD
apt update
apt --simulate install busybox-static "$@" >plan
cd packages
apt download $(sed -n 's/^Inst \\([^ ]*\\).*/\\1/p' ../plan | grep -Ev '${LEFT_OUT}')
cd ../root
for folder in bin sbin lib lib64; do mkdir -p usr/$folder; ln -s usr/$folder $folder; done
for package in ../packages/*.deb; do
  dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink
done
mkdir -p run var
mkdir -p -m 1777 tmp
ln -s ../run var/run
rm -rf usr/share/doc usr/share/man usr/share/locale usr/share/info
printf 'root:x:0:0:root:/root:/bin/sh\\npostgres:x:999:999::/var/lib/postgresql:/bin/sh\\n' >etc/passwd
printf 'root:x:0:\\npostgres:x:999:\\n' >etc/group
chroot . /bin/busybox --install -s
`;
const TIMEOUT_MS = 10 * 60_000;

/** Why no image can be made here; null when they can. */
export function programsUnavailable(): string | null {
  if (isInstalled("apt-get")) return null;
  return "apt-get is missing, and images of real programs are made of Debian's packages.";
}

/** Gives the Engines of these hosts the image of a program, with these tags. */
export async function importProgram(
  program: Program,
  hosts: readonly LabHost[],
  [tag = program, ...others]: readonly string[],
): Promise<void> {
  const commands = [
    ...importCommands(program, await prepareProgram(program), tag),
    ...others.map(other => ["tag", tag, other]),
  ];
  await Promise.all(
    hosts.map(async host => {
      for (const args of commands) await host.docker(args, { timeoutMs: TIMEOUT_MS });
    }),
  );
}

/** Puts the image of a program into the lab's registry. Only the host that pushes it has it already. */
export async function publishProgram(program: Program, via: LabHost, tag: string): Promise<void> {
  await importProgram(program, [via], [tag]);
  await via.publish(tag);
}

/** The arguments of the `docker` commands that make an image of the program's archive. */
export function importCommands(
  program: Program,
  archive: string,
  tag: string,
): readonly (readonly string[])[] {
  const { changes, stopSignal }: ProgramImage = PROGRAMS[program];
  const first = ["import", ...changes.flatMap(change => ["--change", change]), archive, tag];
  if (stopSignal === undefined) return [first];
  // `docker import` knows no STOPSIGNAL, and a commit takes that of its container.
  const name = `import-${program}`;
  return [
    first,
    ["create", "--name", name, "--stop-signal", stopSignal, tag],
    ["commit", name, tag],
    ["rm", "-v", name],
  ];
}

/** Makes the image's archive unless it is here; returns its path. */
export async function prepareProgram(program: Program): Promise<string> {
  const image: ProgramImage = PROGRAMS[program];
  const hash = createHash("sha256")
    .update(UNPACK + JSON.stringify(image))
    .digest("hex");
  const file = join(CACHE, "programs", `${program}-${hash.slice(0, 12)}.tar`);
  if (existsSync(file)) return file;
  const blocker = programsUnavailable();
  if (blocker !== null) throw new LabError(blocker);
  await mkdir(dirname(file), { recursive: true });
  const work = await mkdtemp(join(dirname(file), `${program}.`));
  const pack = `${image.setup ?? ":"}\ntar -cf ../image.tar .`;
  try {
    const env = image.release === undefined ? [] : [await aptConfig(work, image.release)];
    await step(["env", ...env, "sh", "-c", UNPACK, "sh", work, ...image.packages]);
    await step(["sh", "-ec", `cd "$1/root"\n${pack}`, "sh", work]);
    await rename(join(work, "image.tar"), file);
  } finally {
    await rm(work, { recursive: true, force: true });
  }
  return file;
}

/** Returns the variable with which apt knows only the packages of `release`. */
async function aptConfig(work: string, release: string): Promise<string> {
  const [config, sources] = [join(work, "apt.conf"), join(work, "sources.list")];
  const keys = "/usr/share/keyrings/debian-archive-keyring.gpg";
  await writeFile(
    sources,
    `deb [signed-by=${keys}] http://deb.debian.org/debian ${release} main\n`,
  );
  await writeFile(config, `Dir::Etc { SourceList "${sources}"; SourceParts "/dev/null"; };\n`);
  return `APT_CONFIG=${config}`;
}

function step(command: readonly string[]): Promise<string> {
  return must("lab", command, { timeoutMs: TIMEOUT_MS });
}
