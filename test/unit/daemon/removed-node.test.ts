import t from "tap";
import { SwarmError } from "../../../src/base/errors.ts";
import { isNodeRemoved, nodeRemoved } from "../../../src/model/node/removed-node.ts";

t.test("a node ends its tasks only if a manager says that it was removed", async t => {
  const refused = (message: string, details = {}) =>
    new SwarmError("permission_denied", message, details);
  t.ok(isNodeRemoved(nodeRemoved("in any words")));
  t.notOk(isNodeRemoved(refused("node n1 was removed from the swarm")), "the text does not count");
  t.notOk(isNodeRemoved(refused("network web was removed")));
  t.notOk(isNodeRemoved(refused("n1 was removed from the swarm", { reason: "another" })));
  t.notOk(isNodeRemoved(new SwarmError("unavailable", "node n1 was removed from the swarm")));
});
