import assert from "node:assert/strict";
import * as fc from "fast-check";
import t from "tap";
import type { FileEntry } from "../../../../src/model/node/file-entry.ts";
import { manifestText, readManifest } from "../../../../src/model/project-files/fill-manifest.ts";
import {
  type FileTree,
  type FillManifest,
  NO_MANIFEST,
  parentOf,
  planFill,
  unaffectedFiles,
} from "../../../../src/model/project-files/fill-plan.ts";
import { assertProperty } from "../../../support/properties.ts";

const PATHS = ["a", "a/a", "a/a/a", "a/b", "a.b", "b", "b/a"];
const DIRECTORY: FileEntry = {
  kind: "directory",
  hash: "",
  bytes: 0,
  mode: 0o755,
  isTracked: true,
};
const file = (hash: string): FileEntry => ({
  ...DIRECTORY,
  kind: "file",
  hash,
  bytes: 1,
  mode: 0o644,
});

function isPlaced(tree: FileTree, path: string): boolean {
  return parentOf(path) === "" || tree.get(parentOf(path))?.kind === "directory";
}

const trees = fc
  .array(fc.constantFrom(null, DIRECTORY, DIRECTORY, file("1"), file("2")), {
    minLength: PATHS.length,
  })
  .map(entries => {
    const tree = new Map<string, FileEntry>();
    for (const [i, path] of PATHS.entries()) {
      const entry = entries[i];
      if (entry && isPlaced(tree, path)) tree.set(path, entry);
    }
    return tree;
  });

/** Carries out a fill, up to a crash after so many changes. Throws for one that a disk would refuse. */
function fill(
  manifest: FillManifest,
  volume: Map<string, FileEntry>,
  wanted: FileTree,
  changes = Number.POSITIVE_INFINITY,
): FillManifest {
  const target = { image: "image", tree: wanted, data: [] };
  const scanned = [...volume].map(([path, entry]): [string, FileEntry] => [
    path,
    (entry.kind === "file" && unaffectedFiles(manifest, target)(path)) || entry,
  ]);
  const plan = planFill(manifest, new Map(scanned), target);
  assert.deepEqual(plan, planFill(manifest, volume, target), "unread files change no plan");
  const steps = [...plan.removals.map(path => [path, null] as const), ...plan.writes];
  for (const [path, entry] of steps.slice(0, changes)) {
    const hasContent = [...volume.keys()].some(other => parentOf(other) === path);
    if (!isPlaced(volume, path) || (hasContent && entry?.kind !== "directory"))
      throw new Error(`cannot change ${path}`);
    if (entry === null) volume.delete(path);
    else volume.set(path, entry);
  }
  return readManifest(manifestText(changes > steps.length ? plan.after : plan.during));
}

const sorted = (tree: FileTree): string =>
  JSON.stringify([...tree].sort(([a], [b]) => (a < b ? -1 : 1)));
const history = fc.array(fc.tuple(trees, fc.nat(8)), { maxLength: 5 });

t.test(
  "after any crashes, a volume that no container wrote to gets exactly the tracked files",
  async t => {
    await assertProperty(
      fc.property(history, trees, (earlier, last) => {
        const volume = new Map<string, FileEntry>();
        const manifest = earlier.reduce(
          (known, [tree, changes]) => fill(known, volume, tree, changes),
          NO_MANIFEST,
        );
        const { differences } = fill(manifest, volume, last);
        return sorted(volume) === sorted(last) && differences === "";
      }),
      { numRuns: 2_000 },
    );
    t.pass();
  },
);

t.test("no later fill changes a file that a container wrote", async t => {
  await assertProperty(
    fc.property(
      trees,
      fc.nat(8),
      fc.constantFrom(...PATHS),
      history,
      (first, crash, path, later) => {
        const volume = new Map<string, FileEntry>();
        const manifest = fill(NO_MANIFEST, volume, first, crash);
        fc.pre(isPlaced(volume, path) && volume.get(path)?.kind !== "directory");
        volume.set(path, file("container"));
        later.reduce((known, [tree, changes]) => fill(known, volume, tree, changes), manifest);
        return volume.get(path)?.hash === "container";
      },
    ),
    { numRuns: 2_000 },
  );
  t.pass();
});

t.test("a journal is neither put beside a database, nor does it lose its database", async t => {
  const version = (hash: string): FileTree =>
    new Map([
      ["app.db", file(hash)],
      ["app.db-wal", file(hash)],
    ]);
  const own = new Map([["app.db", file("production")]]);
  fill(NO_MANIFEST, own, version("developer"));
  t.strictSame([...own.keys()], ["app.db"]);
  const sent = new Map<string, FileEntry>();
  const manifest = fill(NO_MANIFEST, sent, new Map([["app.db", file("seed")]]));
  sent.set("app.db-wal", file("production"));
  fill(fill(manifest, sent, version("developer")), sent, new Map());
  t.strictSame([...sent.values()], [file("seed"), file("production")]);
});

t.test("only a rollback takes back the untracked files that the last fill has added", async t => {
  const treeOf = (...paths: string[]) =>
    new Map(paths.map(path => [path, { ...file(path), isTracked: false }]));
  const target = (image: string, ...paths: string[]) => ({
    image,
    tree: treeOf(...paths),
    data: [],
  });
  const first = planFill(NO_MANIFEST, treeOf(), target("0", "a", "local")).after;
  const good = planFill(first, treeOf("a", "local"), target("1", "a")).after;
  const bad = planFill(good, treeOf("a", "local"), target("2", "a", "local", "bad", "changed"));
  const volume = new Map<string, FileEntry>(treeOf("a", "local", "bad")).set(
    "changed",
    file("by a container"),
  );
  const back = { ...target("1", "a"), isRollback: true };
  const stored = readManifest(manifestText(bad.after));
  for (const manifest of [stored, bad.during, planFill(stored, volume, back).during]) {
    const { removals, untracked } = planFill(manifest, volume, back);
    t.strictSame([removals, untracked], [["bad"], ["bad"]]);
  }
  const unread = ["local", "bad"].filter(unaffectedFiles(stored, back));
  t.strictSame(unread, ["local"], "a file that may be removed is read first");
  const clone = planFill(stored, volume, target("1", "a"));
  t.strictSame(clone.removals, []);
  const later = planFill(clone.after, volume, target("3", "a")).after;
  t.strictSame(planFill(later, volume, back).removals, []);
});

t.test("an untracked file is removed only by its sender, and is saved first", async t => {
  const files = fc.dictionary(fc.constantFrom("a", "b", "c"), fc.constantFrom("1", "2"));
  const checkouts = fc.constantFrom("laptop", "ci", undefined);
  await assertProperty(
    fc.property(fc.array(fc.tuple(checkouts, files)), deployments => {
      const [volume, senders] = [new Map<string, FileEntry>(), new Map<string, unknown>()];
      let manifest = NO_MANIFEST;
      for (const [checkout, hashes] of deployments) {
        const tree = new Map(
          Object.entries(hashes).map(([path, hash]) => [path, { ...file(hash), isTracked: false }]),
        );
        const plan = planFill(manifest, volume, { image: "i", tree, data: [], checkout });
        const own = [...volume.keys()].filter(path => checkout && senders.get(path) === checkout);
        assert.deepEqual(new Set(plan.removals), new Set(own.filter(path => !tree.has(path))));
        assert(plan.removals.every(path => plan.untracked.includes(path)));
        for (const path of plan.removals) volume.delete(path);
        for (const [path, entry] of plan.writes) {
          volume.set(path, entry);
          senders.set(path, checkout);
        }
        manifest = readManifest(manifestText(plan.after));
      }
    }),
    { numRuns: 1_000 },
  );
  t.pass();
});
