import t from "tap";
import {
  contentHexOf,
  givenName,
  nameOnNode,
  withoutClusterDigests,
} from "../../../src/model/service/options/cluster-image.ts";
import { readService } from "../../../src/model/service/read-service.ts";
import { parseImageReference } from "../../../src/model/text/reference.ts";

const DIGEST = `sha384:3f9c21ab77de${"0".repeat(84)}`;

t.test(
  "a node has an image of the cluster under a name with the beginning of its digest",
  async t => {
    const names = {
      [`app:2@${DIGEST}`]: "app:2.swarmd-3f9c21ab77de",
      [`app@${DIGEST}`]: "app:latest.swarmd-3f9c21ab77de",
      [`reg.example:5000/team/app:2@${DIGEST}`]: "reg.example:5000/team/app:2.swarmd-3f9c21ab77de",
      [`reg.example:5000/app@${DIGEST}`]: "reg.example:5000/app:latest.swarmd-3f9c21ab77de",
      "app:2": "app:2",
      [`app:2@sha256:${"a".repeat(64)}`]: `app:2@sha256:${"a".repeat(64)}`,
    };
    for (const [image, name] of Object.entries(names)) t.equal(nameOnNode(image), name);
    const long = nameOnNode(`app:${"t".repeat(128)}@${DIGEST}`);
    t.equal(parseImageReference(long).tag.length, 128);
  },
);

t.test("the parts of such a name", async t => {
  const image = `app:2@${DIGEST}`;
  t.equal(givenName(image), "app:2");
  t.equal(`sha384:${contentHexOf(image)}`, DIGEST);
  t.equal(withoutClusterDigests(`image ${image} is missing`), "image app:2 is missing");
  t.equal(contentHexOf("app:2"), "");
  t.equal(readService({ TaskTemplate: { ContainerSpec: { Image: image } } }).isClusterImage, true);
  t.equal(
    readService({ TaskTemplate: { ContainerSpec: { Image: "app:2" } } }).isClusterImage,
    false,
  );
  t.equal(readService({}).isClusterImage, false);
});
