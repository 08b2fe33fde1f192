import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import https from "node:https";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Test } from "tap";
import type { Right } from "../../src/model/access/person.ts";
import type { AccessGrant } from "../../src/model/answers/access-view.ts";
import { readNodeDescription } from "../../src/model/node/node-report.ts";
import type { Change } from "../../src/model/state/change.ts";
import { newKeyPairSync } from "../../src/pki/keys.ts";
import { realClock } from "../../src/system/real.ts";
import type { SampleRequest } from "./access-samples.ts";
import {
  apiRig,
  type ControlRig,
  type ControlRigOptions,
  controlRig,
  SELF_ID,
} from "./control-rig.ts";
import { eventually } from "./eventually.ts";
import { ask, FakeEngine } from "./fake-engine.ts";
import { freePort } from "./raft-grpc-node.ts";

export interface Somebody extends Right {
  readonly name: string;
}

export interface PeoplePortRig {
  readonly engine: FakeEngine;
  /** The environment with which `docker` is this person. */
  readonly envOf: (who: string) => NodeJS.ProcessEnv;
  /** A new state, in which the same people have access. It answers the next requests. */
  freshRig(): ControlRig;
  /** Sends a request as this person, or over the socket for null. Returns the status and the body. */
  ask(who: string | null, request: SampleRequest): Promise<PeopleReply>;
}

async function* nothing(): AsyncGenerator<never> {
  yield* [];
}

/** Answers that need more than the state. */
const OPTIONS: ControlRigOptions = {
  asker: { ask: async () => ({}), progress: () => null, expected: () => null },
  logs: { subscribe: nothing },
};

/** A manager that answers these people on a port of the loopback interface. */
export async function peoplePort(t: Test, people: readonly Somebody[]): Promise<PeoplePortRig> {
  const engine = new FakeEngine();
  await engine.start();
  const first = controlRig(OPTIONS);
  let current = first;
  // The certificate of the port stays, while each request can have a new state.
  const lifecycle = new Proxy(first.lifecycle, {
    get: (_target, name): unknown => {
      const owner = name === "credentials" ? first.lifecycle : current.lifecycle;
      const value: unknown = Reflect.get(owner, name);
      return typeof value === "function" ? value.bind(owner) : value;
    },
  });
  const port = await freePort();
  const addr = `127.0.0.1:${port}`;
  const api = await apiRig({ lifecycle }, engine.socketPath, realClock, addr);
  t.teardown(async () => {
    for (const agent of agents.values()) agent.destroy();
    await api.close();
    await engine.close();
    rmSync(folder, { recursive: true });
  });
  const fields = { description: readNodeDescription({ apiAddr: addr }) };
  first.store.put({ op: "patch", table: "nodes", id: SELF_ID, fields });
  const agents = new Map<string, https.Agent>();
  const folder = mkdtempSync(join(tmpdir(), "people-"));
  for (const { name, role, project } of people) {
    const { publicKeyPem: PublicKey, keyPem: key } = newKeyPairSync();
    const json = { Name: name, Role: role, Project: project, PublicKey };
    const { body } = await ask(api.socketPath, "POST", "/swarmd/v1/access", { json });
    const { rootPem: ca, certificatePem: cert } = body as AccessGrant;
    mkdirSync(join(folder, name));
    for (const [file, text] of Object.entries({ ca, cert, key })) {
      writeFileSync(join(folder, name, `${file}.pem`), text);
    }
    agents.set(name, new https.Agent({ ca, cert, key, keepAlive: true, maxSockets: 1 }));
  }
  const rows = [...first.store.view.table("access").all()];
  const send = (who: string, request: SampleRequest): Promise<PeopleReply> =>
    sendTls({ port, agent: agents.get(who) }, request);
  const [somebody] = people;
  if (somebody !== undefined) {
    const ping = { method: "GET", path: "/_ping" };
    await eventually(() => send(somebody.name, ping).then(() => true), { what: "the port" });
  }
  return {
    engine,
    envOf: who => ({
      PATH: process.env["PATH"],
      DOCKER_CONFIG: folder,
      DOCKER_HOST: `tcp://${addr}`,
      DOCKER_TLS_VERIFY: "1",
      DOCKER_CERT_PATH: join(folder, who),
    }),
    freshRig: () => {
      current = controlRig(OPTIONS);
      current.lifecycle.watched = { open: nothing };
      // Every node has the same Engine.
      current.lifecycle.reach = { open: async () => connect(engine.socketPath) };
      current.store.put(...rows.map((row): Change => ({ op: "create", table: "access", row })));
      return current;
    },
    ask: async (who, request) => {
      if (who !== null) return send(who, request);
      const { method, path, json } = request;
      return ask(api.socketPath, method, path, { json });
    },
  };
}

interface PeopleReply {
  readonly status: number;
  readonly text: string;
}

function sendTls(
  to: Pick<https.RequestOptions, "port" | "agent">,
  { method, path, json }: SampleRequest,
): Promise<PeopleReply> {
  return new Promise((resolve, reject) => {
    const headers = { "Content-Type": "application/json" };
    const request = https.request({ ...to, host: "127.0.0.1", method, path, headers });
    request.on("error", reject);
    request.on("response", response => {
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk)).on("error", reject);
      response.on("end", () => {
        resolve({ status: response.statusCode ?? 0, text: Buffer.concat(chunks).toString() });
      });
    });
    request.end(json === undefined ? undefined : JSON.stringify(json));
  });
}
