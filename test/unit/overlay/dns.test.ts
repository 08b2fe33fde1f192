import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { connect, createServer, type Server } from "node:net";
import { networkInterfaces } from "node:os";
import { join } from "node:path";
import t, { type Test } from "tap";
import type { Clock } from "../../../src/base/clock.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRng } from "../../../src/base/rng.ts";
import {
  type Answer,
  encodeAnswer,
  encodeName,
  parseQuery,
  RCODE,
  rcodeOf,
  TYPE,
} from "../../../src/overlay/core/dns-message.ts";
import { DnsServer } from "../../../src/overlay/names/dns-server.ts";
import { HOST_SERVERS, MAX_IN_FLIGHT, Upstream } from "../../../src/overlay/names/dns-upstream.ts";
import { EngineNames, type EngineNamesDeps } from "../../../src/overlay/names/engine-names.ts";
import { engineSearchSettings, HostResolver } from "../../../src/overlay/names/host-resolver.ts";
import { realClock } from "../../../src/system/real.ts";
import { eventually } from "../../support/eventually.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { drive, elapse } from "../../support/virtual-run.ts";

/** Tests the name server of a network on real sockets, with another name server behind it. */

const HOME = "127.0.0.1";

function query(name: string, id = 7): Uint8Array {
  return Uint8Array.from([0, id, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, ...encodeName(name), 0, 1, 0, 1]);
}

function bound(): Promise<Socket> {
  return new Promise(resolve => {
    const socket = createSocket("udp4");
    socket.bind(0, HOME, () => resolve(socket));
  });
}

function listening(port: number): Promise<Server> {
  return new Promise(resolve => {
    const server = createServer();
    server.listen(port, HOME, () => resolve(server));
  });
}

function portOf(server: Server): number {
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : 0;
}

function address(addr: string): Answer {
  return { rcode: RCODE.ok, ttlS: 1, records: [{ type: TYPE.a, addr }] };
}

function newUpstream(port: number, clock: Clock = realClock): Upstream {
  const host = { nameservers: async () => [HOME] };
  return new Upstream({ port }, { clock, logger: silentLogger, host });
}

function newEngine(
  askResolver: NonNullable<EngineNamesDeps["askResolver"]>,
  clock: Clock = realClock,
): EngineNames {
  const { signal } = new AbortController();
  return new EngineNames({ askResolver, clock, rng: new SeededRng(1), signal });
}

async function askUdp(port: number, message: Uint8Array): Promise<Buffer> {
  const socket = await bound();
  try {
    return await new Promise<Buffer>(resolve => {
      socket.on("message", resolve);
      socket.send(message, port, HOME);
    });
  } finally {
    socket.close();
  }
}

function askTcp(port: number, messages: readonly Uint8Array[]): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, HOME);
    const chunks: Buffer[] = [];
    socket.on("error", reject);
    socket.on("data", (chunk: Buffer) => {
      chunks.push(chunk);
      const all = Buffer.concat(chunks);
      if (all.length >= messages.length * 2 && all.at(-1) === 9) {
        socket.destroy();
        resolve(all);
      }
    });
    const framed = messages.flatMap(message => [Buffer.from([0, message.length]), message]);
    // In pieces, as they may arrive.
    const whole = Buffer.concat(framed);
    socket.write(whole.subarray(0, 3));
    socket.write(whole.subarray(3));
  });
}

t.test("a network's name server", async t => {
  const [udp, upstreamUdp] = [await bound(), await bound()];
  const tcp = await listening(0);
  upstreamUdp.on("message", (message, from) => {
    const asked = parseQuery(message);
    if (asked === null || asked.name === "silent") return;
    upstreamUdp.send(encodeAnswer(asked, address("192.0.2.9")), from.port, from.address);
  });
  const upstream = newUpstream(upstreamUdp.address().port);
  const server = new DnsServer(
    { udp, tcp },
    {
      upstream,
      engine: newEngine(() => Promise.reject(new Error("a plain container has asked before"))),
      clock: realClock,
      logger: silentLogger,
      askerOf: addr => ({
        answer: asked => (asked.name === "web" && addr === HOME ? address("10.0.1.9") : null),
        sandbox: null,
        nameservers: internal ? [] : [HOME],
      }),
    },
  );
  let internal = false;
  t.teardown(() => {
    server.close();
    upstreamUdp.close();
  });
  const { port } = udp.address();
  t.strictSame([...(await askUdp(port, query("web"))).subarray(-4)], [10, 0, 1, 9]);
  const other = await askUdp(port, query("example.com", 9));
  t.strictSame(
    [...other.subarray(-4)],
    [192, 0, 2, 9],
    "the answer of the other name server is passed on",
  );
  t.equal(other[1], 9, "the answer has the id of the question");
  const both = await askTcp(portOf(tcp), [query("web", 1), query("web", 2)]);
  t.strictSame(
    [both[3], both[both.length / 2 + 3]],
    [1, 2],
    "two questions on one connection get their answers",
  );
  internal = true;
  const refused = await askUdp(port, query("example.com"));
  t.equal(
    (refused[3] ?? 0) & 0xf,
    RCODE.servFail,
    "a container of internal networks cannot ask other name servers",
  );
  t.strictSame([...(await askUdp(port, query("web"))).subarray(-4)], [10, 0, 1, 9]);
});

t.test("tasks also get the names that only their Engine knows", async t => {
  const [udp, tcp] = [await bound(), await listening(0)];
  const outside = await aNameServer(t, HOME, 0, address("192.0.2.9"));
  const clock = new VirtualClock();
  const asked: string[] = [];
  const engine = newEngine(async (sandbox, message) => {
    const name = parseQuery(message)?.name ?? "";
    asked.push(`${name} ${sandbox}`);
    if (name === "lost") throw new Error("the Engine is away");
    const known = parseQuery(message);
    if (name === "plain" && known !== null) return encodeAnswer(known, address("10.0.1.7"));
    // The Engine sends the question on to the server that asks it.
    return askUdp(udp.address().port, message);
  }, clock);
  const server = new DnsServer(
    { udp, tcp },
    {
      engine,
      clock: realClock,
      logger: silentLogger,
      upstream: newUpstream(outside.port),
      askerOf: () => ({ answer: () => null, sandbox: "/netns/one", nameservers: [HOME] }),
    },
  );
  t.teardown(() => server.close());
  const ask = async (name: string): Promise<string> => {
    const answer = await askUdp(udp.address().port, query(name, 9));
    return `${answer[1]} ${rcodeOf(answer)} ${answer.subarray(-4).join(".")}`;
  };
  t.equal(await ask("plain"), "9 0 10.0.1.7");
  t.equal(await ask("example.com"), "9 0 192.0.2.9", "neither knows it, so others are asked");
  t.equal(await ask("example.com"), "9 0 192.0.2.9");
  t.strictSame(asked, ["plain /netns/one", "example.com /netns/one"]);
  t.match(await ask("lost"), `9 ${RCODE.refused}`, "the program asks its next server");
  await clock.advance(1_000);
  await ask("example.com");
  t.equal(asked.length, 4, "after a second, the Engine may know the name");
});

t.test("a server that hands over answers its open questions first", async t => {
  const [udp, tcp] = [await bound(), await listening(0)];
  const clock = new VirtualClock();
  const known = Promise.withResolvers<Uint8Array>();
  const server = new DnsServer(
    { udp, tcp },
    {
      engine: { ask: () => known.promise, isReturned: () => false },
      clock,
      logger: silentLogger,
      upstream: newUpstream(0),
      askerOf: () => ({ answer: () => null, sandbox: "/netns/one", nameservers: [] }),
    },
  );
  const answer = askUdp(udp.address().port, query("slow"));
  await once(udp, "message");
  const drained = server.drain();
  await elapse(clock, 500);
  known.resolve(Uint8Array.of(7));
  t.strictSame([...(await answer)], [7]);
  await drive(clock, drained);
  t.throws(() => udp.address(), "then it closes");
});

/** A DNS server on an address of this machine. It answers with the code, or never for null. */
async function aNameServer(
  t: Test,
  host: string,
  port: number,
  reply: Answer | null,
): Promise<{ readonly port: number; readonly asked: () => number }> {
  const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
  await new Promise<void>(resolve => socket.bind(port, host, resolve));
  t.teardown(() => socket.close());
  let asked = 0;
  socket.on("message", (message, from) => {
    asked += 1;
    const query = parseQuery(message);
    if (query === null || reply === null) return;
    socket.send(encodeAnswer(query, reply), from.port, from.address);
  });
  return { port: socket.address().port, asked: () => asked };
}

function failure(rcode: number): Answer {
  return { rcode, ttlS: 0, records: [] };
}

t.test("the next name server is asked after one that cannot answer", async t => {
  const good = await aNameServer(t, HOME, 0, address("192.0.2.1"));
  const { port } = good;
  const refusing = await aNameServer(t, "127.0.0.2", port, failure(RCODE.refused));
  await aNameServer(t, "127.0.0.3", port, failure(RCODE.servFail));
  await aNameServer(t, "127.0.0.4", port, failure(RCODE.nxDomain));
  await aNameServer(t, "127.0.0.5", port, null);
  const upstream = newUpstream(port);
  const ask = async (...servers: readonly string[]): Promise<string> => {
    const answer = await upstream.ask(query("x"), "udp", servers);
    return answer === null ? "nothing" : `${rcodeOf(answer)} ${answer.slice(-4).join(".")}`;
  };
  t.equal(await ask("127.0.0.2", HOME), "0 192.0.2.1", "after a refusal the next server is asked");
  t.equal(refusing.asked(), 1);
  t.equal(await ask("127.0.0.3", HOME), "0 192.0.2.1", "after a failure the next server is asked");
  t.equal(
    await ask("255.255.255.255", HOME),
    "0 192.0.2.1",
    "after a server without a route the next one is asked",
  );
  t.equal(
    await ask("127.0.0.9", HOME),
    "0 192.0.2.1",
    "after a server that does not run the next one is asked",
  );
  t.equal(
    await ask("127.0.0.5", HOME),
    "0 192.0.2.1",
    "after a silent server the next one is asked",
  );
  t.match(await ask("127.0.0.4", HOME), /^3 /, "the answer that a name does not exist is final");
  t.match(
    await ask("127.0.0.3", "127.0.0.2"),
    /^5 /,
    "if all servers fail, the client gets the last failure",
  );
  t.equal(await ask("127.0.0.9"), "nothing");
  t.equal(await ask(), "nothing");
});

t.test("questions for silent name servers take no place from those for others", async t => {
  const good = await aNameServer(t, HOME, 0, address("192.0.2.1"));
  const silence = Promise.withResolvers<readonly string[]>();
  const host = { nameservers: () => silence.promise };
  const deps = { clock: realClock, logger: silentLogger, host };
  const upstream = new Upstream({ port: good.port }, deps);
  const waiting = Array.from({ length: MAX_IN_FLIGHT }, () =>
    upstream.ask(query("x"), "udp", [HOST_SERVERS]),
  );
  t.equal(await upstream.ask(query("x"), "udp", [HOST_SERVERS]), null, "too many wait already");
  const answer = await upstream.ask(query("x"), "udp", [HOME]);
  t.strictSame([...(answer ?? []).slice(-4)], [192, 0, 2, 1]);
  silence.resolve([]);
  await Promise.all(waiting);
});

t.test("three silent name servers are given up before the container gives up", async t => {
  const clock = new VirtualClock();
  const first = await aNameServer(t, HOME, 0, null);
  const others = [
    await aNameServer(t, "127.0.0.2", first.port, null),
    await aNameServer(t, "127.0.0.3", first.port, null),
  ];
  const upstream = newUpstream(first.port, clock);
  const answer = upstream.ask(query("x"), "udp", [HOME, "127.0.0.2", "127.0.0.3"]);
  for (const [i, server] of [first, ...others].entries()) {
    await eventually(() => server.asked() === 1, { what: `a question for server ${i + 1}` });
    await clock.advance(1_300);
  }
  t.equal(await answer, null);
  t.ok(clock.monoMs() < 4_000);
});

const NO_IPV6 = !Object.values(networkInterfaces()).some(all =>
  all?.some(one => one.address === "::1"),
);

t.test("an IPv6 name server can be written in any form", { skip: NO_IPV6 }, async t => {
  const { port } = await aNameServer(t, "::1", 0, address("192.0.2.1"));
  const answer = await newUpstream(port).ask(query("x"), "udp", ["0:0:0:0:0:0:0:1"]);
  t.strictSame([...(answer ?? []).slice(-4)], [192, 0, 2, 1]);
});

t.test("the host's name servers are read again when they change", async t => {
  const clock = new VirtualClock();
  const path = join(t.testdir({}), "resolv.conf");
  const host = new HostResolver({ clock }, path);
  t.strictSame(
    await host.nameservers(),
    ["127.0.0.1"],
    "without resolv.conf, the host itself is asked",
  );
  const text =
    "# a comment\nsearch corp.example\nnameserver 192.0.2.53\n nameserver\tfe80::1%eth0 \n";
  await writeFile(path, `${text}nameserver dns.example\n#nameserver 192.0.2.54\n`);
  await clock.advance(1_000);
  t.strictSame(await host.nameservers(), ["192.0.2.53", "fe80::1%eth0"]);
  await writeFile(path, "options edns0\n");
  await clock.advance(1_000);
  t.strictSame(
    await host.nameservers(),
    ["127.0.0.1"],
    "without an entry in resolv.conf, the host itself is asked",
  );
});

t.test("questions that come together after the start get the host's DNS servers", async t => {
  const path = join(t.testdir({ "resolv.conf": "nameserver 192.0.2.53\n" }), "resolv.conf");
  const host = new HostResolver({ clock: new VirtualClock() }, path);
  const both = await Promise.all([host.nameservers(), host.nameservers()]);
  t.strictSame(both, [["192.0.2.53"], ["192.0.2.53"]]);
});

t.test("the last list of search domains counts, as for the host's own programs", async t => {
  const dir = t.testdir({
    "domain.conf": "domain home.test\nnameserver 192.0.2.53\n",
    "both.conf": "domain home.test\nsearch lan.test corp.test\nsearch\n",
  });
  const searchIn = async (name: string): Promise<readonly string[]> =>
    (await engineSearchSettings(join(dir, "none.json"), join(dir, name))).search;
  t.strictSame(await searchIn("domain.conf"), ["home.test"]);
  t.strictSame(await searchIn("both.conf"), ["lan.test", "corp.test"]);
});

t.test("the Engine's own search domains win over those of the host", async t => {
  const dir = t.testdir({
    "resolv.conf": "search home lan\noptions edns0\n",
    "daemon.json": '{ "dns-search": ["corp.test"] }',
  });
  const host = join(dir, "resolv.conf");
  const both = await engineSearchSettings(join(dir, "daemon.json"), host);
  t.strictSame(both, { search: ["corp.test"], options: ["edns0"] });
  const { search } = await engineSearchSettings(join(dir, "absent"), host);
  t.strictSame(search, ["home", "lan"]);
});
