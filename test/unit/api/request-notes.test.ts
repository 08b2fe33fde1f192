import type { Socket } from "node:net";
import { TLSSocket } from "node:tls";
import t from "tap";
import { RequestNotes } from "../../../src/api/audit/request-notes.ts";
import { KnownRequests } from "../../../src/api/routes/known-requests.ts";
import { API_ROUTES } from "../../../src/daemon/routes.ts";
import { controlRig } from "../../support/control-rig.ts";
import { eventually } from "../../support/eventually.ts";
import { managerRig, SPEC } from "../../support/manager-rig.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";

const known = new KnownRequests(API_ROUTES);

t.test("changes, shells, logs and secrets get a line, and other reads none", async t => {
  const logged = (method: string, path: string): string => {
    const { route, ref, isLogged } = known.logged(method, path);
    return isLogged ? `${route} ${ref ?? ""}` : "";
  };
  t.equal(logged("POST", "/services/web/update"), "/services/{ref}/update web");
  t.equal(logged("POST", "/containers/web.1/exec"), "/containers/{ref}/exec web.1");
  t.equal(logged("DELETE", "/images/shop/web:1"), "/images/{ref...} shop/web:1");
  t.equal(logged("GET", "/services/web/logs"), "/services/{ref}/logs web");
  t.equal(logged("GET", "/secrets"), "/secrets ");
  t.equal(logged("POST", "/volumes/prune"), "/volumes/prune ");
  t.equal(logged("DELETE", "/services/%"), "/services/% ");
  for (const path of [
    "/services",
    "/services/web",
    "/swarmd/v1/watch",
    "/info",
    "/containers/json",
  ]) {
    t.equal(logged("GET", path), "", path);
  }
  t.equal(logged("POST", "/exec/x/resize"), "");
});

t.test("a line names the object, also of a request that creates or removes it", async t => {
  const { ask, api } = await managerRig(t);
  const { ID } = (await ask("POST", "/v1.41/services/create", { json: SPEC })).body as {
    ID: string;
  };
  await ask("GET", "/services");
  await ask("DELETE", `/services/${ID}?force=1`);
  await ask("DELETE", `/services/${ID}`);
  await ask("GET", "/secrets");
  await ask("GET", "/secrets");
  await ask("POST", "/networks/create", { json: { Name: "shop", Driver: "overlay" } });
  await eventually(() => api.logged[4], { what: "five lines" });
  t.strictSame(api.logged, [
    { method: "POST", route: "/services/create", object: "web", status: 201 },
    { method: "DELETE", route: "/services/{ref}", object: "web", status: 200 },
    { method: "DELETE", route: "/services/{ref}", object: ID, status: 404 },
    { method: "GET", route: "/secrets", object: "", status: 200 },
    { method: "POST", route: "/networks/create", object: "shop", status: 201 },
  ]);
});

t.test("a person is named, and what she was refused, but not once a second", async t => {
  const clock = new VirtualClock();
  const { lifecycle } = controlRig({ clock });
  const lines: object[] = [];
  const requests = { add: (line: object) => void lines.push(line) };
  const notes = new RequestNotes({
    known,
    requests,
    lifecycle,
    manager: () => lifecycle.manager(),
    clock,
  });
  const socket = Object.create(TLSSocket.prototype, {
    getPeerX509Certificate: { value: () => ({ subject: "CN=ann" }) },
    remoteAddress: { value: "::ffff:10.0.0.9" },
  }) as Socket;
  const get = (path: string, status: number): void => {
    notes.begin(socket, "GET", path)?.answered(status);
  };
  get("/v1.41/nodes", 200);
  for (let i = 0; i < 5; i += 1) get("/v1.41/nodes", 403);
  const refused = { person: "ann", address: "10.0.0.9", method: "GET", route: "/nodes" };
  await eventually(() => lines[0], { what: "a line" });
  t.strictSame(lines, [{ ...refused, object: "", status: 403 }]);
  clock.advance(600_000);
  get("/v1.41/nodes", 403);
  await eventually(() => lines[1], { what: "another line, ten minutes later" });
});
