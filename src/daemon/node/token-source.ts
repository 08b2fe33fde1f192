import type { Clock } from "../../base/clock.ts";
import { errorMessage, SwarmError } from "../../base/errors.ts";
import type { IdSource } from "../../base/ids.ts";
import type { Rng } from "../../base/rng.ts";
import type { AuthorityUrls, TokenSource } from "../../control/ports.ts";
import { newAccessRoot, signPerson } from "../../pki/access.ts";
import { type CrossSign, newJoinToken, nextRoot } from "../../pki/ca.ts";
import { checkDesiredRoot } from "../../pki/root-check.ts";
import type { ExternalCa } from "../../tls/external-ca.ts";
import { newMeshKey } from "../../tls/mesh-key.ts";
import { type RootProbeDeps, signProbeNode, tryChange, tryRoot } from "../../tls/root-probe.ts";
import { newUnlockKey } from "../../tls/unlock-key.ts";

export interface TokenSourceDeps {
  readonly external: ExternalCa;
  readonly clock: Clock;
  readonly rng: Rng;
  readonly ids: IdSource;
}

/** Docker's message. The cause is appended to it, and also appears in the leader's log. */
const NO_CROSS_SIGN = "unable to generate a cross-signed certificate for root rotation";

/** Gives control operations the functions of `tls` that create and check keys, roots and tokens. */
export function tokenSource(deps: TokenSourceDeps): TokenSource {
  const { external, clock, rng, ids } = deps;
  return {
    newJoinToken: (_role, rootCertPem) => newJoinToken(rootCertPem, ids),
    newUnlockKey,
    newMeshKey,
    checkRoot: async (given, urlsOf, signal) => {
      checkDesiredRoot(given, clock.nowMs());
      await tryRoot(given, rootProbeDeps(urlsOf, signal, deps));
    },
    newAccessRoot: () => newAccessRoot({ nowMs: clock.nowMs(), rng }),
    signPerson: (request, root) => signPerson({ ...request, nowMs: clock.nowMs() }, root, rng),
    reachesCa: (urls, rootPem, signal) => external.reaches(urls, rootPem, signal),
    nextRoot: async (present, given, urlsOf, signal) => {
      const crossSign: CrossSign = next =>
        external
          .crossSign(next, present.certPem, urlsOf(present.certPem), signal)
          .catch((error: unknown) => {
            const text = `${NO_CROSS_SIGN}: ${errorMessage(error)}`;
            throw new SwarmError("internal", text, { rpc: "Internal" }, error);
          });
      // The present root must sign the next. Without its key, only the external CA can do that.
      const externalSigner = present.keyPem === "" ? { crossSign } : {};
      const next = await nextRoot(present, given, { clock, rng, ...externalSigner });
      await tryChange(present, next, rootProbeDeps(urlsOf, signal, deps));
      return next;
    },
  };
}

/** What `tryRoot` and `tryChange` need to test a root: a way to sign a trial certificate with it. */
function rootProbeDeps(
  urlsOf: AuthorityUrls,
  signal: AbortSignal,
  { external, clock, rng, ids }: TokenSourceDeps,
): RootProbeDeps {
  return {
    ids,
    sign: async (node, root) => {
      if (root.keyPem !== "") return signProbeNode(node, root, { clock, rng });
      const authorities = { urls: urlsOf(root.certPem), caPem: root.certPem };
      return external.signNode(node, root.certPem, authorities, signal);
    },
  };
}
