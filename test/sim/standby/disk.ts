import { sleep } from "../../../src/base/clock.ts";
import { SwarmError } from "../../../src/base/errors.ts";
import { RoundDigests } from "../../../src/features/standby/host/round-digests.ts";
import { Jobs } from "../../../src/features/volumes/host/jobs.ts";
import type { Answerers } from "../../../src/model/node/questions.ts";
import type { Digest, RoundJob } from "../../../src/model/node/standby-work.ts";
import type { LocalJob } from "../../../src/model/node/volume-work.ts";
import type { Chance } from "../chance.ts";
import type { SimProcess } from "../process.ts";
import type { Data, Ledger } from "./ledger.ts";

const SIZE = { bytes: 2 ** 20, files: 10, changedAtMs: 1 };
const ROOM = { bytes: 2 ** 40, files: 2 ** 20 };

/** The connection of a round. */
export interface Wire {
  data: Data | null;
  parent: string;
  isOpen: () => boolean;
}

/** The volumes and snapshots of a host: a model of src/features/standby/host, except for its gates. */
export class Disk {
  readonly volumes = new Map<string, { data: Data }>();
  readonly rounds = new Map<string, Data>();
  /** Changes with each power cut. */
  epoch = 0;
  /** The longest time that it needs for a job. */
  slowestMs = 1_000;
  #stampMs = 0;
  readonly #ledger: Ledger;
  readonly #chance: Chance;
  readonly #digests = new WeakMap<SimProcess, RoundDigests>();
  /** The ids of the stages whose data is in their volumes. */
  readonly #installed = new Set<string>();
  readonly #queues = new WeakMap<SimProcess, Jobs>();

  constructor(ledger: Ledger, chance: Chance) {
    this.#ledger = ledger;
    this.#chance = chance;
  }

  answers(daemon: SimProcess): Partial<Answerers> {
    const present = (names: readonly string[]) => names.filter(name => this.volumes.has(name));
    const measured = { obstacle: "", isEmpty: false, size: SIZE, labels: {}, containers: [] };
    const digests = this.#digestsOf(daemon);
    return {
      "round-digest": (question, signal) => digests.answer(question, signal),
      "mark-volumes": async () => ({}),
      "protect-volumes": async () => ({}),
      "stamp-disk": async ({ expectedMs, nextMs }) => {
        if (this.#stampMs >= expectedMs) this.#stampMs = Math.max(this.#stampMs, nextMs);
        return { stampMs: this.#stampMs };
      },
      "find-volumes": async ({ names }) => ({
        volumes: present(names).map(name => ({ name, changedAtMs: 1 })),
      }),
      "measure-volumes": async ({ names }) => ({
        volumes: present(names).map(name => ({ name, ...measured })),
        room: ROOM,
        hasRsync: true,
      }),
      pool: async ({ names, since }) => ({
        rounds: [...this.rounds.keys()],
        pooled: "all",
        lack: "",
        epoch: `e${this.epoch}`,
        omitted: "",
        ...(since !== undefined && this.#isUnchanged(names, since) && { isUnchanged: true }),
      }),
      "volume-job": ({ id, start }, signal) => {
        if (start !== undefined)
          this.#start(daemon, { id, stageId: null }, () => this.#work(daemon, start));
        return this.#jobsOf(daemon).report(id, signal);
      },
    };
  }

  transfer(daemon: SimProcess, job: RoundJob, wire: Wire): void {
    const order = { id: job.id, stageId: job.standbyId };
    this.#start(daemon, order, async signal => {
      if (job.action === "send-round") {
        const volume = this.#volume(job.names[0] ?? "", job.isLast);
        const unneeded = [...this.rounds.keys()].filter(
          id => ![job.parent, job.recorded].includes(id),
        );
        this.#drop(daemon, job.standbyId, unneeded);
        if (job.parent !== "" && !this.rounds.has(job.parent)) {
          wire.isOpen = () => false;
          throw new SwarmError("failed_precondition", "ERROR: cannot find the parent");
        }
        wire.parent = job.parent;
        this.#ledger.write();
        wire.data = volume.data;
      }
      do {
        await sleep(daemon.clock, this.#chance.float(10, this.slowestMs / 2), signal);
        if (!wire.isOpen()) throw new SwarmError("failed_precondition", "the stream broke");
      } while (wire.data === null);
      // Changes do not repair what is wrong in their parent.
      const isCorrupt =
        job.action === "receive-round" && this.rounds.get(wire.parent)?.isCorrupt === true;
      this.rounds.set(job.round, isCorrupt ? { ...wire.data, isCorrupt } : wire.data);
    });
  }

  /** A provider's snapshot. The result puts it back. */
  snapshot(name: string): () => void {
    this.#ledger.write();
    const [{ data }, rounds, stampMs] = [
      this.#volume(name, false),
      [...this.rounds],
      this.#stampMs,
    ];
    return () => {
      this.volumes.set(name, { data });
      this.rounds.clear();
      for (const [round, content] of rounds) this.rounds.set(round, content);
      this.#stampMs = stampMs;
    };
  }

  /** A power cut of a disk that has lied about its last flush. */
  tear(): void {
    for (const [round, data] of this.rounds) this.rounds.set(round, { ...data, isCorrupt: true });
  }

  #isUnchanged([name = ""]: readonly string[], round: string): boolean {
    this.#ledger.write();
    return this.#volume(name, false).data === this.rounds.get(round);
  }

  #drop(daemon: SimProcess, standbyId: string, rounds: readonly string[]): void {
    const read = this.#digestsOf(daemon).roundBeingRead(standbyId);
    for (const round of rounds) if (round !== read) this.rounds.delete(round);
  }

  #digestsOf(daemon: SimProcess): RoundDigests {
    const digest = async (round: string, signal: AbortSignal): Promise<Digest> => {
      await sleep(daemon.clock, this.#chance.logUniform(100, 25_000), signal);
      const data = this.rounds.get(round);
      if (data === undefined) throw new Error("the round was removed while it was read");
      return { entries: "", contents: JSON.stringify(data) };
    };
    const find = async (_: string, round: string) => (this.rounds.has(round) ? round : null);
    return this.#digests.getOrInsertComputed(
      daemon,
      () => new RoundDigests({ clock: daemon.clock, find, digest }),
    );
  }

  #jobsOf(daemon: SimProcess): Jobs {
    return this.#queues.getOrInsertComputed(daemon, () => new Jobs(daemon.clock));
  }

  #start(
    daemon: SimProcess,
    order: { readonly id: string; readonly stageId: string | null },
    work: (signal: AbortSignal) => void | Promise<void>,
  ): void {
    const run = async (signal: AbortSignal): Promise<void> => {
      await sleep(daemon.clock, this.#chance.float(10, this.slowestMs / 2), signal);
      await work(signal);
    };
    this.#jobsOf(daemon).start({ ...order, isInterruptible: true, run });
  }

  #volume(name: string, mustBeUnused: boolean): { data: Data } {
    const volume = this.volumes.get(name);
    if (volume === undefined) throw new SwarmError("not_found", `volume ${name} does not exist`);
    if (mustBeUnused && [...this.#ledger.running].some(one => one.volume === volume))
      throw new SwarmError("failed_precondition", `a container uses volume ${name}`);
    return volume;
  }

  #setAside(name: string, keptAs: string | undefined): void {
    if (!this.volumes.has(name)) return;
    const volume = this.#volume(name, true);
    if (keptAs !== undefined && this.volumes.has(keptAs))
      throw new SwarmError("failed_precondition", `volume ${keptAs} exists`);
    if (keptAs !== undefined) this.volumes.set(keptAs, volume);
    this.volumes.delete(name);
  }

  #work(daemon: SimProcess, job: LocalJob): void {
    if (job.action === "drop-rounds") this.#drop(daemon, job.standbyId, job.rounds);
    else if (job.action === "set-aside") this.#setAside(job.name, job.keptAs);
    else if (job.action === "promote") {
      if (this.#installed.has(job.stageId)) return;
      const data = this.rounds.get(job.round);
      if (data === undefined) throw new Error(MISSING_ROUND);
      for (const { as, keptAs } of job.volumes) {
        this.#setAside(as, keptAs);
        this.volumes.set(as, { data });
      }
      this.#installed.add(job.stageId);
    } else if (job.action !== "flush" && job.action !== "discard")
      throw new SwarmError("unimplemented", `${job.action} is not simulated`);
  }
}

export const MISSING_ROUND = "the recorded round is missing";
