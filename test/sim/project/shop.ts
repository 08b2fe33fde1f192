import { readService } from "../../../src/model/service/read-service.ts";
import type { TaskWork } from "../../../src/worker/core/task-work.ts";
import type { Store } from "../../chaos/project/core/history.ts";
import { cacheMount } from "../../chaos/project/core/undo-actions.ts";
import type { SimBehaviour } from "../../support/sim-executor.ts";

/** The project, and what its programs do. */

export const DATABASES = ["db", "database"] as const;
/** Further places at which `notes` mounts the uploads. */
export const MOUNTS = ["/public", "/files"] as const;
/** The stores that move and are backed up together. */
export const GROUPS = [["postgres"], ["sqlite", "uploads"]] as const;
export const PORT = 80;

/** What a user has in a checkout. */
export interface Edits {
  /** Its first word says how the release behaves. */
  readonly version: string;
  readonly database: string;
  readonly mount: string;
  readonly cache: string;
  readonly token: string;
}

export const FIRST_EDITS: Edits = {
  version: "good-0",
  database: DATABASES[0],
  mount: MOUNTS[0],
  cache: "tmpfs",
  token: "first",
};

export function volumeOf(store: Store): string {
  return `shop_${store}`;
}

export function composeFile({ version, database, mount, cache, token }: Edits): string {
  return `
services:
  web:
    image: web:${version}
    restart: always
    ports: ["8001:${PORT}"]
    secrets: [token, password]
    depends_on: { migrate: { condition: service_completed_successfully } }
    labels: { swarmd.update.deadline: 2m }
    deploy: { replicas: 2 }
  notes:
    image: notes:1
    restart: always
    ports: ["8002:${PORT}"]
    volumes: ["sqlite:/data", "uploads:/uploads", "uploads:${mount}:ro", ${cacheMount(cache)}]
    labels: &backups { swarmd.backup: "@every 2m", swarmd.backup.pause: 30s, swarmd.update.deadline: 2m }
  migrate:
    image: migration:${version}
    depends_on: [${database}]
  ${database}:
    image: database:1
    restart: always
    ports: ["${PORT}"]
    volumes: ["postgres:/data"]
    labels: { <<: *backups, swarmd.backup: "@every 1m" }
  report:
    image: report:1
    labels: { swarmd.cron: "@yearly" }
volumes: { postgres: {}, sqlite: {}, uploads: {}, cache: {} }
secrets: { token: { file: ${token} }, password: { external: true } }
`;
}

export function programOf({ assigned }: TaskWork): {
  readonly program: string;
  readonly version: string;
} {
  const { image, oneOff } = readService(assigned.spec);
  const [program = "", version = ""] = image.split(":");
  return { program: oneOff === null ? program : "one-off", version };
}

export function behaviourOf(work: TaskWork): Partial<SimBehaviour> {
  const { program, version } = programOf(work);
  const [kind, , code] = version.split("-");
  if (program === "migration" || program === "one-off")
    return { exitAfterMs: kind === "slow" ? 15_000 : 2_000 };
  if (program === "report") return { exitAfterMs: 180_000 };
  if (kind === "broken") return { exitAfterMs: 300, exitCode: Number(code) };
  return {
    listensAfterMs: { [PORT]: kind === "slow" ? 25_000 : 0 },
    stopMs: program === "web" ? 200 : 2_500,
  };
}
