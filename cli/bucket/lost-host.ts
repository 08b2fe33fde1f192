import { Semaphore } from "../../src/base/semaphore.ts";
import type { VolumeDetails, VolumeView } from "../../src/model/answers/slot-views.ts";
import { formatBytes } from "../../src/model/service/resources.ts";
import { stackOf } from "../../src/model/state/stack-names.ts";
import { ApiError } from "../client.ts";
import { confirm } from "../confirm.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_USAGE, faultText } from "../errors.ts";
import { parseAt, whenText } from "../format/backup-times.ts";
import { formatTable } from "../format/table.ts";
import { reportsBefore } from "../outcome/reports.ts";
import { awaitOutcome } from "../outcome/wait.ts";
import type { ApiNode, ApiService } from "../types.ts";
import { followMoves, isOpen, type MoveFlags } from "../volume/moves.ts";

/** `swarmd volume restore NODE`. Each volume goes through a single restore, with its guards. */

const RESTORE = "POST /swarmd/v1/bucket/volumes/{name}/restore";
const AT_ONCE = 4;

type Listed = VolumeView & Partial<VolumeDetails>;
type Flags = MoveFlags & { readonly at?: string };

/** How one volume comes back. */
interface Step {
  readonly volume: Listed;
  readonly source: "standby" | "backup" | "in progress" | "none";
  /** For the plan: the time of the data, or why there is none. */
  readonly text: string;
  /** Chooses the backup that the plan has shown. */
  readonly atMs?: number;
}

function volumesOf(context: CliContext): Promise<readonly Listed[]> {
  return context.client().own("GET /swarmd/v1/volumes", { query: { all: true, quick: true } });
}

/** A volume of that name has priority. */
export async function isHost(context: CliContext, ref: string): Promise<boolean> {
  const all = await volumesOf(context);
  return !all.some(({ name }) => name === ref) && all.some(volume => isOn(volume, ref));
}

function isOn({ hostname, nodeId }: Listed, ref: string): boolean {
  return hostname === ref || nodeId === ref;
}

function isAwaited({ state, data }: Listed): boolean {
  return state === "in use" && (data === "kept" || data === "stateful");
}

/** Empty for a volume that is restored, and for an old copy of one. */
function whySkipped(volume: Listed): string {
  const { name, state, data, isLatest } = volume;
  if (isAwaited(volume)) return "";
  if (state === "left") return isLatest ? "no service uses it" : "";
  const why = data === "pinned" ? "can run on no other host" : "does not wait for it";
  return `its service ${why}. If it has a backup, see swarmd volume restore ${name}`;
}

/** A standby brings all of its volumes, also one whose own backup is newer. */
function withWholeStandbys(steps: readonly Step[]): readonly Step[] {
  const keyOf = ({ volume: { standby } }: Step): string => `${standby?.hostname} ${standby?.atMs}`;
  const taken = new Map(
    steps.filter(({ source }) => source === "standby").map(step => [keyOf(step), step]),
  );
  return steps.map(step => ({ ...(taken.get(keyOf(step)) ?? step), volume: step.volume }));
}

export class LostHost {
  readonly #context: CliContext;
  readonly #ref: string;
  readonly #to: string;
  readonly #flags: Flags;
  readonly #turns = new Semaphore({ slots: AT_ONCE });

  constructor(context: CliContext, ref: string, to: string, flags: Flags) {
    this.#context = context;
    this.#ref = ref;
    this.#to = to;
    this.#flags = flags;
  }

  async restore(): Promise<void> {
    const [context, flags] = [this.#context, this.#flags];
    if (flags.detach) throw new CliError("--detach needs the name of a volume", EXIT_USAGE);
    const atMs = flags.at === undefined ? 0 : parseAt(flags.at, context.nowMs());
    const own = await this.#own();
    const lost = own.filter(isAwaited);
    for (const volume of own) {
      const reason = whySkipped(volume);
      if (reason !== "") context.out(`${volume.name} is skipped: ${reason}.\n`);
    }
    if (lost.length === 0) return context.out(`No service waits for a volume of ${this.#ref}.\n`);
    const steps = withWholeStandbys(await this.#each(lost, volume => this.#plan(volume, atMs)));
    context.out(
      formatTable(
        ["VOLUME", "FROM", "DATA"],
        steps.map(({ volume, source, text }) => [volume.name, source, text]),
      ),
    );
    const failures = new Map(
      steps.filter(({ source }) => source === "none").map(({ volume, text }) => [volume, text]),
    );
    const due = steps.filter(({ volume }) => !failures.has(volume));
    if (due.length > 0) {
      context.out(`Make sure that ${this.#ref} is off: it may still run the old containers.\n`);
      if (flags.yes !== true) await confirm(context, "Continue?");
    }
    const services = lost.flatMap(({ users = [] }) => users);
    const before = await reportsBefore(context, { services });
    await this.#each(await this.#byProject(due), async project => {
      for (const step of project) {
        // A restore would bring the volume that has failed along, perhaps with other data than planned.
        const failed = project.find(({ volume }) => failures.has(volume));
        if (failed) failures.set(step.volume, `it waits for ${failed.volume.name}`);
        else
          await this.#take(step).catch((error: unknown) =>
            failures.set(step.volume, faultText(error)),
          );
      }
    });
    if (failures.size === 0) {
      const afterwards =
        "The data is restored. For an earlier backup: swarmd volume restore VOLUME --at TIME";
      return awaitOutcome(context, { kind: "restore", services, before }, { ...flags, afterwards });
    }
    const lines = [...failures].map(([{ name }, why]) => `${name} is not restored: ${why}`);
    if (due.some(({ volume }) => failures.has(volume)))
      lines.push("To try these again, repeat the command");
    throw new CliError(lines.join("\n"));
  }

  #each<T, R>(items: readonly T[], work: (item: T) => Promise<R>): Promise<readonly R[]> {
    return Promise.all(
      items.map(item => this.#turns.use(this.#context.interrupt, () => work(item))),
    );
  }

  async #liveNodes(): Promise<readonly ApiNode[]> {
    const nodes = await this.#context.client().get<ApiNode[]>("/nodes");
    return nodes.filter(({ Status }) => Status.State !== "down");
  }

  /** The volumes of the host. Throws if it is not lost. */
  async #own(): Promise<readonly Listed[]> {
    const [all, live] = await Promise.all([volumesOf(this.#context), this.#liveNodes()]);
    // A new server may have the name of the lost one.
    const own = all.filter(
      volume => isOn(volume, this.#ref) && !live.some(({ ID }) => ID === volume.nodeId),
    );
    if (own.length === 0)
      throw new CliError(`${this.#ref} is not down, so its volumes stay. To restore one, name it`);
    return own.sort((a, b) => a.name.localeCompare(b.name));
  }

  async #openMove(name: string): Promise<{ readonly id: string } | undefined> {
    const moves = await this.#context.client().own("GET /swarmd/v1/moves");
    return moves.find(move => move.volumes.includes(name) && isOpen(move));
  }

  async #plan(volume: Listed, untilMs: number): Promise<Step> {
    if (await this.#openMove(volume.name)) return { volume, source: "in progress", text: "" };
    const backup = await this.#planBackup(volume, untilMs);
    const { hostname = "", atMs = 0, verifiedAtMs } = volume.standby ?? {};
    const isNewer = atMs > (backup.atMs ?? 0) && (untilMs === 0 || atMs <= untilMs);
    if (
      !isNewer ||
      !(await this.#liveNodes()).some(node => node.Description?.Hostname === hostname)
    )
      return backup;
    if (!verifiedAtMs && backup.source === "backup")
      return {
        ...backup,
        text: `${backup.text}; the newer standby on ${hostname} is not verified`,
      };
    const caveat = verifiedAtMs ? "" : ", not verified";
    const text = `${whenText(atMs, this.#context.nowMs())}, on ${hostname}${caveat}`;
    return { volume, source: "standby", text };
  }

  async #planBackup(volume: Listed, at: number): Promise<Step> {
    const { name } = volume;
    try {
      const query = { to: this.#to, at, plan: true };
      // The plan weighs the standby itself, so a warning about it would mislead.
      const isQuiet = volume.standby !== undefined;
      const { volumes, rivals } = await this.#context
        .client()
        .own(RESTORE, { params: { name }, query, isQuiet });
      if (rivals.length > 0) {
        const text = `it has lost data lately, so choose a backup: swarmd volume restore ${name}`;
        return { volume, source: "none", text };
      }
      const { atMs = 0, bytes = 0, isLive } = volumes.find(other => other.name === name) ?? {};
      const caveat = isLive ? ", copied without a pause" : "";
      const text = `${whenText(atMs, this.#context.nowMs())}, ${formatBytes(bytes)}${caveat}`;
      return {
        volume,
        source: "backup",
        text,
        atMs: Math.max(...volumes.map(other => other.atMs)),
      };
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return {
        volume,
        source: "none",
        text: error.message.replace("Error response from daemon: ", ""),
      };
    }
  }

  /** The volumes of a project come in turn, so that they can follow the first, or a standby. */
  async #byProject(steps: readonly Step[]): Promise<readonly (readonly Step[])[]> {
    const services = await this.#context.client().get<ApiService[]>("/services");
    const stacks = new Map(services.map(({ Spec }) => [Spec.Name, stackOf(Spec.Labels)]));
    const sorted = steps.toSorted(
      (a, b) => Number(a.source === "backup") - Number(b.source === "backup"),
    );
    return [
      ...Map.groupBy(sorted, ({ volume: { service } }) => stacks.get(service) || service).values(),
    ];
  }

  async #take({ volume: { name, standby }, source, atMs }: Step): Promise<void> {
    const [context, client] = [this.#context, this.#context.client()];
    context.interrupt.throwIfAborted();
    let move = await this.#openMove(name);
    // It may have come with another volume, or have failed over.
    if (!(await this.#own()).some(volume => volume.name === name && isAwaited(volume))) return;
    const query = { force: !this.#flags.yes, ifOff: this.#flags.yes };
    if (source === "standby") {
      const params = { node: standby?.hostname ?? "", name };
      move ??= await client.own("POST /swarmd/v1/volumes/{node}/{name}/use", { params, query });
    } else if (source === "backup") {
      move ??= await client.own(RESTORE, {
        params: { name },
        query: { ...query, to: this.#to, at: atMs },
      });
    }
    if (move === undefined)
      throw new CliError("an earlier attempt has failed: see swarmd volume moves");
    await followMoves(context, [move], { ...this.#flags, quiet: true });
  }
}
