import { rootCertificates } from "node:tls";
import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import type { EdgeView } from "../../../src/model/answers/edge-view.ts";
import { newAccessRoot, signServer } from "../../../src/pki/access.ts";
import { aSpec, create, never, refusal, refused, update } from "../../support/control-calls.ts";
import { type ControlRig, controlRig } from "../../support/control-rig.ts";
import { exactly } from "../../support/exactly.ts";
import { testRng } from "../../support/test-ca.ts";

const SETTINGS = {
  authority: "https://ca.example/dir",
  authorityRootPem: "",
  email: "",
  constraints: [],
};

const named = (name: string, host: string) => aSpec(name, { Labels: { "swarmd.host": host } });
const publishing = (name: string, PublishedPort: number) =>
  aSpec(name, { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort }] } });

async function rigWithEdge(): Promise<ControlRig> {
  const rig = controlRig();
  await rig.client.call("edge.on", SETTINGS, never);
  return rig;
}

t.test("host names need the edge, and belong to one service", async t => {
  const rig = controlRig();
  t.match(
    await refused(create(rig, named("shop", "shop.example.com"))),
    /the edge is off: run `swarmd/,
  );
  await rig.client.call("edge.on", SETTINGS, never);
  await create(rig, named("shop", "shop.example.com,example.com/blog"));
  t.match(
    await refused(create(rig, named("blog", "Example.com/blog/"))),
    /belongs to service shop/,
  );
  await create(rig, named("blog", "example.com"));
  await update(rig, "blog", named("blog", "example.com,blog.example.com"));
  const view: EdgeView = await rig.client.call("edge.get", {}, never);
  t.strictSame(
    view.sites.map(({ host, path, service }) => `${host}${path} ${service}`),
    [
      ...["blog.example.com blog", "example.com blog"],
      ...["example.com/blog shop", "shop.example.com shop"],
    ],
  );
});

t.test("published ports and the edge exclude each other", async t => {
  const rig = controlRig();
  await create(rig, publishing("traefik", 443));
  const text = await refusal(rig, "edge.on", SETTINGS);
  t.match(text, /service traefik publishes port 443.*--publish-rm 443 traefik/);
  const other = await rigWithEdge();
  t.match(await refused(create(other, publishing("web", 80))), /port 80 belongs to the edge/);
  await create(other, publishing("web", 8080));
});

t.test("settings that are not given stay", async t => {
  const rig = await rigWithEdge();
  const account = () => rig.store.view.table("edge").get("@edge")?.thumbprint;
  const before = account();
  const constraints = ["node.labels.edge == true"];
  const view = await rig.client.call("edge.on", { constraints }, never);
  t.match(view, { authority: SETTINGS.authority, constraints: exactly(constraints) });
  t.equal(account(), before);
  await rig.client.call("edge.on", { authority: "https://other.example/dir" }, never);
  t.not(account(), before, "another authority gets an account with a new key");
});

t.test("wrong settings and certificates are refused", async t => {
  const rig = await rigWithEdge();
  const wrong = { ...SETTINGS, authority: "ca.example" };
  t.match(await refusal(rig, "edge.on", wrong), /'ca.example' is not the https URL/);
  const certificate = { name: "shop.example.com", certificatePem: "x", keyPem: "x" };
  t.match(await refusal(rig, "edge.import", certificate), /the certificate cannot be read/);
  t.match(
    await refusal(rig, "edge.retry", { name: "a.example" }),
    /no certificate was ordered for a/,
  );
});

const DAY_MS = 86_400_000;

t.test("a certificate of the user is used until one is ordered in its place", async t => {
  const rig = await rigWithEdge();
  const nowMs = rig.store.clock.nowMs();
  const root = await newAccessRoot({ nowMs, rng: testRng });
  const certificateAt = (atMs: number) => {
    const request = { names: ["shop.example.com"], nowMs: atMs, expiresAtMs: atMs + 30 * DAY_MS };
    const { certPem: certificatePem, keyPem } = signServer(request, root, testRng);
    return { name: "shop.example.com", certificatePem, keyPem };
  };
  const early = certificateAt(nowMs + 3 * DAY_MS);
  t.match(await refusal(rig, "edge.import", early), /the certificate is not valid before/);
  const own = certificateAt(nowMs);
  const { keyPem } = certificateAt(nowMs);
  t.match(await refusal(rig, "edge.import", { ...own, keyPem }), /the key does not match/);
  await rig.client.call("edge.import", own, never);
  const row = () => rig.store.view.table("certificates").get("shop.example.com");
  t.equal(row()?.imported, true);
  await rig.client.call("edge.retry", { name: "shop.example.com" }, never);
  t.match(row(), { certificatePem: own.certificatePem, orderAtMs: 0 });
  t.equal(row()?.imported, undefined);
});

t.test("another authority is soon asked for what the last one refused", async t => {
  const rig = await rigWithEdge();
  const row = {
    id: "shop.example.com",
    certificatePem: "",
    keyPem: "",
    expiresAtMs: 0,
    orderAtMs: 9e15,
    order: { url: "https://ca.example/1", keyPem: "KEY" },
    failures: 3,
    problem: "no",
  };
  rig.store.put({ op: "create", table: "certificates", row });
  const present = () => rig.store.view.table("certificates").get(row.id);
  await rig.client.call("edge.on", { email: "admin@example.com" }, never);
  t.match(present(), row, "other settings change nothing");
  await rig.client.call("edge.on", { authority: "https://other.example/dir" }, never);
  t.equal(present()?.order, null);
  t.ok((present()?.orderAtMs ?? 0) < rig.store.clock.nowMs() + 60_000);
});

t.test("certificates that browsers do not trust are replaced with their authority", async t => {
  const rig = await rigWithEdge();
  const nowMs = rig.store.clock.nowMs();
  const root = await newAccessRoot({ nowMs, rng: testRng });
  const { certPem } = signServer({ names: [], nowMs, expiresAtMs: nowMs + DAY_MS }, root, testRng);
  const issued = { keyPem: "KEY", expiresAtMs: 9e15, orderAtMs: 9e15 };
  const calm = { ...issued, order: null, failures: 0, problem: "" };
  const real = "https://real.example/dir";
  for (const row of [
    { id: "staging", certificatePem: certPem + root.certPem, authority: SETTINGS.authority },
    { id: "of-0.2", certificatePem: certPem + root.certPem },
    { id: "public", certificatePem: certPem + rootCertificates[0], authority: SETTINGS.authority },
    { id: "real", certificatePem: certPem + root.certPem, authority: real },
    { id: "imported", certificatePem: certPem + root.certPem, imported: true as const },
  ]) {
    rig.store.put({ op: "create", table: "certificates", row: { ...calm, ...row } });
  }
  await rig.client.call("edge.off", {}, never);
  await rig.client.call("edge.on", { authority: real }, never);
  const soon = [...rig.store.view.table("certificates").all()].filter(row => row.orderAtMs < 9e15);
  t.strictSame(soon.map(({ id }) => id).sort(), ["of-0.2", "staging"]);
});

t.test("the account is registered while the user waits", async t => {
  let answer: Error | null = new SwarmError("failed_precondition", "the binding is unknown");
  let registrations = 0;
  const rig = controlRig({
    openAccount: async ({ account }) => {
      if (account === "") registrations += 1;
      if (answer !== null) throw answer;
      return "https://ca.example/accounts/7";
    },
  });
  const row = () => rig.store.view.table("edge").get("@edge");
  const bound = { ...SETTINGS, binding: { id: "id1", key: "c2VjcmV0" } };
  t.match(await refusal(rig, "edge.on", bound), "the binding is unknown");
  answer = new Error("self-signed");
  t.match(await refusal(rig, "edge.on", bound), "self-signed. Nothing was changed");
  t.equal(row(), undefined, "nothing has changed");
  t.match(await rig.client.call("edge.on", SETTINGS, never), {
    isOn: true,
    warning: /self-signed/,
  });
  const wrong = { binding: { id: "id1", key: "two\nlines" } };
  t.match(await refusal(rig, "edge.on", wrong), "must be one line of base64");

  [answer, registrations] = [null, 0];
  await rig.client.call("edge.on", bound, never);
  await rig.client.call("edge.on", bound, never);
  t.equal(registrations, 1, "a binding may be valid only once");
  t.match(row(), { accountUrl: "https://ca.example/accounts/7", bindingId: "id1" });
  t.notMatch(JSON.stringify(row()), bound.binding.key, "the secret is not stored");

  const working = row();
  answer = new Error("no answer");
  for (const untried of [{ authority: "https://ca.example/typo" }, { email: "a@example.com" }]) {
    t.match(await refusal(rig, "edge.on", untried), "no answer. Nothing was changed");
  }
  t.equal(row(), working);
  t.match(await rig.client.call("edge.on", bound, never), { warning: /no answer/ });
  t.equal(row()?.accountUrl, working?.accountUrl, "the same command can be repeated");
});
