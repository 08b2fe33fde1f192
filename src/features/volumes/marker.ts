import { askAll } from "../../model/node/ask.ts";
import type { Change } from "../../model/state/change.ts";
import { inParts } from "../../model/state/change.ts";
import { onChanges } from "../../state/on-changes.ts";
import { dueMarks } from "./core/marks.ts";
import { nextTrustQuery, trustChanges } from "./core/trust-query.ts";
import type { VolumeFinderDeps } from "./finder.ts";

/** A node that has not answered is asked again after this time. */
const RETRY_MS = 5_000;
/** Names per request, limited so that the answer fits into a message. */
const NAMES_MAX = 1_000;
/** Marks per request, limited because each mark is flushed to disk. */
const MARKS_MAX = 50;

/**
 * Runs on the leader. It has the nodes write a *mark* next to each copy of a volume, which says whether
 * the copy is the home or was left. After an older cluster state was restored, it reads these marks to
 * check that the state's homes are still right (core/trust-query.ts).
 */
export class VolumeMarker {
  readonly #deps: VolumeFinderDeps;
  /** Ids of the nodes whose marks were read since they connected. */
  readonly #heard = new Set<string>();

  constructor(deps: VolumeFinderDeps) {
    this.#deps = deps;
  }

  /** Works until the signal aborts. */
  run(signal: AbortSignal): Promise<void> {
    const step = async (): Promise<number | null> => {
      const silent = await this.#read(signal);
      const isWritten = await this.#write(silent, signal);
      return silent.size === 0 && isWritten ? null : RETRY_MS;
    };
    const failure = "cannot compare the records of volumes with their marks";
    return onChanges({ tables: ["volumes", "nodes", "moves"], failure, step }, this.#deps, signal);
  }

  /**
   * Reads the nodes' marks, and records for each home whether it is verified or outdated (its *trust*).
   * Returns the ids of the nodes that did not answer.
   */
  async #read(signal: AbortSignal): Promise<ReadonlySet<string>> {
    const { store, carrier, logger } = this.#deps;
    for (const id of this.#heard) {
      if (store.view.table("nodes").get(id)?.status.state !== "ready") this.#heard.delete(id);
    }
    const query = nextTrustQuery(store.view, this.#heard);
    const failed = new Set<string>();
    if (query.nodeIds.length === 0 && !query.asksAll) return failed;
    for (let at = 0; at < query.homes.length; at += NAMES_MAX) {
      const homes = query.homes.slice(at, at + NAMES_MAX);
      const names = [...new Set(homes.map(({ name }) => name))];
      const question = { kind: "find-volumes", names } as const;
      const { answers, silent } = await askAll(carrier, query.nodeIds, question, signal);
      for (const [node, error] of silent) {
        logger.info("a node did not say which volumes it has", { node, error });
        failed.add(node);
      }
      await this.#submit(trustChanges(store.view, { ...query, homes }, answers), signal);
    }
    for (const id of query.nodeIds) if (!failed.has(id)) this.#heard.add(id);
    return failed;
  }

  /** Writes one batch of marks per node. False if a node failed. The commit triggers the next batch. */
  async #write(silent: ReadonlySet<string>, signal: AbortSignal): Promise<boolean> {
    const { store, carrier, logger } = this.#deps;
    const due = dueMarks(store.view);
    if (due.size === 0) return true;
    // After a restore, the old marks are the evidence, so a node gets new ones only after its marks were
    // read. The query is made again, because a node may have connected during `#read`.
    const unread = new Set([...silent, ...nextTrustQuery(store.view, this.#heard).nodeIds]);
    const nodeIds = [...due.keys()].filter(id => this.#heard.has(id) || !unread.has(id));
    const batchOf = (id: string) => due.get(id)?.slice(0, MARKS_MAX) ?? [];
    const question = (id: string) => {
      const marks = batchOf(id).map(({ volume, mark }) => ({ name: volume.name, mark }));
      return { kind: "mark-volumes", marks } as const;
    };
    const result = await askAll(carrier, nodeIds, question, signal);
    for (const [node, error] of result.silent) {
      logger.info("the marks of volumes are written later", { node, error });
    }
    const volumes = store.view.table("volumes");
    const changes = [...result.answers.keys()]
      .flatMap(batchOf)
      .filter(({ volume }) => volumes.get(volume.id)?.version === volume.version)
      .map(({ volume: { id, version }, mark }): Change => {
        return { op: "patch", table: "volumes", id, fields: { mark }, ifVersion: version };
      });
    await this.#submit(changes, signal);
    return result.silent.size === 0;
  }

  async #submit(changes: readonly Change[], signal: AbortSignal): Promise<void> {
    for (const part of inParts(changes)) await this.#deps.store.submit(part, signal);
  }
}
