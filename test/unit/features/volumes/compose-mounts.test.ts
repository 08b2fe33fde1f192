import { join } from "node:path";
import t from "tap";
import { silentLogger as logger } from "../../../../src/base/logger.ts";
import { ComposeMounts } from "../../../../src/features/volumes/host/compose-mounts.ts";
import type { Engine } from "../../../../src/features/volumes/host/folders.ts";
import {
  CLUSTER_LABEL,
  TASK_LABEL,
  TASK_NAME_LABEL,
} from "../../../../src/worker/core/container-config.ts";
import { VirtualClock } from "../../../support/virtual-clock.ts";

const ANONYMOUS = "a".repeat(64);

t.test(
  "a node names the anonymous volumes that a container of 0.6 has, even empty ones",
  async t => {
    const dir = t.testdir({ anonymous: {}, named: { table: "row" } });
    const container = {
      Id: "c",
      Name: "/shop_db.1.t",
      Labels: { [CLUSTER_LABEL]: "cluster", [TASK_LABEL]: "t", [TASK_NAME_LABEL]: "shop_db.1.t" },
      State: { Running: true },
      Mounts: [
        { Name: ANONYMOUS, Source: join(dir, "anonymous"), Destination: "/data", RW: true },
        { Name: "shop_named", Source: join(dir, "named"), Destination: "/named", RW: true },
      ],
    };
    const docker = {
      listContainers: async () => [container],
      getContainer: () => ({ inspect: async () => container }),
    };
    const engine = { docker: () => docker } as unknown as Engine;
    const node = new ComposeMounts(join(dir, "seen.json"), {
      engine,
      clock: new VirtualClock(),
      logger,
    });
    const found = async (tasks: readonly string[]) => {
      const question = { kind: "compose-mounts", project: "shop", paths: [], tasks } as const;
      const { mounts } = await node.answer(question, new AbortController().signal);
      return mounts.map(({ service, number, volume, target }) => [service, number, volume, target]);
    };
    t.strictSame(await found(["other"]), []);
    t.strictSame(await found(["t"]), [["db", "1", ANONYMOUS, "/data"]]);
  },
);
