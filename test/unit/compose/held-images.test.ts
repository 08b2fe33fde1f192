import t from "tap";
import { heldImage } from "../../../cli/compose/core/held-images.ts";

const DIGEST = `sha384:${"a".repeat(96)}`;

function heldIn(stack: string, source: string, more: Record<string, string> = {}) {
  const Labels = {
    "com.docker.stack.namespace": stack,
    "com.docker.stack.image": source,
    "swarmd.compose": "true",
    ...more,
  };
  const Image = `${source}@${DIGEST}`;
  const [[, held] = []] = heldImage({
    Name: `${stack}_web`,
    Labels,
    TaskTemplate: { ContainerSpec: { Image } },
  });
  return [held?.name, held?.ready.image];
}

t.test("a fork runs production's build, and gives its next one a name of its own", async t => {
  const [built, own] = ["shop_web:swarmd-build", "shop-test_web:swarmd-build"];
  const inFork = (source: string) => heldIn("shop-test", source, { "swarmd.fork": "shop" });
  t.strictSame(heldIn("shop", built), [built, `${built}@${DIGEST}`]);
  t.strictSame(inFork(built), [own, `${built}@${DIGEST}`]);
  t.strictSame(inFork(own), [own, `${own}@${DIGEST}`]);
  t.strictSame(inFork("postgres:17"), ["postgres:17", `postgres:17@${DIGEST}`]);
});
