import type { RemoteInfo, Socket } from "node:dgram";
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { type Clock, sleep, type Timer } from "../../base/clock.ts";
import type { Commands } from "../../base/commands.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { Logger } from "../../base/logger.ts";
import {
  type HeardReport,
  type LinkProbe,
  type LinkReport,
  MAX_PROBE_HOSTS,
  MAX_PROBE_TARGETS,
  PROBE_PHASE_MS,
  type ProbePlan,
  type ProbeReport,
  type WayReport,
} from "../../model/node/data-path.ts";
import { ENCRYPTED_PORT } from "../../model/state/overlay.ts";
import { bindUdp } from "../../system/sockets/network-namespace.ts";
import { type MeshFacts, VXLAN_OVERHEAD_V4, VXLAN_OVERHEAD_V6 } from "../core/plan.ts";
import {
  channelLines,
  DOCTOR_NAMESPACE,
  decodeProbe,
  encodeProbe,
  forwardingLines,
  INNER_HEADERS,
  largestPacket,
  PROBE_PORT,
  type ProbeChannel,
  plainInnerAddr,
  SizeSearch,
  sealedInnerAddr,
} from "../core/probe.ts";
import { NETNS_DIR, type Underlay, underlayOf } from "../kernel/host-facts.ts";

/** An open probe ends after this time without a request, for example because its manager is gone. */
const IDLE_CLOSE_MS = 3 * PROBE_PHASE_MS;
/** The wait for acknowledgements after each try. A round of the size search has up to `TRIES` tries. */
const TRY_MS = 150;
const TRIES = 6;
/**
 * The tries in the first round through WireGuard. They last over 6 s, because WireGuard repeats a lost
 * handshake only after 5 s (WireGuard paper, section 6.4).
 */
const FIRST_SEALED_TRIES = 42;
/** Enough rounds to find any Ethernet packet size to the byte. */
const MAX_ROUNDS = 6;
const CONNECT_TIMEOUT_MS = 5_000;

export interface ProberDeps {
  readonly commands: Commands;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Starts the encrypted mesh. Null if it is unavailable; `meshProblem` has the reason. */
  readonly mesh: () => Promise<MeshFacts | null>;
  readonly meshProblem: () => string | null;
  /** Faults of this node's networks. */
  readonly troubles: () => readonly string[];
}

/** The probe's tunnels: `plain` is unencrypted, and `sealed` runs inside the WireGuard mesh. */
interface Channels {
  readonly plain: ProbeChannel;
  readonly sealed: ProbeChannel | null;
  readonly sealedProblem: string;
  readonly underlay: Underlay;
}

interface OpenProbe {
  readonly plan: ProbePlan;
  readonly channels: Channels;
  readonly socket: Socket;
  timer: Timer;
  /**
   * Null for a probe of `network doctor`. For the regular probes, the settings of their tunnels as JSON: the
   * next probe reuses the tunnels if this is unchanged.
   */
  readonly regularKey: string | null;
  /** Inner addresses of the hosts from which packets arrived. */
  readonly heard: Set<string>;
  /** Searches by the inner address of the target. */
  readonly searches: Map<string, SizeSearch>;
}

/**
 * This host's part in the probes that test the links between all hosts (core/probe.ts). It builds tunnels
 * in a namespace of its own, answers test packets, and finds the largest packet that reaches each host.
 * `network doctor` uses `open`, `run` and `close`; the regular probes use `probeLinks`. There is one probe
 * at a time.
 *
 * A host is identified by its *index*, a small number. Its *inner address* is the one inside the tunnel.
 */
export class Prober {
  readonly #deps: ProberDeps;
  #open: OpenProbe | null = null;
  #last: Promise<unknown> = Promise.resolve();

  constructor(deps: ProberDeps) {
    this.#deps = deps;
  }

  /** Starts answering test packets. Removes remains of earlier probes. */
  async open(plan: ProbePlan): Promise<object> {
    if (plan.others.length > MAX_PROBE_HOSTS) {
      throw new SwarmError("invalid_argument", `at most ${MAX_PROBE_HOSTS} hosts are probed`);
    }
    const channels = await this.#channels(plan);
    return this.#enqueue(() => this.#begin(plan, channels, null)).then(() => ({}));
  }

  /**
   * Runs one of the regular probes. It reuses the tunnels of the last one, so it usually starts no program.
   */
  async probeLinks(plan: ProbePlan, round: LinkProbe, signal: AbortSignal): Promise<LinkReport> {
    const channels = await this.#channels(plan);
    const regularKey = JSON.stringify([plan, channels]);
    const open = await this.#enqueue(async () => {
      const isDoctorProbing = this.#open?.regularKey === null;
      if (isDoctorProbing) throw new SwarmError("unavailable", "the doctor is probing");
      // Check that the namespace still has its name. If somebody has deleted it, the open socket keeps it
      // alive, so nothing else would show that.
      const isThere = existsSync(`${NETNS_DIR}/${DOCTOR_NAMESPACE}`);
      return this.#open?.regularKey === regularKey && isThere
        ? this.#open
        : this.#begin(plan, channels, regularKey);
    });
    open.timer.cancel();
    open.timer = this.#closeLater();
    const known = new Set(plan.others.map(({ index }) => index));
    const targets = round.targets.filter(index => known.has(index));
    const probe = await this.#probe(open, { ...round, targets }, signal);
    const heard = heardIn(open);
    open.heard.clear();
    return { probe, heard };
  }

  #closeLater(): Timer {
    return this.#deps.clock.setTimer("probe", IDLE_CLOSE_MS, () => void this.close());
  }

  /** Removes the tunnels, if there are any. */
  async stop(): Promise<void> {
    await this.#enqueue(async () => (this.#open === null ? null : this.#end()));
  }

  /** Serializes steps: a manager that has timed out may request the next step while the last still runs. */
  #enqueue<T>(step: () => Promise<T>): Promise<T> {
    const result = this.#last.then(step, step);
    this.#last = result;
    return result;
  }

  async #begin(
    plan: ProbePlan,
    channels: Channels,
    regularKey: OpenProbe["regularKey"],
  ): Promise<OpenProbe> {
    await this.#end();
    let socket: Socket;
    try {
      await this.#make(plan, channels);
      socket = await bindUdp(`${NETNS_DIR}/${DOCTOR_NAMESPACE}`, {
        host: "0.0.0.0",
        port: PROBE_PORT,
      });
    } catch (error) {
      await this.#remove();
      throw error;
    }
    const timer = this.#closeLater();
    const open: OpenProbe = {
      plan,
      channels,
      socket,
      timer,
      regularKey,
      heard: new Set(),
      searches: new Map(),
    };
    socket.on("message", (message, from) => this.#onMessage(open, message, from));
    socket.on("error", error => this.#logError("a probe's socket failed", error));
    this.#open = open;
    return open;
  }

  /** Sends packets to all targets and connects to all managers. */
  async run(signal: AbortSignal): Promise<ProbeReport> {
    const open = this.#open;
    if (open === null) throw new SwarmError("failed_precondition", "no probe is open here");
    const { others, managers } = open.plan;
    return this.#probe(
      open,
      { targets: others.map(({ index }) => index), managers, plain: true },
      signal,
    );
  }

  /**
   * Does three things at once: it searches the largest packet through the unencrypted tunnel, does the same
   * through the encrypted one, and tries to connect to the managers' cluster port (`control`).
   */
  async #probe(
    open: OpenProbe,
    round: Pick<LinkProbe, "targets" | "managers" | "plain" | "mtus">,
    signal: AbortSignal,
  ): Promise<ProbeReport> {
    const { channels } = open;
    const { plain, sealed } = channels;
    const { targets, managers } = round;
    const triedBytes = largestPacket(plain, round.mtus?.plain);
    const sealedTriedBytes = sealed === null ? 0 : largestPacket(sealed, round.mtus?.sealed);
    const [plainWays, sealedWays, control] = await Promise.all([
      round.plain ? this.#search(open, plain, { targets, triedBytes }, signal) : [],
      sealed === null
        ? null
        : this.#search(open, sealed, { targets, triedBytes: sealedTriedBytes }, signal),
      Promise.all(
        managers.map(async ({ nodeId, addr }) => ({
          nodeId,
          problem: await this.#connectProblem(addr),
        })),
      ),
    ]);
    return {
      problem: "",
      underlayMtu: channels.underlay.mtu,
      triedBytes,
      sealedTriedBytes,
      plain: plainWays,
      sealed: sealedWays,
      sealedProblem: channels.sealedProblem,
      control,
      troubles: this.#deps.troubles(),
    };
  }

  /** Ends the probe and returns the hosts from which packets arrived. */
  close(): Promise<HeardReport> {
    return this.#enqueue(() => this.#end());
  }

  async #end(): Promise<HeardReport> {
    const open = this.#open;
    this.#open = null;
    open?.timer.cancel();
    open?.socket.close();
    await this.#remove();
    return open === null ? { plain: [], sealed: [] } : heardIn(open);
  }

  async #channels(plan: ProbePlan): Promise<Channels> {
    const underlay = await underlayOf(plan.self.addr);
    const { mtu, hasAddr } = underlay;
    const overhead = plan.self.addr.includes(":") ? VXLAN_OVERHEAD_V6 : VXLAN_OVERHEAD_V4;
    const plain: ProbeChannel = {
      device: "vxdoctor",
      localAddr: hasAddr ? plan.self.addr : null,
      port: plan.dataPathPort,
      mtu: mtu - overhead,
      overhead,
      innerAddr: plainInnerAddr,
      outerAddr: ({ addr }) => addr,
    };
    const facts = plan.encrypted ? await this.#deps.mesh() : null;
    const sealedProblem = plan.encrypted && facts === null ? (this.#deps.meshProblem() ?? "") : "";
    if (facts === null) return { plain, sealed: null, sealedProblem, underlay };
    const sealed: ProbeChannel = {
      device: "vxdoctors",
      localAddr: facts.addrOf(plan.self.index),
      port: ENCRYPTED_PORT,
      mtu: facts.mtu - VXLAN_OVERHEAD_V4,
      overhead: mtu - facts.mtu + VXLAN_OVERHEAD_V4,
      innerAddr: sealedInnerAddr,
      outerAddr: ({ index }) => facts.addrOf(index),
    };
    return { plain, sealed, sealedProblem, underlay };
  }

  async #make(plan: ProbePlan, { plain, sealed }: Channels): Promise<void> {
    const { commands } = this.#deps;
    await commands.run(["ip", "netns", "add", DOCTOR_NAMESPACE]);
    // Never split packets, and ignore reported MTUs (ip-sysctl).
    const key = "/proc/sys/net/ipv4/ip_no_pmtu_disc";
    const enter = ["nsenter", `--net=${NETNS_DIR}/${DOCTOR_NAMESPACE}`];
    await commands.run([...enter, "sh", "-e", "-c", `echo 2 >${key}`]);
    for (const channel of sealed === null ? [plain] : [plain, sealed]) {
      const { outside, inside } = channelLines(channel, plan);
      await commands.run(["ip", "-batch", "-"], text(outside));
      await commands.run(["ip", "-n", DOCTOR_NAMESPACE, "-batch", "-"], text(inside));
      const lines = forwardingLines(channel, plan);
      if (lines.length > 0) {
        await commands.run(["bridge", "-n", DOCTOR_NAMESPACE, "-batch", "-"], text(lines));
      }
    }
  }

  async #remove(): Promise<void> {
    const { commands } = this.#deps;
    const quietly = async (where: readonly string[], lines: readonly string[]): Promise<void> => {
      await commands
        .run(["ip", ...where, "-force", "-batch", "-"], text(lines))
        .catch((error: unknown) => this.#logError("nothing to remove", error));
    };
    const devices = ["vxdoctor", "vxdoctors"].map(device => `link del ${device}`);
    // Delete the devices first: the kernel removes the namespace late, and their VXLAN ids would stay
    // in use.
    await quietly(["-n", DOCTOR_NAMESPACE], devices);
    // An interrupted probe may not have moved its device there.
    await quietly([], [...devices, `netns del ${DOCTOR_NAMESPACE}`]);
  }

  #onMessage(open: OpenProbe, message: Uint8Array, from: RemoteInfo): void {
    const packet = decodeProbe(message);
    if (packet === null) return;
    if (packet.kind === "ack") {
      open.searches.get(from.address)?.acked(packet.size);
      return;
    }
    open.heard.add(from.address);
    const { index } = open.plan.self;
    const ack = encodeProbe({ kind: "ack", index, size: packet.size });
    open.socket.send(ack, from.port, from.address, error => {
      if (error !== null) this.#logError("an acknowledgement was not sent", error);
    });
  }

  /** Finds the largest packet that reaches each target. A round repeats its sizes in case of losses. */
  async #search(
    open: OpenProbe,
    channel: ProbeChannel,
    { targets, triedBytes }: Pick<LinkProbe, "targets"> & Pick<ProbeReport, "triedBytes">,
    signal: AbortSignal,
  ): Promise<readonly WayReport[]> {
    const firstTries = channel === open.channels.sealed ? FIRST_SEALED_TRIES : TRIES;
    const searches = targets.slice(0, MAX_PROBE_TARGETS).map(index => {
      const search = new SizeSearch(triedBytes - channel.overhead - INNER_HEADERS);
      const addr = channel.innerAddr(index);
      open.searches.set(addr, search);
      return { index, addr, search };
    });
    const unfinished = (): typeof searches =>
      searches.filter(({ search }) => search.sizes.length > 0);
    for (let round = 0; round < MAX_ROUNDS; round += 1) {
      const maxTries = round === 0 ? firstTries : TRIES;
      for (let tries = 0; tries < maxTries && unfinished().length > 0; tries += 1) {
        // The extra tries only wait for a handshake. A host that has acknowledged any size has had its
        // handshake, so its remaining sizes are simply too large.
        const isOver = tries >= TRIES && unfinished().every(({ search }) => search.reached > 0);
        if (isOver) break;
        for (const { addr, search } of unfinished()) this.#send(open, addr, search.sizes);
        await sleep(this.#deps.clock, TRY_MS, signal);
      }
      for (const { search } of searches) search.nextRound();
    }
    return searches.map(({ index, search }) => ({
      index,
      reachedBytes: search.reached === 0 ? 0 : search.reached + INNER_HEADERS + channel.overhead,
    }));
  }

  #send(open: OpenProbe, addr: string, sizes: readonly number[]): void {
    const { index } = open.plan.self;
    for (const size of sizes) {
      const probe = encodeProbe({ kind: "probe", index, size });
      open.socket.send(probe, PROBE_PORT, addr, error => {
        // Only log the error, because a broken link is a normal result of a probe.
        if (error !== null) this.#logError("a test packet was not sent", error);
      });
    }
  }

  /** Returns why the connection failed; empty if it succeeded. */
  #connectProblem(addr: string): Promise<string> {
    const at = addr.lastIndexOf(":");
    const host = addr.slice(0, at).replace(/^\[|\]$/g, "");
    return new Promise(resolve => {
      const socket = connect(Number(addr.slice(at + 1)), host);
      const done = (problem: string): void => {
        timer.cancel();
        socket.destroy();
        resolve(problem);
      };
      const timer = this.#deps.clock.setTimer("connect", CONNECT_TIMEOUT_MS, () =>
        done(`no answer within ${CONNECT_TIMEOUT_MS} ms`),
      );
      socket.on("connect", () => done(""));
      socket.on("error", error => done(error.message));
    });
  }

  #logError(what: string, error: unknown): void {
    this.#deps.logger.debug(what, { error: errorMessage(error) });
  }
}

function heardIn({ plan, channels, heard }: OpenProbe): HeardReport {
  const by = (channel: ProbeChannel | null): number[] =>
    plan.others
      .map(({ index }) => index)
      .filter(index => channel !== null && heard.has(channel.innerAddr(index)));
  return { plain: by(channels.plain), sealed: by(channels.sealed) };
}

function text(lines: readonly string[]): string {
  return `${lines.join("\n")}\n`;
}
