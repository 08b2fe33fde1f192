import { SwarmError } from "../../base/errors.ts";
import type { EngineBody } from "../../engine/docker-engine.ts";
import { CheckedArchive, type KnownLayers } from "../../images/checked-archive.ts";
import { STACK_REQUEST_SHAPE } from "../../model/answers/stack-request.ts";
import { BOOL, list, STRING, struct } from "../../model/api/shape.ts";
import { parseImageReference } from "../../model/text/reference.ts";
import type { Exchange } from "../exchange.ts";
import { checkBase, findBase } from "../images/base.ts";
import { askRegistry } from "../images/distribution.ts";
import { resolveImage } from "../images/resolve.ts";
import { checkDigests, checkPush } from "../images/rights.ts";
import { managerOf } from "../node-state.ts";
import { type ApiRoute, operationRoute, ownRoute, required } from "../route.ts";

async function distribution(exchange: Exchange): Promise<void> {
  const name = exchange.param("name");
  // Validate the name, because it becomes part of a path for the Engine.
  parseImageReference(name);
  const { status, headers, body } = await askRegistry(exchange, name);
  exchange.response.writeHead(status, {
    "Content-Type": headers["content-type"] ?? "application/json",
    "Content-Length": body.length,
  });
  exchange.response.end(body);
}

/**
 * `docker load`. Limited users (remote users who are not admins) may load only images of their projects.
 * `swarmd image push` names its image in the query, so that it can be refused before the archive is sent.
 */
async function load(exchange: Exchange): Promise<void> {
  const announced = exchange.query.get("image");
  if (exchange.limited === null) {
    const isPush = announced !== null && exchange.deps.lifecycle.state().isManager;
    // A push to a manager is answered only once the image is on disk. The archive has all layers.
    return isPush ? loadDurably(exchange, exchange.request, 0) : exchange.passToEngine();
  }
  if (announced !== null) await checkName(exchange, announced);
  await loadChecked(exchange, []);
}

/** Loads an archive that lacks its first `skip` layers. They are taken from the image `base`. */
async function loadLayers(exchange: Exchange): Promise<void> {
  const { query, deps, signal } = exchange;
  const [base, skip] = [query.get("base") ?? "", Number(query.get("skip"))];
  if (!Number.isInteger(skip) || skip < 1)
    throw new SwarmError("invalid_argument", "skip must be a positive integer");
  await checkBase(exchange, base);
  await loadChecked(exchange, await managerOf(deps).images.firstLayers(base, skip, signal));
}

async function checkName(exchange: Exchange, name: string): Promise<void> {
  if (exchange.limited !== null) await checkPush(exchange, exchange.limited, name);
}

/** Loads the request's archive, and checks that the caller may push each image name in it. */
async function loadChecked(exchange: Exchange, known: KnownLayers): Promise<void> {
  const archive = new CheckedArchive(exchange.request, name => checkName(exchange, name), known);
  await loadDurably(exchange, archive, known.length);
}

/**
 * Loads an archive into this manager's Engine, and answers only when the image is on disk. `skip` is the
 * number of first layers that the client has left out.
 */
async function loadDurably(exchange: Exchange, archive: EngineBody, skip: number): Promise<void> {
  const { query, response, deps, signal } = exchange;
  const { images } = managerOf(deps);
  // A push is an image sent for services. Its tag is removed again once no service needs it.
  const isPush = skip > 0 || query.get("image") !== null;
  const messages = await (isPush
    ? images.loadPushed(archive, signal, skip, query.get("image") ?? "")
    : images.load(archive, signal));
  response.writeHead(200, { "Content-Type": "application/json" });
  response.end(messages.map(message => `${JSON.stringify(message)}\n`).join(""));
}

async function makeSavable(exchange: Exchange): Promise<readonly string[]> {
  const all = await exchange.run("image.list", { prune: false });
  const names = all.filter(({ services }) => services.length > 0).map(({ name }) => name);
  for (const name of names)
    await managerOf(exchange.deps).images.copyToEngine(name, exchange.signal);
  return names;
}

export const IMAGE_ROUTES = [
  {
    method: "GET",
    pattern: "/distribution/{name...}/json",
    access: "operate",
    handler: distribution,
  },
  { method: "POST", pattern: "/images/load", access: "deploy", handler: load },
  {
    method: "POST",
    pattern: "/swarmd/v1/images/layers",
    access: "deploy",
    handler: loadLayers,
    help:
      "Like `POST /images/load`, for an archive without its first `skip` layers. They are those of " +
      "`base`, an image of this manager. Accepts `X-Registry-Auth`.",
  },
  ownRoute({
    method: "POST",
    pattern: "/swarmd/v1/images/base",
    access: "deploy",
    isLogged: false,
    body: struct("BaseQuestion", { Layers: list(STRING), Pull: STRING }),
    answer: ({ body }, exchange) => findBase(exchange, body.Layers ?? [], body.Pull || null),
    help:
      "Returns the image of this manager that has the most first `Layers`. It first pulls the image " +
      "`Pull`, if it can. Accepts `X-Registry-Auth`.",
  }),
  ownRoute({
    method: "POST",
    pattern: "/swarmd/v1/images/resolve",
    access: "deploy",
    isLogged: false,
    body: struct("ImageQuestion", { Image: STRING, SkipsRegistry: BOOL }),
    answer: ({ body }, exchange) =>
      resolveImage(exchange, required(body.Image, "Image"), body.SkipsRegistry),
    help:
      "Returns an image's name with its digest, its platforms and its volumes, or the reason why " +
      "neither its registry nor this manager has it. Accepts `X-Registry-Auth`. " +
      "`SkipsRegistry`: looks only at the images of the hosts.",
  }),
  ownRoute({
    method: "POST",
    pattern: "/swarmd/v1/images/fetch",
    access: "deploy",
    isLogged: false,
    body: STACK_REQUEST_SHAPE,
    answer: async ({ body }, exchange) => {
      for (const spec of body.Services ?? []) await checkDigests(exchange, spec);
      return exchange.run("image.fetch", body);
    },
    help:
      "Has all managers get the images of `Services`, with the credentials in `RegistryAuth`. Returns " +
      "those that a manager lacks after 10 s. Ask again for as long as one `isComing`.",
  }),
  operationRoute({
    method: "GET",
    pattern: "/swarmd/v1/images",
    operation: "image.list",
    args: () => ({ prune: false }),
    help: "Returns the images that are not in a registry, with the services that need them, and the nodes.",
  }),
  ownRoute({
    method: "POST",
    pattern: "/swarmd/v1/images/savable",
    access: "admin",
    answer: (_, exchange) => makeSavable(exchange),
    help:
      "Returns the names of those that services need, for `docker save` on this manager. It first loads " +
      "the files of projects into the Engine.",
  }),
  operationRoute({
    method: "POST",
    pattern: "/swarmd/v1/images/prune",
    operation: "image.list",
    args: () => ({ prune: true }),
    help: "Removes those that no service needs from all nodes, and returns them.",
  }),
] as const satisfies readonly ApiRoute[];
