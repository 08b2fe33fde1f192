/**
 * A table of everything that swarmd knows about particular programs, mostly databases. Each field of
 * `KnownProgram` is a heuristic, and its comment says what swarmd concludes from it. Some conclusions are
 * stored in specs, so a change of the table can change deployed projects.
 *
 * A path that "is not sent" is left out when `swarmd compose` sends a project's files to the cluster,
 * because it holds data. A *start-first* update starts the new task before it stops the old one;
 * *stop-first* is the reverse.
 */

/** How to recognise a database server, and where it keeps its data. */
export interface DatabaseServer {
  /** The file name of the server's executable. */
  readonly program: RegExp;
  /** The last part of the names of images that run it by default. */
  readonly image: RegExp;
  /** Where these images keep the data. */
  readonly directories: readonly string[];
  /**
   * Images whose VOLUME is their data directory, and hides a mount above it. Users easily miss it, because
   * other versions of the image have another one.
   */
  readonly ownVolume?: { readonly image: RegExp; readonly path: string };
  /** It often has nothing that must last, so swarmd does not assume that its data matters. */
  readonly mayBeCache?: true;
  /** The mount targets that no other program uses. */
  readonly ownTargets: RegExp;
  /** Matches the flag that sets another data directory. */
  readonly flag: RegExp;
  /** The environment variable that sets another data directory. */
  readonly variable?: string;
}

/** Bytes near the start of a file, as Latin-1. */
export interface FileSignature {
  readonly offset: number;
  readonly bytes: string;
}

export interface KnownProgram {
  readonly name: string;
  /**
   * If set, a second server on the same data is refused, and the service counts as a database when it is
   * rolled back, or when its volume passes to another service.
   */
  readonly server?: DatabaseServer;
  /**
   * A script that starts a server. An image with this command is a database, not a tool based on its image.
   */
  readonly launcher?: RegExp;
  /** The port of a database. Without an address, it is published only at 127.0.0.1. */
  readonly port?: number;
  /**
   * Other TCP ports that are published only at 127.0.0.1, because the program has no password or a
   * well-known one. Numbers that public programs use too are left out.
   */
  readonly privatePorts?: readonly number[];
  /** A directory with this entry belongs to a database server, and is not sent with a project. */
  readonly marker?: string;
  /**
   * Its images run init scripts only while `marker` does not exist. After a failed first start, the next
   * one would run on a half-created database, so that failure fails the release.
   */
  readonly hasInitScripts?: true;
  /** A directory with all these entries is an embedded database, and is not sent. */
  readonly storeEntries?: readonly RegExp[];
  /** A file with such a name is a database, and is not sent. */
  readonly fileName?: RegExp;
  /** A file with this signature is a database, and is not sent. */
  readonly signature?: FileSignature;
  /** A file with such a name may be a database, so its content decides. */
  readonly usualName?: RegExp;
  /** The suffixes that the program's journal files add to the name of their database. */
  readonly journals?: readonly string[];
  /**
   * A service with writable mounts is normally updated stop-first. With this web server's stock image it is
   * updated start-first anyway, unless a mount holds the PID file, which both tasks would then share.
   */
  readonly webServer?: {
    readonly image: RegExp;
    readonly documentRoot: string;
    readonly pidFiles: readonly string[];
  };
  /**
   * The port of a message broker. Like a database, it is not updated start-first on what swarmd has seen of
   * it: two of its tasks would each have a part of the messages.
   */
  readonly brokerPort?: number;
  /** Ports that do not show that a program takes requests. No update waits for them, unless declared. */
  readonly diagnosticPorts?: readonly number[];
  /** Directories of files for visitors. Two tasks can share one if another service serves it. */
  readonly servedFolders?: readonly string[];
  /** A page with this header and text fails a release, although its status is 200. */
  readonly errorPage?: { readonly poweredBy: string; readonly text: RegExp };
  /** Directories of build output. Deployments update them although git ignores them. */
  readonly buildFolders?: readonly string[];
}

export const SQLITE = {
  name: "SQLite",
  signature: { offset: 0, bytes: "SQLite format 3\0" },
  usualName: /\.(?:db3?|sqlite3?)$/,
  journals: ["-wal", "-shm", "-journal"],
} as const satisfies KnownProgram;

export const PHP = {
  name: "PHP",
  // Without a php.ini, as in Docker's images, PHP prints a fatal error into the page.
  errorPage: { poweredBy: "PHP/", text: /<br \/>\n<b>(?:Fatal|Parse) error<\/b>: {2}/ },
  buildFolders: ["vendor"],
} as const satisfies KnownProgram;

export const KNOWN_PROGRAMS: readonly KnownProgram[] = [
  {
    name: "PostgreSQL",
    port: 5432,
    marker: "PG_VERSION",
    hasInitScripts: true,
    server: {
      program: /^(?:postgres|postmaster)$/,
      image: /^(?:postgres|postgresql|postgis|pgvector|timescaledb)$/,
      directories: ["/var/lib/postgresql", "/bitnami/postgresql"],
      ownVolume: {
        image: /^(?:docker\.io\/)?(?:library\/)?postgres:(?:9|1[0-7])\b/,
        path: "/var/lib/postgresql/data",
      },
      // Matches only data directories: other paths below PostgreSQL's home hold archives and keys.
      ownTargets:
        /^\/(?:var\/lib\/postgresql(?:\/data|\/\d+(?:\/\w+)?)?|bitnami\/postgresql(?:\/data)?)\/?$/,
      flag: /(?:^|\s)(?:-D ?|data_directory=)([^\s;]+)/,
      variable: "PGDATA",
    },
  },
  {
    name: "MySQL or MariaDB",
    marker: "ibdata1",
    hasInitScripts: true,
    server: {
      program: /^(?:mysqld|mariadbd)(?:[-_]safe)?$/,
      image: /^(?:mysql|mariadb|percona)(?:-server)?$/,
      directories: ["/var/lib/mysql", "/bitnami/mysql", "/bitnami/mariadb"],
      ownTargets: /^\/(?:var\/lib\/mysql|bitnami\/(?:mysql|mariadb)(?:\/data)?)\/?$/,
      flag: /--datadir[= ]([^\s;]+)/,
    },
  },
  { name: "MySQL", port: 3306 },
  { name: "MariaDB", marker: "aria_log_control" },
  {
    name: "MongoDB",
    port: 27017,
    marker: "WiredTiger",
    hasInitScripts: true,
    server: {
      program: /^mongod$/,
      image: /^mongo(?:db)?$/,
      directories: ["/data/db", "/bitnami/mongodb"],
      ownTargets: /^\/(?:data\/(?:db|configdb)|bitnami\/mongodb(?:\/data)?)\/?$/,
      flag: /--dbpath[= ]([^\s;]+)/,
    },
  },
  {
    name: "Redis",
    port: 6379,
    marker: "appendonlydir",
    fileName: /\.(?:rdb|aof)$/,
    server: {
      program: /^(?:redis|valkey)-server$/,
      image: /^(?:redis|valkey)$/,
      directories: ["/data", "/bitnami/redis", "/bitnami/valkey"],
      mayBeCache: true,
      // Leaves out /data, which many other programs use too.
      ownTargets: /^\/bitnami\/(?:redis|valkey)(?:\/data)?\/?$/,
      flag: /--dir ([^\s;]+)/,
    },
  },
  { name: "Bitnami's images", launcher: /^\/opt\/bitnami\/scripts\/[\w-]+\/run\.sh$/ },

  { name: "Cassandra", port: 9042 },
  { name: "CockroachDB", port: 26257 },
  { name: "CouchDB", port: 5984 },
  { name: "Elasticsearch", port: 9200, marker: "node.lock" },
  { name: "etcd", port: 2379 },
  { name: "InfluxDB", marker: "influxd.bolt" },
  { name: "Memcached", port: 11211 },
  { name: "Neo4j", port: 7687 },
  { name: "Oracle", port: 1521 },
  { name: "SQL Server", port: 1433 },

  SQLITE,
  { name: "bbolt", signature: { offset: 16, bytes: "\xed\xda\x0c\xed" } },
  { name: "DuckDB", fileName: /\.duckdb$/, journals: [".wal"] },
  { name: "H2", fileName: /\.mv\.db$/ },
  { name: "LevelDB or RocksDB", storeEntries: [/^CURRENT$/, /^MANIFEST-\d+$/] },
  { name: "LMDB", fileName: /^(?:data|lock)\.mdb$/ },

  // Only the official images match: other images with these names may contain a program with data.
  {
    name: "nginx",
    webServer: {
      image: /(?:^|\blibrary\/|\bnginxinc\/)nginx(?:-unprivileged)?(?:[:@][^/]*)?$/,
      documentRoot: "/usr/share/nginx/html",
      pidFiles: ["/run/nginx.pid", "/var/run/nginx.pid", "/tmp/nginx.pid"],
    },
  },
  {
    name: "Apache httpd",
    webServer: {
      image: /(?:^|\blibrary\/|\bnginxinc\/)httpd(?:[:@][^/]*)?$/,
      documentRoot: "/usr/local/apache2/htdocs",
      pidFiles: ["/usr/local/apache2/logs/httpd.pid"],
    },
  },
  {
    name: "web frameworks",
    servedFolders: ["public", "static", "staticfiles", "media", "uploads"],
  },

  { name: "Beanstalkd", brokerPort: 11300, privatePorts: [11300] },
  { name: "Kafka", brokerPort: 9092, privatePorts: [9092] },
  { name: "MQTT", brokerPort: 1883 },
  { name: "NATS", brokerPort: 4222, privatePorts: [4222] },
  { name: "RabbitMQ", brokerPort: 5672, privatePorts: [5672, 15672] },
  { name: "ZooKeeper", brokerPort: 2181, privatePorts: [2181] },

  { name: "debuggers of Go, Java, Python and Node.js", diagnosticPorts: [2345, 5005, 5678, 9229] },
  { name: "the debugger of Node.js", privatePorts: [9229] },
  { name: "Go's profiler", diagnosticPorts: [6060] },
  { name: "exporters of metrics", diagnosticPorts: [9100, 9394, 9464] },

  PHP,
  { name: "Node.js", buildFolders: ["node_modules", ".next", ".nuxt", ".output"] },
  { name: "Python", buildFolders: ["venv", ".venv", "__pycache__", "staticfiles"] },
  {
    name: "build tools",
    buildFolders: ["dist", "build", "_build", "out", "target", "bin", "assets", "static", "_site"],
  },
];

/** The values of one field, for all programs that have it. */
export function known<Column extends keyof KnownProgram>(
  column: Column,
): readonly NonNullable<KnownProgram[Column]>[] {
  return KNOWN_PROGRAMS.flatMap(({ [column]: entry }) => (entry === undefined ? [] : [entry]));
}
