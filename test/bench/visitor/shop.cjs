// The program of the shop's containers: each request inserts a row, through an ordinary connection pool.
const http = require("node:http");
const { Pool } = require("pg");

const INSERT =
  "CREATE TABLE IF NOT EXISTS orders (at timestamptz); INSERT INTO orders VALUES (now())";
// A host without power closes no connection, so only the timeouts free the pool.
const pool = new Pool({
  host: process.env.DATABASE,
  user: "postgres",
  max: 10,
  connectionTimeoutMillis: 5_000,
  query_timeout: 5_000,
});
pool.on("error", error => console.error(`an idle connection has failed: ${error.message}`));

http
  .createServer((request, response) => {
    const end = status => response.writeHead(status, { "Access-Control-Allow-Origin": "*" }).end();
    // Without swarmd, a load balancer checks the program itself.
    if (request.method !== "POST") return end(200);
    pool.query(INSERT).then(
      () => end(201),
      () => end(500),
    );
  })
  .listen(80);
