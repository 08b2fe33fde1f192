import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import t, { type Test } from "tap";
import { loadConfig } from "../../../src/daemon/config.ts";
import { lockDataDir } from "../../../src/daemon/disk/data-dir.ts";
import { NodeStateFile } from "../../../src/daemon/disk/node-state.ts";
import {
  resolveAddresses,
  resolveAdvertiseAddr,
  resolveListenAddr,
} from "../../../src/daemon/node/addresses.ts";

import { withSettings } from "../../../src/daemon/node/own-resources.ts";
import type { GenericResourceSpec } from "../../../src/model/api/service-spec.ts";
import type { AgentPort } from "../../../src/model/node/assignment.ts";
import type { NodeDescription } from "../../../src/model/state/rows.ts";

function scratch(t: Test): string {
  const dir = mkdtempSync(join(tmpdir(), "swarmd-unit-"));
  t.teardown(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

t.test("configuration: flags win over environment, file and defaults", async t => {
  const path = join(scratch(t), "swarmd.yaml");
  writeFileSync(path, "data-dir: /from/file\nlog-level: warn\nraft-tick-ms: 50\n");
  const config = await loadConfig({
    flags: { "data-dir": "/from/flag" },
    env: { SWARMD_DATA_DIR: "/from/env", SWARMD_LOG_LEVEL: "debug" },
    file: { path, required: true },
  });
  t.equal(config.dataDir, "/from/flag");
  t.equal(config.logLevel, "debug");
  t.equal(config.raftTickMs, 50);
  t.equal(config.socket, "/run/swarmd/swarmd.sock");
});

t.test("configuration: addresses are checked at the start of the daemon", async t => {
  const load = async (addr: string) =>
    (
      await loadConfig({
        flags: { "listen-addr": addr, "advertise-addr": addr },
        env: {},
        file: { path: "/nonexistent/swarmd.yaml", required: false },
      })
    ).advertiseAddr;
  for (const good of ["", "10.0.0.1", "10.0.0.1:2377", "eth0", "eth0:4000", "::1", "[fe80::1]:1"]) {
    t.equal(await load(good), good);
  }
  const bad = [
    "x:99999999",
    "300.1.1.1",
    "10.0.0.1:0",
    "eth0:",
    "2377",
    "[10.0.0.1]:1",
    "a:b:c",
    "eth0:x",
  ];
  for (const addr of bad) {
    await t.rejects(
      load(addr),
      /--listen-addr must be an IP .*\n.*--advertise-addr must be an IP/,
      addr,
    );
  }
});

t.test("configuration: all errors are reported together", async t => {
  const path = join(scratch(t), "swarmd.yaml");
  writeFileSync(path, "data-dri: /x\nlog-level: loud\n");
  try {
    await loadConfig({
      flags: { "raft-tick-ms": "1", socket: "relative" },
      env: {},
      file: { path, required: true },
    });
    t.fail("invalid settings are refused");
  } catch (error) {
    const text = String(error);
    for (const part of [
      "data-dri",
      "log-level",
      "raft-tick-ms",
      "--socket must be an absolute path",
    ]) {
      t.match(text, part);
    }
  }
  const missing = { path: "/nonexistent/swarmd.yaml", required: true };
  await t.rejects(loadConfig({ flags: {}, env: {}, file: missing }), /ENOENT/);
  const optional = await loadConfig({ flags: {}, env: {}, file: { ...missing, required: false } });
  t.equal(optional.listenAddr, "0.0.0.0:2377");
});

t.test("further sources of overlay packets are addresses or networks", async t => {
  const load = async (text: string) =>
    (
      await loadConfig({
        flags: { "data-path-sources": text },
        env: {},
        file: { path: "/nonexistent/swarmd.yaml", required: false },
      })
    ).dataPathSources;
  t.strictSame(await load("192.0.2.7, 10.1.2.3/8,FD00::1,0.0.0.0/0"), [
    "192.0.2.7",
    "10.0.0.0/8",
    "fd00::1",
    "0.0.0.0/0",
  ]);
  await t.rejects(
    load("router"),
    /--data-path-sources must be IP addresses or networks .* not 'router'/,
  );
});

t.test("the resources of the setting join those of the Engine", async t => {
  const load = async (text: string) =>
    (
      await loadConfig({
        flags: { "node-generic-resource": text },
        env: {},
        file: { path: "/nonexistent/swarmd.yaml", required: false },
      })
    ).genericResources;
  const disk = { DiscreteResourceSpec: { Kind: "disk", Value: 2 } };
  const gpus = ["a", "b"].map(Value => ({ NamedResourceSpec: { Kind: "gpu", Value } }));
  t.strictSame(await load("disk=2, gpu=a,gpu=b"), [disk, ...gpus]);
  await t.rejects(
    load("disk"),
    /--node-generic-resource must be KIND=NUMBER or KIND=ID, not 'disk'/,
  );
  await t.rejects(load("disk=1,disk=2"), /must have one number for disk, or its ids/);
  const described = (generic: readonly GenericResourceSpec[]): NodeDescription => ({
    hostname: "h",
    architecture: "x86_64",
    os: "linux",
    engineVersion: "28",
    engineLabels: {},
    plugins: [],
    resources: { nanoCpus: 1, memoryBytes: 1, generic },
  });
  const fan = { DiscreteResourceSpec: { Kind: "fan", Value: 1 } };
  const old = { DiscreteResourceSpec: { Kind: "disk", Value: 9 } };
  const agent = { describe: async () => described([fan, old]) } as AgentPort;
  const addresses = { listenAddr: "0.0.0.0:2377", apiAddr: "", httpAddr: "" };
  t.strictSame(
    await withSettings(
      agent,
      { ownResources: () => [disk], certificatePem: () => "PEM", needsReboot: () => true },
      addresses,
    ).describe(),
    {
      ...described([fan, disk]),
      listenAddr: addresses.listenAddr,
      certificatePem: "PEM",
      needsReboot: true,
    },
  );
});

const INTERFACES = {
  lo: [{ address: "127.0.0.1", internal: true }],
  eth0: [
    { address: "10.0.0.5", internal: false },
    { address: "fe80::1", internal: false },
  ],
  docker0: [{ address: "172.17.0.1", internal: false }],
};

t.test("addresses", async t => {
  t.equal(resolveListenAddr("", INTERFACES), "0.0.0.0:2377");
  t.equal(resolveListenAddr("eth0:4000", INTERFACES), "10.0.0.5:4000");
  t.throws(
    () => resolveListenAddr("nope:1", INTERFACES),
    /listen address must be an IP address.*no interface 'nope' with an address, only lo/,
  );
  t.equal(resolveAdvertiseAddr("", "0.0.0.0:2377", INTERFACES), "10.0.0.5:2377");
  t.equal(resolveAdvertiseAddr("eth0", "0.0.0.0:9", INTERFACES), "10.0.0.5:9");
  t.equal(resolveAdvertiseAddr("192.0.2.1:5", "0.0.0.0:9", INTERFACES), "192.0.2.1:5");
  t.throws(() => resolveAdvertiseAddr("0.0.0.0", "0.0.0.0:2377", INTERFACES), /non-zero IP/);
  t.throws(
    () => resolveAdvertiseAddr("nosuchif0", "0.0.0.0:2377", INTERFACES),
    /advertise address/,
  );
  const two = { ...INTERFACES, eth1: [{ address: "10.1.0.5", internal: false }] };
  t.throws(
    () => resolveAdvertiseAddr("", "0.0.0.0:2377", two),
    /10.0.0.5 on eth0 and 10.1.0.5 on eth1/,
  );
});

t.test("the daemon's listen address applies if the client names none", async t => {
  const config = { listenAddr: "127.0.0.1:4000", advertiseAddr: "" };
  const listen = (listenAddr: string): string =>
    resolveAddresses({ listenAddr, advertiseAddr: "", dataPathAddr: "" }, config, {}).listenAddr;
  t.equal(listen(""), "127.0.0.1:4000");
  t.equal(
    listen("0.0.0.0:2377"),
    "127.0.0.1:4000",
    "the default address that clients send means the configured address",
  );
  t.equal(listen("127.0.0.2:5000"), "127.0.0.2:5000");
});

t.test("the data directory has one owner", async t => {
  const dir = join(scratch(t), "data");
  const lock = await lockDataDir(dir);
  await t.rejects(lockDataDir(dir), {
    code: "failed_precondition",
    message: new RegExp(`another swarmd \\(pid ${process.pid}\\) uses the data directory`),
  });
  await lock.release();
  const again = await lockDataDir(dir);
  await again.release();
});

t.test("the node's state survives a restart, and damaged state is refused", async t => {
  const path = join(scratch(t), "node.json");
  const file = new NodeStateFile(path);
  t.equal(await file.load(), null);
  const state = {
    format: 1 as const,
    listenAddr: "0.0.0.0:2377",
    advertiseAddr: "10.0.0.5:2377",
    dataPathAddr: "",
    raftId: 7,
    raftJoined: true,
    managers: ["10.0.0.5:2377"],
  };
  await file.save(state);
  t.strictSame(await file.load(), state);
  for (const text of ["", "{", "[]", '{"format":2}', '{"format":1,"raftId":"x"}']) {
    writeFileSync(path, text);
    await t.rejects(file.load(), { code: "data_loss" }, text);
  }
  await file.remove();
  t.equal(await file.load(), null);
});
