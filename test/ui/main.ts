import { PageCluster } from "../support/page-cluster.ts";

/**
 * Starts a simulated cluster with a socket, to try out `swarmd ui`: `node test/ui/main.ts [hosts]
 * [tasks]`.
 */
const [hosts = 5, tasks = 60] = process.argv.slice(2).map(Number);
const cluster = await PageCluster.start({ hosts, tasks, hasTrouble: true });
process.stdout.write(`dist/swarmd.js -H unix://${cluster.socketPath} ui\n`);
process.once("SIGINT", () => void cluster.close());
process.once("SIGTERM", () => void cluster.close());
