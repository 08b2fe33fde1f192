import * as fc from "fast-check";
import { SERVICE_SPEC_SHAPE } from "../../src/model/api/api-shapes.ts";
import type { ServiceSpec } from "../../src/model/api/service-spec.ts";
import type { Shape } from "../../src/model/api/shape.ts";

/** Valid and invalid values for swarmd's labels. */
const LABELS: Readonly<Record<string, readonly string[]>> = {
  "com.docker.stack.namespace": ["shop"],
  "swarmd.after": ["db:healthy", "db,shop_cache:completed:optional", "db,db"],
  "swarmd.cron": ["0 3 * * *", "5/15 * * * *"],
  "swarmd.cron.deadline": ["90s", "soon"],
  "swarmd.cron.history": ["5,2", "5"],
  "swarmd.cron.overlap": ["replace", "forbid"],
  "swarmd.cron.timezone": ["Europe/Berlin"],
  "swarmd.device": ["/dev/ttyUSB0:/dev/modem", "vendor/class=one", "dev"],
  "swarmd.gpus": ["all", "2"],
  "swarmd.live": ["tcp://:5432", "http://:80/live"],
  "swarmd.live.failures": ["5", "0"],
  "swarmd.network.back.ipv4": ["10.0.5.7", "10.0.5"],
  "swarmd.network.back.mac": ["02:00:00:12:34:56"],
  "swarmd.network.back.vip6": ["fd00::7"],
  "swarmd.placement.strategy": ["binpack", "random", "neat"],
  "swarmd.privileged": ["true", "false"],
  "swarmd.publish.address": ["127.0.0.1,7=10.0.0.0/24", "here"],
  "swarmd.ready": ["https://:443/ready?full=1", "ready"],
  "swarmd.ready.headers.Host": ["example.org"],
  "swarmd.ready.interval": ["2s", "1ms"],
  "swarmd.restart.backoff": ["off", "90s", "fast"],
  "swarmd.runtime": ["crun"],
  "swarmd.start": ["ordered", "parallel"],
  "swarmd.stateful": ["true", "false"],
  "swarmd.update.deadline": ["0", "5m", "late"],
  "swarmd.with": ["main", "shop_main"],
  "swarm.cronjob.enable": ["true"],
  "swarm.cronjob.replicas": ["3"],
  "swarm.cronjob.schedule": ["TZ=Asia/Tokyo 0 4 * * *", "0 5 * * *"],
  "swarm.cronjob.skip-running": ["true"],
};

/** Texts that have a meaning in some field. */
const WORDS = ["", "sample", "node.role==worker", "node.labels.rack", "local", "nfs", "volume"];
const NUMBERS = [0, 1, 2, 7, 5_000_000_000];

function labels(): fc.Arbitrary<Readonly<Record<string, string>>> {
  const label = fc
    .constantFrom(...Object.entries(LABELS))
    .chain(([key, values]) => fc.constantFrom(...values).map(value => [key, value] as const));
  return fc.array(label, { maxLength: 6 }).map(entries => Object.fromEntries(entries));
}

/** Values of the shape, in which any field may be absent. */
function valuesOf(shape: Shape): fc.Arbitrary<unknown> {
  switch (shape.kind) {
    case "string":
      return fc.constantFrom(...(shape.values ?? WORDS));
    case "bool":
      return fc.boolean();
    case "integer":
      return fc.constantFrom(...NUMBERS.filter(number => number <= shape.max));
    case "float":
      return fc.constantFrom(0, 0.5);
    case "bytes":
      return fc.constant("e30=");
    case "map":
      return fc.constantFrom({}, { type: "nfs" }, { sample: "value" });
    case "list":
      return fc.array(valuesOf(shape.item), { maxLength: 3 });
    case "struct": {
      const fields = [...shape.fields.values()].map(
        ({ name, shape: field }) => [name, valuesOf(field)] as const,
      );
      return fc.record(Object.fromEntries(fields), { requiredKeys: [] });
    }
  }
}

const MODES = ["Replicated", "Global", "ReplicatedJob", "GlobalJob"] as const;

/** Specs as clients may have sent them: with one mode, and labels of all options. */
export const SPECS: fc.Arbitrary<ServiceSpec> = fc
  .tuple(valuesOf(SERVICE_SPEC_SHAPE), labels(), fc.constantFrom(...MODES))
  .map(([value, Labels, mode]) => {
    const spec = value as ServiceSpec;
    const Mode = spec.Mode === undefined ? {} : { Mode: { [mode]: spec.Mode[mode] ?? {} } };
    return { ...spec, ...Mode, Labels };
  });
