import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import t, { type Test } from "tap";
import { pack } from "tar-stream";
import { aborted } from "../../../src/base/async.ts";
import { errorMessage, SwarmError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { type Ask, DockerEngine, type EngineBody } from "../../../src/engine/docker-engine.ts";
import { ArchiveFlow } from "../../../src/images/archive-flow.ts";
import type { ImageAnswer } from "../../../src/images/content.ts";
import { ImageGiver } from "../../../src/images/giver.ts";
import type { ImageStore } from "../../../src/images/store.ts";
import { ImageTaker } from "../../../src/images/taker.ts";
import { asReadable } from "../../../src/system/files/tar-streams.ts";
import { realClock } from "../../../src/system/real.ts";
import { FakeEngine } from "../../support/fake-engine.ts";

const IMAGE = `app:2@sha384:${"a".repeat(96)}`;
const signal = new AbortController().signal;
const ANSWER: ImageAnswer = {
  Id: "sha256:1",
  Architecture: "amd64",
  Os: "linux",
  Size: 7,
  Config: {},
  RootFS: { Layers: ["sha256:aa", "sha256:bb"] },
};

/** More than all buffers of a transfer. The index makes each part different. */
const LAYER = Buffer.from(new Uint32Array(1_000_000).map((_, index) => index).buffer);
const ARCHIVE = await buffer(archiveOf(LAYER));

function archiveOf(layer: Buffer): Readable {
  const tar = pack();
  tar.entry({ name: "blobs/sha256/aa" }, layer);
  tar.finalize();
  return asReadable(tar);
}

/** The images of an Engine that answers requests for archives. */
class FakeStore {
  readonly images: Set<string>;
  readonly #engine: FakeEngine;
  readonly #client: DockerEngine;
  freeBytes = Number.POSITIVE_INFINITY;
  loads = 0;
  /** The part of an archive after which the Engine breaks off. */
  sent = ARCHIVE.length;
  knownLayers = 0;
  /** So many copies in a row are damaged. */
  damagedCopies = 0;
  readonly damaged = {
    damageOf: async () => (this.damagedCopies > 0 ? "/f is too short" : null),
    remove: async () => {
      this.damagedCopies -= 1;
      return this.images.delete(IMAGE);
    },
  };
  readonly findAny = this.find;
  /** Runs before an archive begins, and before it is loaded. */
  onArchive = async (_signal: AbortSignal): Promise<void> => undefined;
  onLoad = (): void => undefined;

  private constructor(images: readonly string[]) {
    this.images = new Set(images);
    this.#engine = new FakeEngine();
    const { socketPath } = this.#engine;
    this.#client = new DockerEngine({ socketPath }, { clock: realClock });
    this.#engine.on("GET /images/app/get", (_request, response) => {
      response.write(ARCHIVE.subarray(0, this.sent), () => {
        if (this.sent === ARCHIVE.length) response.end();
        else response.destroy();
      });
    });
    this.#engine.on("POST /images/load", (request, response) => {
      buffer(request).then(
        body => response.end(JSON.stringify({ isWhole: body.equals(ARCHIVE) })),
        () => response.destroy(),
      );
    });
  }
  static async start(test: Test, ...images: string[]): Promise<FakeStore> {
    const store = new FakeStore(images);
    await store.#engine.start();
    test.teardown(() => store.#engine.close());
    return store;
  }
  get asStore(): ImageStore {
    return this as unknown as ImageStore;
  }
  async find(image: string): Promise<ImageAnswer | null> {
    return this.images.has(image) ? ANSWER : null;
  }
  async archive(...args: Parameters<ImageStore["archive"]>): Promise<ArchiveFlow> {
    await this.onArchive(args[3]);
    const flow = new ArchiveFlow();
    const path = this.#client.socketPath;
    await flow.ask(async onread => connect({ path, onread }), "/images/app/get");
    return flow;
  }
  async sizeOf({ Size }: ImageAnswer): Promise<number> {
    return Size;
  }
  async blobsOf(): Promise<readonly string[]> {
    return [];
  }
  async countKnownLayers(): Promise<number> {
    return this.knownLayers;
  }
  async load(image: string, archive: EngineBody): Promise<void> {
    this.loads += 1;
    this.onLoad();
    const call: Ask = docker => docker.loadImage(archive as NodeJS.ReadableStream);
    for await (const message of await this.#client.messages(call, signal)) {
      t.strictSame(message, { isWhole: true });
    }
    this.images.add(image);
  }
}

/** Returns the address of a manager with these images. */
async function manager(test: Test, store: FakeStore, mayTake = true): Promise<string> {
  const giver = new ImageGiver({
    store: store.asStore,
    logger: silentLogger,
    mayTake: () => mayTake,
    needed: () => new Set(["app:2-aaaaaaaaaaaa"]),
  });
  const server = createServer(socket => giver.accept(socket, "w1")).listen(0, "127.0.0.1");
  await once(server, "listening");
  test.teardown(() => void server.close());
  const address = server.address();
  return String(typeof address === "object" ? address?.port : "");
}

function takerOf(store: FakeStore, ...managers: string[]): ImageTaker {
  return new ImageTaker({
    store: store.asStore,
    room: {
      transfer: async ({ sizeBytes = 0 }, work, own) => {
        if (sizeBytes > store.freeBytes) throw new SwarmError("resource_exhausted", "no room");
        return work(own);
      },
    },
    managers: () => managers,
    clock: realClock,
    logger: silentLogger,
    dial: async (port, onread) =>
      connect({ host: "127.0.0.1", port: Number(port), ...(onread && { onread }) }),
  });
}

t.test("a node gets an image from the manager that has it, once for all tasks", async t => {
  const own = await FakeStore.start(t);
  const [without, holder] = [
    await manager(t, await FakeStore.start(t)),
    await manager(t, await FakeStore.start(t, IMAGE)),
  ];
  const taker = takerOf(own, without, holder);
  t.strictSame(await taker.holders(IMAGE, signal), [holder]);
  await Promise.all([taker.take(IMAGE, signal), taker.take(IMAGE, signal)]);
  t.ok(own.images.has(IMAGE));
  await taker.take(IMAGE, signal);
  t.equal(own.loads, 1);
});

t.test("a damaged copy is replaced once, and only if a manager has the image", async t => {
  const own = await FakeStore.start(t, IMAGE);
  const taker = takerOf(own, await manager(t, await FakeStore.start(t, IMAGE)));
  const named = /is damaged \(\/f is too short\)\. Push or deploy/;
  own.damagedCopies = 1;
  await t.rejects(takerOf(own).take(IMAGE, signal), named);
  t.ok(own.images.has(IMAGE), "the only copy stays");
  await taker.take(IMAGE, signal);
  t.equal(own.loads, 1);
  own.damagedCopies = 2;
  await t.rejects(taker.take(IMAGE, signal), named);
  t.equal(own.loads, 2);
});

t.test("an image from the next manager after one breaks off", async t => {
  const own = await FakeStore.start(t);
  const broken = await FakeStore.start(t, IMAGE);
  broken.sent = ARCHIVE.length / 2;
  const managers = [await manager(t, broken), await manager(t, await FakeStore.start(t, IMAGE))];
  await takerOf(own, ...managers).take(IMAGE, signal);
  t.equal(own.loads, 2);
});

t.test("an image whose known layers are removed while the others arrive", async t => {
  const own = await FakeStore.start(t);
  own.knownLayers = 1;
  own.onLoad = () => {
    if (own.knownLayers === 0) return;
    own.knownLayers = 0;
    throw new SwarmError("failed_precondition", "open blobs/sha256/aa: no such file or directory");
  };
  await takerOf(own, await manager(t, await FakeStore.start(t, IMAGE))).take(IMAGE, signal);
  t.equal(own.loads, 2);
});

t.test("nodes that go before their archive begins take no place from others", async t => {
  const store = await FakeStore.start(t, IMAGE);
  const port = Number(await manager(t, store));
  for (let i = 0; i < 2; i += 1) {
    const asked = Promise.withResolvers<void>();
    store.onArchive = signal => {
      asked.resolve();
      return aborted(signal);
    };
    const node = connect({ host: "127.0.0.1", port });
    node.write(`GET /image?name=${IMAGE} HTTP/1.0\r\n\r\n`);
    await asked.promise;
    node.destroy();
  }
  store.onArchive = async () => undefined;
  await takerOf(await FakeStore.start(t), String(port)).take(IMAGE, signal);
});

t.test("an image that no manager has, and one for which there is no room", async t => {
  const own = await FakeStore.start(t);
  const outcome = (taker: ImageTaker) =>
    taker.take(IMAGE, signal).then(() => "taken", errorMessage);
  t.match(
    await outcome(takerOf(own, await manager(t, await FakeStore.start(t)))),
    /^no manager has the image app:2$/,
  );
  own.freeBytes = 1;
  t.equal(
    await outcome(takerOf(own, await manager(t, await FakeStore.start(t, IMAGE)))),
    "no room",
  );
  t.equal(own.loads, 0);
});

t.test("a manager refuses images that are not for the node", async t => {
  const holder = await manager(t, await FakeStore.start(t, IMAGE), false);
  t.strictSame(await takerOf(await FakeStore.start(t), holder).holders(IMAGE, signal), []);
});

t.test("a manager says which images services need", async t => {
  const taker = takerOf(await FakeStore.start(t), await manager(t, await FakeStore.start(t)));
  const names = ["app:2-aaaaaaaaaaaa", "app:1-bbbbbbbbbbbb"];
  t.strictSame(await taker.needed(names, signal), ["app:2-aaaaaaaaaaaa"]);
});
