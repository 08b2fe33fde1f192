import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { errorMessage } from "../../src/base/errors.ts";
import type { Rng } from "../../src/base/rng.ts";
import type { MoveView, VolumeView } from "../../src/model/answers/slot-views.ts";
import { request } from "../lab/http.ts";
import type { Lab, LabHost } from "../lab/lab.ts";
import { eventually } from "../support/eventually.ts";
import { call } from "./api.ts";
import { listAll, listMoves } from "./converge.ts";
import { checkLedger, DATA_RULE, ledgerWriters } from "./core/check-kept.ts";
import { pickOne } from "./core/fault-plan.ts";
import type { ChaosHistory, MoveRecord, Violation } from "./core/history.ts";
import { pause } from "./pause.ts";
import { LEDGER_FILE, LEDGER_VOLUME } from "./specs.ts";

const HOME_TIMEOUT_MS = 60_000;
const BETWEEN_MOVES_MS = 5_000;
const RETRY_MS = 1_000;

export interface LedgerDeps {
  readonly lab: Lab;
  readonly rng: Rng;
  readonly say: (text: string) => void;
}

/** A kept volume that two services write to, and a user who moves it again and again. */
export class Ledger {
  readonly moves: MoveRecord[] = [];
  /** A directory that all hosts share. */
  readonly receiptsDir: string;
  readonly #deps: LedgerDeps;
  readonly #managers: readonly LabHost[];
  readonly #phases = new Map<string, MoveView["phase"]>();

  constructor(deps: LedgerDeps) {
    this.#deps = deps;
    this.#managers = deps.lab.hosts().filter(host => host.role === "manager");
    this.receiptsDir = join(deps.lab.dir, "receipts");
  }

  /** Call this before the services are created. */
  async prepare(): Promise<void> {
    await mkdir(this.receiptsDir, { recursive: true });
    await writeFile(join(this.receiptsDir, LEDGER_FILE), "");
  }

  /** A host that leaves before the leader knows of the volume cannot be waited for. */
  async untilRecorded(): Promise<void> {
    const isRecorded = async (): Promise<boolean> => (await this.#home(this.#via())) !== undefined;
    await eventually(isRecorded, {
      what: "the kept volume has a home",
      timeoutMs: HOME_TIMEOUT_MS,
    });
  }

  async keepMoving(forMs: number, signal: AbortSignal): Promise<void> {
    const untilMs = Date.now() + forMs;
    while (!signal.aborted && Date.now() < untilMs) {
      // The manager may have a fault. Another one is asked next.
      const isStarted = await this.#move(this.#via(), signal).catch(() => false);
      await pause(isStarted ? BETWEEN_MOVES_MS : RETRY_MS, signal);
    }
  }

  async #move(via: LabHost, signal: AbortSignal): Promise<boolean> {
    const { lab, rng } = this.#deps;
    this.#tell(await listMoves(via));
    const home = await this.#home(via);
    const others = lab.hosts().filter(({ name }) => name !== home?.hostname);
    const to = pickOne(rng, others);
    if (home === undefined || to === null || signal.aborted) return false;
    const path = `/swarmd/v1/volumes/${home.nodeId}/${LEDGER_VOLUME}/move?to=${to.name}`;
    const { verdict, startMs } = await call(via, "POST", path);
    this.moves.push({ startMs, outcome: verdict.outcome });
    return verdict.outcome !== "refused";
  }

  #tell(moves: readonly MoveView[]): void {
    for (const { id, from, to, phase, message } of moves) {
      if (this.#phases.get(id) === phase) continue;
      this.#phases.set(id, phase);
      this.#deps.say(`move from ${from} to ${to}: ${phase} ${message}`.trimEnd());
    }
  }

  async #home(via: LabHost): Promise<VolumeView | undefined> {
    const volumes = await listAll<VolumeView>(via, "/swarmd/v1/volumes");
    return volumes.find(({ name, state }) => name === LEDGER_VOLUME && state === "in use");
  }

  #via(): LabHost {
    const manager = pickOne(this.#deps.rng, this.#managers);
    if (manager === null) throw new Error("the lab has no manager");
    return manager;
  }

  /** Called when the cluster is at rest. */
  async judge(history: ChaosHistory): Promise<readonly Violation[]> {
    const host = ledgerWriters(history).at(-1)?.host ?? "";
    try {
      const receipts = linesOf(await readFile(join(this.receiptsDir, LEDGER_FILE), "utf8"));
      const stored = linesOf(await readVolume(this.#deps.lab.host(host)));
      return checkLedger({ receipts, host, stored });
    } catch (error) {
      const text = `cannot read the volume on ${host}: ${errorMessage(error)}`;
      return [{ rule: DATA_RULE, text, atMs: 0 }];
    }
  }
}

async function readVolume(host: LabHost): Promise<string> {
  const { body } = await request(host.dockerSocketPath, "GET", `/volumes/${LEDGER_VOLUME}`);
  const { Mountpoint } = body as { readonly Mountpoint: string };
  return host.exec(["cat", join(Mountpoint, LEDGER_FILE)]);
}

/** Without a last line that is still being written. */
function linesOf(text: string): readonly string[] {
  return text.split("\n").slice(0, -1);
}
