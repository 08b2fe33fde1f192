import { createHash } from "node:crypto";
import { appendFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createHttp2Server, type ServerHttp2Stream } from "node:http2";
import { hostname } from "node:os";

/**
 * The program in the containers behind the edge. HTTP and WebSockets are at port 8080, gRPC at 8081. Each
 * answer begins with the container's host name. Then come the headers of the request, or a long connection
 * repeats what it gets.
 */

/** RFC 6455 section 1.3. */
const WEBSOCKET_ID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/** Requests that are being answered get this time after the stop signal. */
const GRACE_MS = 1_000;
/** A folder in which each POST is noted. */
const { POSTS } = process.env;
const GREETING = `${hostname()}\n`;

const web = createServer((request, response) => {
  const { method, url = "", headers, socket } = request;
  if (POSTS !== undefined && method === "POST")
    appendFileSync(`${POSTS}/${hostname()}`, `${url}\n`);
  request.resume();
  request.on("end", () => {
    if (url.startsWith("/abort")) socket.destroy();
    else response.end(GREETING + JSON.stringify(headers));
  });
});
web.on("upgrade", (request, socket) => {
  const key = `${request.headers["sec-websocket-key"]}${WEBSOCKET_ID}`;
  const lines = [
    "HTTP/1.1 101 Switching Protocols",
    "Upgrade: websocket",
    "Connection: Upgrade",
    `Sec-WebSocket-Accept: ${createHash("sha1").update(key).digest("base64")}`,
  ];
  socket.on("error", () => socket.destroy());
  socket.write(`${lines.join("\r\n")}\r\n\r\n${GREETING}`);
  socket.pipe(socket);
});

const grpc = createHttp2Server();
grpc.on("stream", (stream: ServerHttp2Stream) => {
  stream.on("error", () => stream.destroy());
  stream.respond({ ":status": 200, "content-type": "application/grpc" });
  stream.write(GREETING);
  stream.pipe(stream);
});

process.on("SIGTERM", () => {
  web.close();
  grpc.close();
  setTimeout(() => process.exit(0), GRACE_MS);
});
web.listen(8080);
grpc.listen(8081);
