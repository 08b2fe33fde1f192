import type { ServiceSpec } from "../api/service-spec.ts";
import { addressesAt } from "./options/publish-address.ts";
import { readService } from "./read-service.ts";

/** By the port in the container. Scanners find these within hours, and many have no password by default. */
const DATABASES: ReadonlyMap<number, string> = new Map([
  [1433, "SQL Server"],
  [1521, "Oracle"],
  [2379, "etcd"],
  [3306, "MySQL"],
  [5432, "PostgreSQL"],
  [5984, "CouchDB"],
  [6379, "Redis"],
  [7687, "Neo4j"],
  [9042, "Cassandra"],
  [9200, "Elasticsearch"],
  [11211, "Memcached"],
  [26257, "CockroachDB"],
  [27017, "MongoDB"],
]);

/** The ports of databases that are open on every address of the hosts: `port 15432 (PostgreSQL)`. */
export function publicDatabasePorts(spec: ServiceSpec | undefined): readonly string[] {
  const { ports, publishAddresses } = readService(spec);
  const open = ports.flatMap(({ PublishedPort, TargetPort }) => {
    const database = DATABASES.get(TargetPort);
    if (database === undefined || addressesAt(publishAddresses, PublishedPort).length > 0)
      return [];
    return `${PublishedPort ? `port ${PublishedPort}` : "a free port"} (${database})`;
  });
  return [...new Set(open)];
}
