import { createHash } from "node:crypto";
import { CACHE } from "../../lab/engines.ts";
import { importProgram } from "../../lab/programs.ts";
import { LOCKED, NAME, PASSWORD, REPLICAS, type SiteHosts, USER, untilServed } from "./sites.ts";

/**
 * Other proxies, as services of the same cluster. None keeps a log, each keeps a connection to the
 * containers for every client, and each checks passwords in its fastest way.
 */

/** Debian has no Traefik. This program needs the dynamic loader, which HAProxy's image has. */
const TRAEFIK = `${CACHE}/traefik/bin/traefik`;
/** Traefik takes the format from the name. */
const CONFIG = "/config.yaml";
/** Of `PASSWORD`. Caddy caches the result of the comparison. */
const BCRYPT = "$2b$04$Euuj1QvJnnNQO0SvyXyYTOEsGnKB5rqgoYwNwAK6INVJgvf9dfqLq";

export const PEERS = {
  HAProxy: {
    port: 8443,
    config: `defaults
  mode http
  timeout client 60s
  timeout server 60s
  timeout connect 3s
resolvers docker
  nameserver dns 127.0.0.11:53
  hold valid 10s
userlist users
  user ${USER} insecure-password ${PASSWORD}
frontend https
  bind :443 ssl crt /site.pem alpn h2,http/1.1
  http-request set-header X-Forwarded-For %[src]
  http-request auth if { ssl_fc_sni ${LOCKED} } !{ http_auth(users) }
  default_backend web
backend web
  server-template web ${REPLICAS} tasks.web:80 check resolvers docker init-addr none
`,
    run: ["haproxy:1", "haproxy", "-W", "-db", "-f", CONFIG],
  },
  Traefik: {
    port: 7443,
    config: `tls:
  certificates: [{certFile: /site.pem, keyFile: /site.pem}]
http:
  routers:
    shop: {rule: 'Host("${NAME}")', service: web, tls: {}}
    locked: {rule: 'Host("${LOCKED}")', service: web, tls: {}, middlewares: [users]}
  middlewares:
    users:
      basicAuth: {users: ["${USER}:{SHA}${createHash("sha1").update(PASSWORD).digest("base64")}"]}
  services:
    web:
      loadBalancer: {servers: [{url: "http://web:80"}]}
`,
    run: [
      ...["--mount", `type=bind,source=${TRAEFIK},target=/traefik,readonly`, "haproxy:1"],
      ...["/traefik", "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false"],
      ...["--entryPoints.https.address=:443", `--providers.file.filename=${CONFIG}`],
    ],
  },
  Caddy: {
    port: 9443,
    config: `{
  admin off
  auto_https off
}
(web) {
  tls /site.pem /site.pem
  reverse_proxy web:80 {
    transport http {
      keepalive_idle_conns_per_host 200
    }
  }
}
https://${NAME} {
  import web
}
https://${LOCKED} {
  basicauth {
    ${USER} ${BCRYPT}
  }
  import web
}
`,
    run: ["caddy:1", "caddy", "run", "--config", CONFIG, "--adapter", "caddyfile"],
  },
} as const;

export async function startPeers({ entry, visitors }: SiteHosts): Promise<void> {
  await importProgram("caddy", [entry], ["caddy:1"]);
  for (const [name, { port, config, run }] of Object.entries(PEERS)) {
    await entry.exec(["swarmd", "config", "create", name, "-"], { input: config });
    await entry.exec([
      ...["swarmd", "service", "create", "--detach", "--name", name, "--network", "shops"],
      ...["--constraint", "node.hostname==m1", "--config", `source=${name},target=${CONFIG}`],
      ...["--secret", "source=site,target=/site.pem"],
      ...["--publish", `mode=host,target=443,published=${port}`, ...run],
    ]);
  }
  for (const { port } of Object.values(PEERS)) await untilServed(visitors, port);
}
