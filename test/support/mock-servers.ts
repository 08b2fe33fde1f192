/** Servers outside the cluster, for hosts of a lab. */

/** A script for Node.js that listens at its first argument, and answers each question with its second. */
export const NAME_SERVER = `const socket = require("node:dgram").createSocket("udp4");
socket.on("message", (query, { port, address }) => {
  const question = query.subarray(12, query.indexOf(0, 12) + 5);
  const [head, record] = ["81800001000100000000", "c00c00010001000000000004"];
  const parts = [query.subarray(0, 2), Buffer.from(head, "hex"), question, Buffer.from(record, "hex")];
  socket.send([...parts, Buffer.from(process.argv[2].split("."))], port, address);
}).bind(53, process.argv[1]);`;

/** The command returns at once, and its program runs until the host ends. */
export function inBackground(...command: readonly string[]): readonly string[] {
  return ["setsid", "-f", "sh", "-c", 'exec "$@" >/dev/null 2>&1', "sh", ...command];
}
