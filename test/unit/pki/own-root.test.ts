import { execFileSync, type StdioOptions, spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import t from "tap";
import { nextRoot, type RootCa } from "../../../src/pki/ca.ts";
import { subjectKeyIdOf } from "../../../src/pki/certificate.ts";
import { checkDesiredRoot } from "../../../src/pki/root-check.ts";
import { trustAnchors } from "../../../src/pki/trust.ts";
import { realClock } from "../../../src/system/real.ts";
import { shakeHands } from "../../../src/tls/handshake.ts";
import {
  type RootProbeDeps,
  signProbeNode,
  tryChange,
  tryRoot,
} from "../../../src/tls/root-probe.ts";
import { issueAsBefore, opensslRoot, reformat } from "../../support/own-root.ts";
import { TestCa, testIds, testRng } from "../../support/test-ca.ts";

/** Tests root certificates that users make with OpenSSL and CFSSL. */

const deps = { clock: realClock, rng: testRng };
const probe: RootProbeDeps = {
  ids: testIds,
  sign: async (node, root) => signProbeNode(node, root, deps),
};
const EC = ["ec", "-pkeyopt", "ec_paramgen_curve:prime256v1"];
const IS_CA = "basicConstraints=critical,CA:TRUE";
const NO_CA_BELOW = `${IS_CA},pathlen:0`;
const NAMES = "nameConstraints=critical,permitted;DNS:example.com";

/** Takes over a root certificate like the daemon, starting with the cluster's own. */
async function takeOver(given: RootCa): Promise<void> {
  const { root: present } = await TestCa.create();
  checkDesiredRoot(given, realClock.nowMs());
  await tryRoot(given, probe);
  const next = await nextRoot(present, given, deps);
  await tryChange(present, next, probe);
  const after = await nextRoot(given, null, deps);
  await tryChange(given, after, probe);
  await tryRoot(after, probe);
}

// TLS without any root trusts the public ones.
t.test("a text without roots is refused", async t => {
  t.throws(() => trustAnchors(""), { code: "data_loss" });
});

t.test("any valid root works, and can be replaced again", async t => {
  const kinds: Record<string, () => Promise<RootCa>> = {
    "P-256": () => opensslRoot(t, EC),
    "P-384": () => opensslRoot(t, ["ec", "-pkeyopt", "ec_paramgen_curve:secp384r1"]),
    RSA: () => opensslRoot(t, ["rsa:2048"]),
    Ed25519: () => opensslRoot(t, ["ed25519"]),
    "no identifier": () => opensslRoot(t, EC, { hasKeyId: false }),
    "a path length of 0": () => opensslRoot(t, EC, { extensions: [NO_CA_BELOW] }),
  };
  for (const [name, make] of Object.entries(kinds)) {
    await t.resolves(make().then(takeOver), name);
  }
});

const hasCfssl = spawnSync("cfssl", ["version"]).error === undefined;
const skip = hasCfssl ? false : "cfssl is missing: scripts/bootstrap.sh installs it";

t.test("a root that CFSSL made works", { skip }, async () => {
  await takeOver(cfsslRoot());
});

t.test("two roots of the same name are distinguished, or the second is refused", async t => {
  const bare = await opensslRoot(t, EC, { hasKeyId: false, subject: "/CN=swarm-ca" });
  const { root: own } = await TestCa.create();
  await t.rejects(nextRoot(own, bare, deps), { message: /give it another name/ });
  await t.rejects(nextRoot(bare, own, deps), { message: /give it another name/ });
  await tryChange(bare, await nextRoot(bare, null, deps), probe);
  await tryChange(own, await nextRoot(own, null, deps), probe);
});

t.test("keys in all formats of OpenSSL", async t => {
  const [ec, rsa] = [await opensslRoot(t, EC), await opensslRoot(t, ["rsa:2048"])];
  const params = execFileSync("openssl", ["ecparam", "-name", "prime256v1"], { encoding: "utf8" });
  const sec1 = await reformat(t, ec.keyPem, ["ec"]);
  const pkcs1 = await reformat(t, rsa.keyPem, ["rsa", "-traditional"]);
  t.match(sec1, /BEGIN EC PRIVATE KEY/);
  t.match(pkcs1, /BEGIN RSA PRIVATE KEY/);
  await tryRoot({ ...ec, keyPem: sec1 }, probe);
  await tryRoot({ ...ec, keyPem: params + sec1 }, probe);
  await tryRoot({ ...rsa, keyPem: pkcs1 }, probe);
});

t.test("an unsuitable root is refused with the reason", async t => {
  const key = "keyUsage=critical,digitalSignature";
  const ec = await opensslRoot(t, EC);
  const sealing = ["pkcs8", "-topk8", "-v2", "aes-256-cbc", "-passout", "pass:secret"];
  const cases: readonly (readonly [RootCa, RegExp])[] = [
    [await opensslRoot(t, EC, { days: 30 }), /expires too soon: on /],
    [
      await opensslRoot(t, EC, { extensions: ["basicConstraints=CA:FALSE"] }),
      /not a CA certificate/,
    ],
    [await opensslRoot(t, EC, { extensions: [IS_CA, key] }), /key usage/],
    [await opensslRoot(t, ["rsa:2048"], { digest: "sha1" }), /signed with SHA-1/],
    [await opensslRoot(t, ["rsa:2048"], { digest: "md5" }), /signed with MD5/],
    [await opensslRoot(t, ["rsa:1024"]), /key too small/],
    [
      await opensslRoot(t, EC, { extensions: [NO_CA_BELOW], hasKeyId: false }),
      /path length of 0 and no/,
    ],
    [await opensslRoot(t, EC, { extensions: [IS_CA, NAMES] }), /permitted subtree violation/],
    [{ ...ec, keyPem: (await opensslRoot(t, EC)).keyPem }, /key does not match its certificate/],
    [{ ...ec, keyPem: await reformat(t, ec.keyPem, sealing) }, /is encrypted: decrypt it first/],
    [{ ...ec, keyPem: "bogus" }, /no valid private key/],
    [{ ...ec, certPem: ec.certPem + ec.certPem }, /multiple certificates/],
  ];
  for (const [root, why] of cases) {
    await t.rejects(takeOver(root), { code: "invalid_argument", message: why }, String(why));
  }
});

t.test("a change that would separate nodes is refused before it begins", async t => {
  const present = await opensslRoot(t, EC, { extensions: [NO_CA_BELOW] });
  const next = await nextRoot(present, await opensslRoot(t, EC, { subject: "/CN=new" }), deps);
  await t.rejects(tryChange(present, next, probe), {
    code: "invalid_argument",
    message: /path length constraint exceeded.*`swarm ca --rotate` alone/,
  });
});

t.test("nodes with a wrong issuer of an earlier release connect again", async t => {
  const root = await opensslRoot(t, EC);
  const name = { nodeId: testIds.newId(), clusterId: testIds.newId(), role: "manager" as const };
  const before = await issueAsBefore(t, root, name);
  const stuck = { ...before, caPem: root.certPem };
  await t.rejects(
    shakeHands(stuck, stuck),
    "certificates of release 0.1 do not verify with this root",
  );
  const upgraded = { ...before, caPem: trustAnchors(root.certPem) };
  await shakeHands(upgraded, upgraded);
  const cured = { ...(await newCertificate(root)), caPem: root.certPem };
  await shakeHands({ ...cured, caPem: trustAnchors(root.certPem) }, upgraded);
  await shakeHands(cured, cured);
  const foreign = await issueAsBefore(t, await opensslRoot(t, EC), name);
  await t.rejects(
    shakeHands(upgraded, { ...foreign, caPem: upgraded.caPem }),
    "a certificate of another key is refused",
  );
});

async function newCertificate(root: RootCa): Promise<{ certPem: string; keyPem: string }> {
  const ca = await TestCa.of(root);
  return ca.identity("manager");
}

t.test("a certificate contains the identifier of its root", async t => {
  const root = await opensslRoot(t, EC);
  const { certPem } = await newCertificate(root);
  const id = subjectKeyIdOf(new X509Certificate(root.certPem))?.toString("hex").toUpperCase() ?? "";
  const text = execFileSync("openssl", ["x509", "-noout", "-ext", "authorityKeyIdentifier"], {
    input: certPem,
    encoding: "utf8",
  });
  t.equal(id.length, 40);
  t.ok(text.replaceAll(":", "").includes(id), text);
  const bare = await newCertificate(await opensslRoot(t, EC, { hasKeyId: false }));
  t.notMatch(
    execFileSync("openssl", ["x509", "-noout", "-text"], { input: bare.certPem, encoding: "utf8" }),
    /Authority Key/,
  );
});

/** Makes a root certificate by `cfssl gencert -initca`. */
function cfsslRoot(): RootCa {
  const input = JSON.stringify({ CN: "ours", key: { algo: "ecdsa", size: 256 } });
  const stdio: StdioOptions = ["pipe", "pipe", "ignore"];
  const made = execFileSync("cfssl", ["gencert", "-initca", "-"], { input, stdio });
  const { cert, key } = JSON.parse(made.toString()) as { cert: string; key: string };
  return { certPem: cert, keyPem: key };
}
