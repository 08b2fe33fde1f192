import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

/** A project whose rows and files belong together, for the test and the benchmark of the undo. */

export interface UndoShop {
  /** The version of the code and of the migration. */
  readonly version: string;
  /** What the migration does. */
  readonly sql: string;
  /** The label `swarmd.data` of the database. */
  readonly data: "keep" | "standby";
  /** The application exits at its start. */
  readonly isBroken?: boolean;
}

export const CREATE_ORDERS = "CREATE TABLE IF NOT EXISTS orders (n int PRIMARY KEY)";

/** An order is a file, and then a row. Each answer begins with the version of the code. */
const ORDER = `#!/bin/sh
printf '\\r\\n%s ' "$VERSION"
case $QUERY_STRING in
  rows) exec psql -qAtc 'SELECT n FROM orders ORDER BY n' 2>&1 ;;
  files) exec ls /uploads ;;
esac
echo "$QUERY_STRING" >"/uploads/$QUERY_STRING"
psql -qc "INSERT INTO orders VALUES ($QUERY_STRING)" 2>&1 && echo ok
`;

/** The uploads are on m3, and the database is on another host. */
export async function writeUndoShop(dir: string, shop: UndoShop): Promise<void> {
  const { version, sql, data, isBroken = false } = shop;
  await mkdir(join(dir, "www/cgi-bin"), { recursive: true });
  await writeFile(join(dir, "www/cgi-bin/order"), ORDER, { mode: 0o755 });
  const deploy = (constraint: string): string =>
    `deploy: { update_config: { monitor: 2s }, placement: { constraints: ["node.hostname${constraint}"] } }`;
  const file = `name: shop
x-client: &client
  { PGHOST: db, PGUSER: postgres, PGPASSWORD: secret, PGCONNECT_TIMEOUT: "5", VERSION: "${version}" }
services:
  web:
    image: postgres:15
    init: true
    restart: always
    command: ${isBroken ? '"false"' : "httpd -f -p 8000 -h /www"}
    environment: *client
    ports: ["8080:8000"]
    volumes: ["./www:/www:ro", "uploads:/uploads"]
    depends_on: { migrate: { condition: service_completed_successfully } }
    ${deploy("==m3")}
  migrate:
    image: postgres:15
    init: true
    command: [sh, -c, 'until pg_isready; do sleep 0.2; done; psql -c "${sql}"']
    environment: *client
    depends_on: [db]
  db:
    image: postgres:15
    restart: always
    environment: { POSTGRES_PASSWORD: secret }
    volumes: ["db:/var/lib/postgresql/data"]
    labels: { swarmd.data: ${data}, swarmd.backup.pause: 30s }
    ${deploy("!=m3")}
volumes: { db: {}, uploads: {} }
`;
  await writeFile(join(dir, "compose.yaml"), file);
}
