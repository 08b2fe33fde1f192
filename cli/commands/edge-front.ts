import type { Command } from "commander";
import { HEALTH_PATH } from "../../src/model/state/edge.ts";
import type { EdgeFront } from "../../src/model/state/rows.ts";
import { offSwitch } from "../argv.ts";

/** The flags of `edge on` for a load balancer or a CDN in front of the hosts. */

export interface FrontFlags {
  readonly trusted?: string;
  readonly proxyProtocol?: boolean;
  readonly proxyProtocolOff?: boolean;
  readonly trustedOnly?: boolean;
  readonly trustedOnlyOff?: boolean;
  readonly certificates?: boolean;
  readonly compression?: boolean;
}

interface FrontSettings {
  readonly Trusted?: readonly string[];
  readonly ProxyProtocol?: boolean;
  readonly TrustedOnly?: boolean;
  readonly NoCertificates?: boolean;
  readonly NoCompression?: boolean;
}

export function addFrontFlags(command: Command): Command {
  return command
    .option(
      "--trusted <networks>",
      "proxies in front: comma-separated CIDRs or cloudflare; '' for none",
    )
    .option("--proxy-protocol", "these proxies send the PROXY protocol (true|false)")
    .addOption(offSwitch("proxy-protocol"))
    .option("--trusted-only", "refuse requests that do not come through them (true|false)")
    .addOption(offSwitch("trusted-only"))
    .option("--certificates", "order certificates again")
    .option("--no-certificates", "order no certificates, because a proxy in front ends TLS")
    .option("--compression", "compress responses again")
    .option("--no-compression", "compress no responses");
}

/** The settings that the flags name. */
export function frontSettings(flags: FrontFlags): FrontSettings {
  const { trusted, certificates, compression } = flags;
  const ProxyProtocol = flags.proxyProtocolOff ? false : flags.proxyProtocol;
  const TrustedOnly = flags.trustedOnlyOff ? false : flags.trustedOnly;
  return {
    ...(trusted !== undefined && {
      Trusted: trusted.split(/[\s,]+/).filter(address => address !== ""),
    }),
    ...(ProxyProtocol !== undefined && { ProxyProtocol }),
    ...(TrustedOnly !== undefined && { TrustedOnly }),
    ...(certificates !== undefined && { NoCertificates: !certificates }),
    ...(compression !== undefined && { NoCompression: !compression }),
  };
}

export function frontText({ trusted, proxyProtocol, trustedOnly }: EdgeFront): string {
  if (trusted.length === 0) return "";
  const how = proxyProtocol ? ", with the PROXY protocol" : "";
  const others = trustedOnly ? ". Others are refused" : "";
  return (
    `Trusted proxies: ${trusted.join(", ")}${how}${others}\n` +
    `Health check: ${HEALTH_PATH} on port 80\n`
  );
}
