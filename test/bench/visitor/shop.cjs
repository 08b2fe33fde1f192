// The program of the shop's containers: each request inserts a row. Debian's Node.js has no client for
// PostgreSQL, and one statement without a password needs little of the protocol.
const net = require("node:net");
const http = require("node:http");

const TIMEOUT_MS = 2_000;
const INSERT =
  "CREATE TABLE IF NOT EXISTS orders (at timestamptz); INSERT INTO orders VALUES (now())\0";
const idle = [];

function message(head, body) {
  const length = Buffer.alloc(4);
  length.writeInt32BE(4 + body.length);
  return Buffer.concat([Buffer.from(head), length, Buffer.from(body)]);
}

/** Resolves with the answer, which ends when the server is ready for the next query. */
function ask(socket, bytes) {
  return new Promise((resolve, reject) => {
    let answer = "";
    const timer = setTimeout(() => socket.destroy(), TIMEOUT_MS);
    socket.removeAllListeners("data").removeAllListeners("close");
    socket.on("close", () => reject(new Error("the database does not answer")));
    socket.on("data", chunk => {
      answer += chunk;
      if (!answer.endsWith("Z\0\0\0\x05I")) return;
      clearTimeout(timer);
      resolve(answer);
    });
    socket.write(bytes);
  });
}

async function order() {
  let socket = idle.pop();
  if (socket === undefined || socket.destroyed) {
    socket = net.connect(5432, process.env.DATABASE);
    socket.on("error", () => socket.destroy());
    await ask(socket, message("", "\0\x03\0\0user\0postgres\0\0"));
  }
  const answer = await ask(socket, message("Q", INSERT));
  idle.push(socket);
  if (!answer.includes("INSERT 0 1")) throw new Error(answer);
}

http
  .createServer((request, response) => {
    const end = status => response.writeHead(status, { "Access-Control-Allow-Origin": "*" }).end();
    // Without swarmd, a load balancer checks the program itself.
    if (request.method !== "POST") return end(200);
    order().then(
      () => end(201),
      () => end(500),
    );
  })
  .listen(80);
