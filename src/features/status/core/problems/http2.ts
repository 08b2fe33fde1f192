import { listed } from "../../../../base/text.ts";
import type { Problem } from "../../../../model/answers/problem.ts";
import { hostnameOf } from "../../../../model/state/rows.ts";
import type { StateView } from "../../../../model/state/view.ts";
import { HTTP2_SINCE } from "../../../edge/core/haproxy.ts";

/** One note for all hosts whose HAProxy offers HTTP/2 only for gRPC, while any site has a certificate. */
export function http2Notes(view: StateView): readonly Problem[] {
  const hosts = view
    .table("nodes")
    .unordered()
    .filter(({ description }) => description?.lacksHttp2)
    .map(hostnameOf)
    .sort();
  if (hosts.length === 0 || view.table("certificates").size === 0) return [];
  return [
    {
      key: "http2",
      kind: "http2",
      level: "note",
      text: `Sites without gRPC have only HTTP/1.1 on ${listed(hosts)}`,
      detail:
        "with HTTP/2, this HAProxy can pass a cut response as complete. " +
        `HAProxy ${HTTP2_SINCE}.0, as in Debian 13, brings HTTP/2 back`,
      command: `swarmd host ssh ${hosts[0]} /usr/sbin/haproxy -v`,
      link: "#/hosts",
      owner: "",
    },
  ];
}
