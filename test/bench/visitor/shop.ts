import { copyFile, mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Lab, LabHost } from "../../lab/lab.ts";
import { must } from "../../lab/run.ts";
import { api } from "../../support/e2e.ts";
import type { Outside } from "../../support/edge/name-servers.ts";
import { untilStandby } from "../../support/standbys.ts";
import { DOORS } from "./doors.ts";
import { openNames } from "./visitors.ts";

/** A shop with a replica on each host and PostgreSQL. */

const LONG = { timeoutMs: 600_000 };
const OPEN_NAMES = Object.keys(DOORS).flatMap(openNames);
const NEW_NAMES = Object.keys(DOORS).map(door => `*.${door}.example.com`);
const WEB = ["node", "/shop/shop.cjs"];
const DATABASE = ["postgres", "-c", "hba_file=/shop/hba"];

async function writeFiles(lab: Lab): Promise<string> {
  const dir = join(lab.dir, "shop/files");
  await mkdir(dir, { recursive: true });
  await copyFile(join(import.meta.dirname, "shop.cjs"), join(dir, "shop.cjs"));
  await writeFile(join(dir, "hba"), "host all all all trust\n");
  return dir;
}

/** Each name has its own certificate, or browsers would share connections. Returns the path of the root. */
export async function importCertificates(m1: LabHost, { dir }: Outside): Promise<string> {
  const make = async (name: string, ...more: readonly string[]) => {
    const [cert, key] = [join(dir, `${name}.pem`), join(dir, `${name}.key`)];
    await must("outside", [
      ...[
        "openssl",
        "req",
        "-x509",
        "-nodes",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:prime256v1",
      ],
      ...["-days", "30", "-subj", `/CN=${name}`, "-out", cert, "-keyout", key, ...more],
    ]);
    return { cert, key };
  };
  const root = await make("root");
  for (const name of OPEN_NAMES) {
    const names = ["-addext", `subjectAltName=DNS:${name}`, "-addext", "basicConstraints=CA:FALSE"];
    const { cert, key } = await make(name, "-CA", root.cert, "-CAkey", root.key, ...names);
    const body = { Certificate: await readFile(cert, "utf8"), Key: await readFile(key, "utf8") };
    await api(m1, "POST", `/swarmd/v1/edge/certificates/${name}`, body);
  }
  return root.cert;
}

/** Resolves when the standby is armed. */
export async function deployShop(
  lab: Lab,
  project: string,
  { home, standby }: { readonly home: LabHost; readonly standby: LabHost },
): Promise<void> {
  const swarmd = (...words: readonly string[]) => home.swarmd(words, LONG);
  const file = join(await writeFiles(lab), "../compose.yaml");
  const common = { volumes: ["./files:/shop:ro"], restart: "always" };
  const web = {
    ...common,
    image: "nodejs-pg",
    command: WEB,
    init: true,
    environment: { DATABASE: "db" },
    labels: { "swarmd.host": [...NEW_NAMES, ...OPEN_NAMES].join(",") },
    deploy: { replicas: 3 },
  };
  const db = {
    ...common,
    image: "postgres",
    command: DATABASE,
    user: "postgres",
    environment: { POSTGRES_PASSWORD: "x" },
    volumes: [...common.volumes, "db:/var/lib/postgresql/data"],
    labels: { "swarmd.data": "standby" },
    deploy: { placement: { constraints: [`node.labels.${project}==db`] } },
  };
  await writeFile(
    file,
    JSON.stringify({ name: project, services: { web, db }, volumes: { db: {} } }),
  );
  await swarmd("node", "update", "--label-add", `${project}=db`, home.name);
  await swarmd("compose", "-f", file, "up");
  await swarmd("node", "update", "--label-add", `${project}=db`, standby.name);
  await untilStandby(lab, home, `${project}_db`);
}
