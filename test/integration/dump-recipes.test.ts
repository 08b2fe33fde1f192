import { readFileSync } from "node:fs";
import t from "tap";
import { parse } from "yaml";
import { inShell } from "../../src/features/backups/host/before.ts";
import { prepareProgram, programsUnavailable } from "../lab/programs.ts";
import { must } from "../lab/run.ts";
import { labUnavailable } from "../support/e2e.ts";
import { NO_TIMEOUT } from "../support/eventually.ts";

/** Runs the recipes of docs/data/backups.md with real servers, each in a root and a network of its own. */

const skip = labUnavailable() ?? programsUnavailable() ?? false;
t.setTimeout(NO_TIMEOUT);
t.jobs = 2;
const TIMEOUT_MS = 300_000;

interface Service {
  readonly image: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly deploy: { readonly labels: Readonly<Record<string, string>> };
}

function recipeOf(image: string): Service | undefined {
  const [, section = ""] = /^## Large databases$(.*?)^## /ms.exec(
    readFileSync("docs/data/backups.md", "utf8"),
  ) ?? [""];
  return [...section.matchAll(/^```yaml$(.*?)^```$/gms)]
    .map(([, text = ""]) => text.replace(/\$\$|\$\{\w+\}/g, one => (one === "$$" ? "$" : "secret")))
    .map((text): Service => parse(text).services.db)
    .find(service => service.image.startsWith(`${image}:`));
}

/** Arguments: an empty directory, the archive of an image, and a command. */
const IN_IMAGE = `mount -t tmpfs root "$1"; cd "$1"; tar -xf "$2"; shift 2
touch dev/null dev/urandom; mkdir -m 1777 dev/shm; mkdir docker-entrypoint-initdb.d
for device in null urandom; do mount --bind /dev/$device dev/$device; done
mount -t proc proc proc; ip link set lo up
exec chroot . "$@"`;

/** `create` and `load` do what the usual images do with an empty volume, before they accept TCP. */
const SERVERS = {
  postgres: `
    control() { su -p postgres -c "pg_ctl -s -w -D /tmp/db -l /tmp/log $*"; }
    sql() { psql -qAt -v ON_ERROR_STOP=1 -U "$POSTGRES_USER" -d "$@"; }
    create() {
      su -p postgres -c "initdb -N -A trust --no-locale -E UTF8 -U $POSTGRES_USER /tmp/db" >/dev/null
      control start -o --listen_addresses=
      sql postgres -c "CREATE DATABASE $POSTGRES_DB"
    }
    load() { sql "$POSTGRES_DB" -f "$1" >/dev/null; }
    stop() { control stop -m fast; }
    start() { control start -o --listen_addresses=127.0.0.1; }
    spoil() { export POSTGRES_USER=nobody; }
    more="CREATE ROLE reader; GRANT SELECT ON items TO reader;"`,
  mariadb: `
    flags="--no-defaults --datadir=/tmp/db --user=root --innodb-log-file-size=4M --skip-name-resolve"
    mkdir -p /run/mysqld
    sql() { MYSQL_PWD=$password mariadb -N -u root "$@"; }
    start() {
      mariadbd $flags --bind-address=127.0.0.1 "$@" 2>>/tmp/log & server=$!
      until mariadb-admin ping >/dev/null 2>&1; do kill -0 $server; usleep 50000; done
    }
    create() {
      mariadb-install-db $flags --force --auth-root-authentication-method=normal --skip-test-db >/tmp/log
      password=; start --skip-networking
      sql -e "CREATE DATABASE $MARIADB_DATABASE;
        ALTER USER root@localhost IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';
        ALTER USER root@'127.0.0.1' IDENTIFIED BY '$MARIADB_ROOT_PASSWORD'"
      password=$MARIADB_ROOT_PASSWORD
    }
    load() { sql "$MARIADB_DATABASE" <"$1"; }
    stop() { kill $server; wait $server; }
    spoil() { export MARIADB_ROOT_PASSWORD=wrong; }`,
} as const;

/** Its arguments are the command of the recipe. */
const LOSE_AND_RESTORE = `
trap '[ $? = 0 ] || tail /tmp/log >&2' EXIT
dump=/docker-entrypoint-initdb.d/dump.sql
create; stop; start
echo "CREATE DATABASE blog" | sql shop
echo "CREATE TABLE items (name text); INSERT INTO items VALUES ('CREATE ROLE shop;'); $more" | sql shop
echo "CREATE TABLE posts (title text); INSERT INTO posts VALUES ('hello')" | sql blog
"$@"
cp $dump /tmp/good
(spoil; "$@") || echo "a dump without access fails"
stop; rm -r /tmp/db; create
"$@" || echo "a dump during the load fails"
cmp $dump /tmp/good
load $dump
echo "SELECT * FROM items" | sql shop
echo "SELECT * FROM posts" | sql blog`;

for (const program of ["postgres", "mariadb"] as const) {
  t.test(`the dump of ${program} brings back all databases`, { skip }, async t => {
    const recipe = recipeOf(program);
    const command = recipe?.deploy.labels["swarmd.backup.before"] ?? "false";
    const environment = Object.entries(recipe?.environment ?? {}).map(pair => pair.join("="));
    const output = await must(
      program,
      [
        ...["unshare", "--mount", "--net", "--ipc", "--pid", "--kill-child"],
        ...["sh", "-ec", IN_IMAGE, "sh", t.testdir(), await prepareProgram(program)],
        ...["env", "-i", "PATH=/postgresql:/usr/sbin:/usr/bin", ...environment],
        ...["sh", "-ec", SERVERS[program] + LOSE_AND_RESTORE, "sh"],
        ...inShell(command),
      ],
      { timeoutMs: TIMEOUT_MS },
    );
    t.strictSame(output.trim().split("\n"), [
      "a dump without access fails",
      "a dump during the load fails",
      "CREATE ROLE shop;",
      "hello",
    ]);
  });
}
