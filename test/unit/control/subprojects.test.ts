import t from "tap";
import { subprojectProblems } from "../../../src/features/status/core/problems/keys.ts";
import { readNodeDescription } from "../../../src/model/node/node-report.ts";
import { STACK_LABEL } from "../../../src/model/state/stack-names.ts";
import { newKeyPairSync } from "../../../src/pki/keys.ts";
import { anId, aSpec, create, never, refused, update } from "../../support/control-calls.ts";
import { controlRig, SELF_ID } from "../../support/control-rig.ts";

/** A key for `shop`, and stacks such as `shop_billing`. */

const specOf = (stack: string, name = "web") =>
  aSpec(`${stack}_${name}`, { Labels: { [STACK_LABEL]: stack } });

function cluster() {
  const rig = controlRig();
  const fields = { description: readNodeDescription({ hostname: "m1", apiAddr: "0.0.0.0:2376" }) };
  rig.store.put({ op: "patch", table: "nodes", id: SELF_ID, fields });
  const addKey = (name: string, more = {}) => {
    const { publicKeyPem } = newKeyPairSync();
    const args = { name, role: "deploy", project: "shop", address: "", publicKeyPem } as const;
    return rig.client.call("access.add", { ...args, ...more }, never);
  };
  const problems = () => subprojectProblems(rig.store.view, 0).map(({ text }) => text);
  return { rig, addKey, problems };
}

t.test("no object of a new stack is created if another project's key would open it", async t => {
  const { rig, addKey } = cluster();
  await addKey("contractor");
  const refusal =
    /key of contractor for shop would also open .* shop_billing.* Call it shop-billing/;
  t.match(await refused(create(rig, specOf("shop_billing"))), refusal);
  const spec = {
    Name: "shop_billing_token",
    Labels: { [STACK_LABEL]: "shop_billing" },
    Data: "eA==",
  };
  t.match(await refused(rig.client.call("secret.create", { id: anId(), spec }, never)), refusal);
  t.equal(rig.store.view.table("secrets").size + rig.store.view.table("services").size, 0);
});

t.test("names that only look alike are accepted", async t => {
  const { rig, addKey, problems } = cluster();
  await addKey("contractor");
  await addKey("monitor", { project: "", role: "view" });
  for (const stack of ["shop-billing", "shopping", "my_shop"]) await create(rig, specOf(stack));
  await create(rig, specOf("shop", "billing_web"));
  await addKey("colleague");
  t.strictSame(problems(), []);
});

t.test(
  "a key is refused if it would open a stack, until an admin says so for that user",
  async t => {
    const { rig, addKey, problems } = cluster();
    await create(rig, specOf("shop_staging"));
    t.match(await refused(addKey("ci")), /would also open shop_staging.* add --subprojects/);
    await addKey("ci", { subprojects: true });
    await t.resolves(addKey("ci"), "a renewal needs no flag");
    await t.resolves(create(rig, specOf("shop_preview")));
    t.match(await refused(addKey("contractor")), /would also open shop_preview, shop_staging/);
    t.match(await refused(addKey("ci", { project: "", subprojects: true })), /needs --project/);
    t.strictSame(problems(), []);
  },
);

t.test("a stack that a stored key opens keeps deploying, and is a problem", async t => {
  const { rig, addKey, problems } = cluster();
  await create(rig, specOf("shop_billing"));
  const key = { name: "ci", role: "deploy", project: "shop", address: "", usedAtMs: 0 } as const;
  rig.store.put({ op: "create", table: "access", row: { ...key, id: "k", expiresAtMs: 8e15 } });
  await update(rig, "shop_billing_web", specOf("shop_billing"));
  await create(rig, specOf("shop_billing", "worker"));
  t.strictSame(problems(), ["The key of ci for shop also opens shop_billing"]);
  await addKey("ci", { subprojects: true });
  t.strictSame(problems(), []);
});
