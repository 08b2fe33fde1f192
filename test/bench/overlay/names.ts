import { must } from "../../lab/run.ts";
import { enter, type Place } from "./places.ts";

/** Measures look-ups of a service's name in a container. */

const LOOKUPS = 3_000;

/** Asks one question after the other. */
const CLIENT = `
const [server, name, count] = JSON.parse(process.argv[1]);
const socket = require("node:dgram").createSocket("udp4");
const labels = name.split(".").flatMap(l => [l.length, ...Buffer.from(l)]);
const times = []; let id = 0, since = 0; const start = performance.now();
const ask = () => { id += 1; since = performance.now();
  socket.send(Buffer.from([id >> 8 & 255, id & 255, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, ...labels, 0, 0, 1, 0, 1]), 53, server); };
socket.on("message", answer => {
  if (answer[7] !== 1) throw new Error(server + " does not know " + name);
  times.push(performance.now() - since);
  if (times.length < count) return ask();
  times.sort((a, b) => a - b);
  const at = part => times[Math.floor(count * part)];
  console.log(JSON.stringify({ perS: count / (performance.now() - start) * 1000, p50Ms: at(0.5), p99Ms: at(0.99) }));
  process.exit(); });
ask();
`;

export interface Speed {
  readonly perS: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

interface Question {
  readonly from: Place;
  readonly server: string;
  readonly name: string;
}

/** The name server that programs in the container ask first. */
export async function resolverOf({ host, pid }: Place): Promise<string> {
  const text = await host.exec(["cat", `/proc/${pid}/root/etc/resolv.conf`]);
  const server = /^nameserver\s+(\S+)/m.exec(text)?.[1];
  if (server === undefined) throw new Error(`a container has no name server: ${text}`);
  return server;
}

export async function ask({ from, server, name }: Question): Promise<Speed> {
  const what = JSON.stringify([server, name, LOOKUPS]);
  const command = enter(from, [process.execPath, "-e", CLIENT, what]);
  return JSON.parse(await must(from.host.name, command)) as Speed;
}
