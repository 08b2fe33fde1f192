import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { closeSync, fstatSync, openSync, writeSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer, isIPv6, type Server, Socket } from "node:net";
import { constants } from "node:os";
import { setImmediate } from "node:timers/promises";
import { getSystemErrorMap } from "node:util";
import { errorMessage, SwarmError } from "../../base/errors.ts";

/**
 * Sockets in the network namespaces of containers and overlay networks. The kernel creates a socket in the
 * namespace of the calling thread, and the socket stays there. Node.js cannot change its namespace, so
 * these functions call the C library. A namespace is given by a file, such as /proc/PID/ns/net.
 *
 * The main thread briefly enters a container's namespace for each socket. In that moment, /proc/net and
 * /proc/PID/ns/net of the daemon show the container's network. So other programs and threads must use
 * `homeNamespace` and `readHostRoutes` to get the host's.
 */

/** Constants of Linux, which are equal on all processors that swarmd supports. */
const CLONE_NEWNET = 0x40000000;
const AF_INET = 2;
const AF_INET6 = 10;
const AF_NETLINK = 16;
const SOCK_STREAM = 1;
const SOCK_DGRAM = 2;
const SOCK_RAW = 3;
const IPPROTO_RAW = 255;
const MSG_DONTWAIT = 0x40;
const SOCK_CLOEXEC = 0x80000;
const SOL_SOCKET = 1;
const SO_REUSEADDR = 2;
const SO_REUSEPORT = 15;

/** The size of struct sockaddr_in (ip(7)), and the offsets of its port and its address. */
const SOCKADDR_BYTES = 16;
const PORT_AT = 2;
const ADDRESS_AT = 4;

/** The same for struct sockaddr_in6 (ipv6(7)). */
const SOCKADDR6_BYTES = 28;
const ADDRESS6_AT = 8;

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** Functions of the C library return a negative number on failure. */
interface CLibrary {
  readonly setns: (namespace: number, type: number) => number;
  readonly socket: (family: number, type: number, protocol: number) => number;
  readonly setsockopt: (
    ...args: [socket: number, level: number, name: number, value: Int32Array, size: number]
  ) => number;
  readonly bind: (socket: number, address: Uint8Array, size: number) => number;
  readonly sendto: (
    ...args: [
      socket: number,
      data: Uint8Array,
      size: number,
      flags: number,
      to: Uint8Array,
      toSize: number,
    ]
  ) => number;
  readonly recv: (socket: number, data: Uint16Array, size: number, flags: number) => number;
  readonly errno: () => number;
}

/** Loaded on first use, because the command line needs none of it. */
const loaded: { library?: Promise<CLibrary>; home?: number } = {};

/** A file descriptor for the host's namespace. The first call must come before the thread enters another. */
function home(): number {
  loaded.home ??= openSync("/proc/thread-self/ns/net", "r");
  return loaded.home;
}

/** Returns a file that names the host's network namespace to other programs. */
export function homeNamespace(): string {
  return `/proc/${process.pid}/fd/${home()}`;
}

/**
 * Returns the host's IPv4 routes as in /proc/net/route. The file is read by a thread of the pool, which
 * never leaves the host's namespace. Without /proc, the text is empty.
 */
export function readHostRoutes(): Promise<string> {
  return readFile("/proc/thread-self/net/route", "utf8").catch(() => "");
}

function cLibrary(): Promise<CLibrary> {
  loaded.library ??= loadLibrary();
  return loaded.library;
}

async function loadLibrary(): Promise<CLibrary> {
  const { default: koffi } = await import("koffi");
  const library = koffi.load(null);
  return {
    setns: library.func("int setns(int, int)"),
    socket: library.func("int socket(int, int, int)"),
    setsockopt: library.func("int setsockopt(int, int, int, const void *, uint32_t)"),
    bind: library.func("int bind(int, const void *, uint32_t)"),
    sendto: library.func("long sendto(int, const void *, size_t, int, const void *, uint32_t)"),
    recv: library.func("long recv(int, _Out_ void *, size_t, int)"),
    errno: koffi.errno,
  };
}

/** Connects to a TCP port from inside the namespace. The socket allows half-open connections. */
export async function connectTcp(
  namespace: string,
  { host, port }: Endpoint,
  signal: AbortSignal,
): Promise<Socket> {
  const library = await cLibrary();
  signal.throwIfAborted();
  const fd = newSocket(library, namespace, isIPv6(host) ? AF_INET6 : AF_INET, SOCK_STREAM);
  const socket = new Socket({ fd, readable: true, writable: true, allowHalfOpen: true });
  socket.connect({ host, port });
  try {
    await once(socket, "connect", { signal });
  } catch (error) {
    socket.destroy();
    signal.throwIfAborted();
    throw error;
  }
  return socket;
}

/** Listens on an IPv4 address. Throws failed_precondition if that is impossible. */
export async function listenTcp(namespace: string, endpoint: Endpoint): Promise<Server> {
  const fd = boundSocket(await cLibrary(), namespace, SOCK_STREAM, endpoint);
  const server = createServer().listen({ fd });
  await once(server, "listening");
  return server;
}

/**
 * Binds a UDP socket to an IPv4 address. Throws failed_precondition if that is impossible. The socket
 * can send only to IP addresses: skipping the name look-up saves a tenth of the time of each answer.
 */
export async function bindUdp(namespace: string, endpoint: Endpoint): Promise<UdpSocket> {
  const fd = boundSocket(await cLibrary(), namespace, SOCK_DGRAM, endpoint);
  const socket = createSocket({ type: "udp4", lookup: (addr, _, done) => done(null, addr, 4) });
  const listening = once(socket, "listening");
  socket.bind({ fd });
  await listening;
  return socket;
}

/** Sends raw IP packets, headers included (raw(7)). Failures to send are ignored, like any packet loss. */
export async function sendPackets(
  namespace: string,
  packets: readonly Uint8Array[],
): Promise<void> {
  const library = await cLibrary();
  // The first four bits of a packet are its IP version.
  for (const [isV6, some] of Map.groupBy(packets, ([first = 0]) => first >> 4 === 6)) {
    const fd = newSocket(library, namespace, isV6 ? AF_INET6 : AF_INET, SOCK_RAW, IPPROTO_RAW);
    const to = socketAddress(isV6 ? AF_INET6 : AF_INET);
    for (const packet of some) {
      // Copy the destination address from the packet's header.
      if (isV6) to.set(packet.subarray(24, 40), ADDRESS6_AT);
      else to.set(packet.subarray(16, 20), ADDRESS_AT);
      library.sendto(fd, packet, packet.length, MSG_DONTWAIT, to, to.length);
      await setImmediate();
    }
    closeSync(fd);
  }
}

/** A netlink(7) subscription to the kernel's events in one namespace. It keeps the namespace alive. */
export interface Subscription {
  /**
   * Returns the first 32 bytes of the next event without waiting; null if there is none. The bytes are all
   * zero if the kernel has dropped events. The next call overwrites the array.
   */
  next(): Uint16Array | null;
  close(): void;
}

export async function subscribe(
  namespace: string,
  protocol: number,
  groups: readonly number[],
): Promise<Subscription> {
  const library = await cLibrary();
  const fd = newSocket(library, namespace, AF_NETLINK, SOCK_RAW, protocol);
  // struct sockaddr_nl: the family, a port id that the kernel chooses, and a bit for each group.
  const { buffer, byteLength } = Uint32Array.of(
    0,
    0,
    groups.reduce((mask, group) => mask | (1 << (group - 1)), 0),
  );
  new Uint16Array(buffer)[0] = AF_NETLINK;
  if (library.bind(fd, new Uint8Array(buffer), byteLength) < 0) {
    const error = systemError(library.errno());
    closeSync(fd);
    throw error;
  }
  const head = new Uint16Array(16);
  const next = (): Uint16Array | null => {
    if (library.recv(fd, head.fill(0), head.byteLength, MSG_DONTWAIT) >= 0) return head;
    const errno = library.errno();
    if (errno === constants.errno.EAGAIN) return null;
    if (errno === constants.errno.ENOBUFS) return head;
    throw systemError(errno);
  };
  return { next, close: () => closeSync(fd) };
}

function socketAddress(family: number): Buffer {
  const address = Buffer.alloc(family === AF_INET ? SOCKADDR_BYTES : SOCKADDR6_BYTES);
  // The family is in native byte order.
  address.set(new Uint8Array(new Uint16Array([family]).buffer));
  return address;
}

function boundSocket(
  library: CLibrary,
  namespace: string,
  type: number,
  endpoint: Endpoint,
): number {
  try {
    const fd = newSocket(library, namespace, AF_INET, type);
    try {
      bindSocket(library, fd, type, endpoint);
    } catch (error) {
      closeSync(fd);
      throw error;
    }
    return fd;
  } catch (error) {
    const what = `cannot listen on ${endpoint.host}:${endpoint.port} in ${namespace}`;
    throw new SwarmError("failed_precondition", `${what}: ${errorMessage(error)}`, {}, error);
  }
}

/**
 * Binds the socket so that two processes can share the port, and one can take over from the other
 * without a gap. The UDP socket that was bound last gets all datagrams. TCP listeners share the
 * connections.
 */
function bindSocket(library: CLibrary, fd: number, type: number, { host, port }: Endpoint): void {
  const address = socketAddress(AF_INET);
  address.writeUInt16BE(port, PORT_AT);
  address.set(host.split(".").map(Number), ADDRESS_AT);
  const yes = new Int32Array([1]);
  const options = type === SOCK_STREAM ? [SO_REUSEADDR, SO_REUSEPORT] : [SO_REUSEADDR];
  const isBound =
    options.every(name => library.setsockopt(fd, SOL_SOCKET, name, yes, yes.byteLength) >= 0) &&
    library.bind(fd, address, address.byteLength) >= 0;
  if (!isBound) throw systemError(library.errno());
}

/**
 * Enters the namespace, creates a socket there, and switches back. It is synchronous, because nothing
 * else may run on this thread in between.
 */
function newSocket(
  library: CLibrary,
  path: string,
  family: number,
  type: number,
  protocol = 0,
): number {
  const host = home();
  const namespace = openSync(path, "r");
  try {
    // Skip `setns` for the host's own namespace, which then needs no privileges.
    const isHome = fstatSync(namespace).ino === fstatSync(host).ino;
    if (!isHome && library.setns(namespace, CLONE_NEWNET) < 0) throw systemError(library.errno());
    const fd = library.socket(family, type | SOCK_CLOEXEC, protocol);
    const errno = library.errno();
    if (!isHome && library.setns(host, CLONE_NEWNET) < 0) endProcess(library.errno());
    if (fd < 0) throw systemError(errno);
    return fd;
  } finally {
    closeSync(namespace);
  }
}

/** Aborts the process. Stuck in a container's namespace, it would serve and connect to the wrong hosts. */
function endProcess(errno: number): never {
  const why = systemError(errno).message;
  try {
    writeSync(process.stderr.fd, `swarmd ends: it cannot return to the host's network: ${why}\n`);
  } finally {
    process.abort();
  }
}

function systemError(errno: number): Error {
  const [code, text] = getSystemErrorMap().get(-errno) ?? [`errno ${errno}`, "unknown error"];
  return Object.assign(new Error(`${code}: ${text}`), { code });
}
