import t from "tap";
import {
  contentDigest,
  type ImageAnswer,
  literalDigest,
  matchesDigest,
} from "../../../src/images/content.ts";

/** The same image as an Engine 20.10 and one with containerd's store describe it. */
const OLD: ImageAnswer = {
  Id: "sha256:da79",
  RepoDigests: [],
  Architecture: "amd64",
  Os: "linux",
  Size: 4_081_849,
  RootFS: { Layers: ["sha256:3953", "sha256:b354"] },
  Config: {
    Hostname: "",
    Domainname: "",
    Tty: false,
    OpenStdin: false,
    Image: "sha256:398a",
    ExposedPorts: { "80/tcp": {}, "443/tcp": {} },
    Env: ["PATH=/bin"],
    Cmd: ["9999"],
    Healthcheck: { Test: ["CMD-SHELL", "true"], Interval: 5_000_000_000 },
    Volumes: null,
    WorkingDir: "",
    Entrypoint: ["sleep"],
    OnBuild: null,
    Labels: { x: "" },
  },
};
const NEW: ImageAnswer = {
  ...OLD,
  Id: "sha256:5d16",
  RepoDigests: ["app@sha256:5d16"],
  Size: 4_237_639,
  Config: {
    Cmd: ["9999"],
    Entrypoint: ["sleep"],
    Env: ["PATH=/bin"],
    Labels: { x: "" },
    ExposedPorts: { "443/tcp": {}, "80/tcp": {} },
    Healthcheck: { Interval: 5_000_000_000, Test: ["CMD-SHELL", "true"] },
  },
};

t.test("an image has one digest on all Engines", async t => {
  t.match(contentDigest(OLD), /^sha384:[0-9a-f]{96}$/);
  t.equal(contentDigest(NEW), contentDigest(OLD));
});

t.test("whatever containers notice changes the digest", async t => {
  const { Config, RootFS } = NEW;
  const others: readonly ImageAnswer[] = [
    { ...NEW, Architecture: "arm64" },
    { ...NEW, RootFS: { Layers: [...(RootFS.Layers ?? [])].reverse() } },
    { ...NEW, RootFS: { Layers: ["sha256:3953"] } },
    ...["Cmd", "Entrypoint", "Env", "ExposedPorts", "Healthcheck", "Labels"].map(field => ({
      ...NEW,
      Config: { ...Config, [field]: null },
    })),
    { ...NEW, Config: { ...Config, User: "app" } },
    { ...NEW, Config: { ...Config, Labels: { x: "1" } } },
  ];
  t.equal(new Set([NEW, ...others].map(contentDigest)).size, others.length + 1);
});

/** What only some Engines show as the image has it. */
const ODD: ImageAnswer = {
  ...NEW,
  Config: {
    ...NEW.Config,
    ExposedPorts: { "443/TCP": {}, "80": {} },
    Healthcheck: { Interval: 5_000_000_000, Test: ["CMD-SHELL", "true"], StartInterval: 1e9 },
  },
};

t.test("the digest is the same if an Engine leaves out a field, or completes a port", async t => {
  t.equal(contentDigest(ODD), contentDigest(OLD));
});

t.test("the digests that 0.2.0 has stored stay valid", async t => {
  t.match(contentDigest(NEW), /^sha384:fd014d9843a0a65c446309df/);
  t.match(literalDigest(ODD), /^sha384:e81bd0626f274d4a19b2f8e4/);
  t.ok(matchesDigest(ODD, "e81bd0626f274d4a19b2f8e4"));
  t.notOk(matchesDigest({ ...ODD, Architecture: "arm64" }, "e81bd0626f274d4a19b2f8e4"));
});
