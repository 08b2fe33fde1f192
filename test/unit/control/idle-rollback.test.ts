import t from "tap";
import { aSpec, create, never, refused, update } from "../../support/control-calls.ts";
import { controlRig } from "../../support/control-rig.ts";

const version = (Image: string) => aSpec("web", { TaskTemplate: { ContainerSpec: { Image } } });
const OWN_ROLLBACK = { rollback: "previous", mustChange: true };

t.test("swarmd's rollback fails after an update that has changed nothing", async t => {
  const rig = controlRig();
  await create(rig, version("app:1"));
  await update(rig, "web", version("app:1"));
  const refusal = await refused(update(rig, "web", version("app:1"), OWN_ROLLBACK));
  t.match(refusal, /a rollback would not change web/);
  await t.resolves(
    update(rig, "web", version("app:1"), { rollback: "previous" }),
    "Docker's clients succeed, as in swarm mode",
  );
});

t.test("a rollback that changes only a label succeeds", async t => {
  const rig = controlRig();
  await create(rig, version("app:1"));
  const labelled = { ...version("app:1"), Labels: { tier: "front" } };
  await update(rig, "web", labelled);
  await update(rig, "web", labelled, OWN_ROLLBACK);
  const { spec } = await rig.client.call("service.get", { ref: "web" }, never);
  t.equal(spec.Labels?.["tier"], undefined);
});
