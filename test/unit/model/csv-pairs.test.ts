import * as fc from "fast-check";
import t from "tap";
import { parseMount } from "../../../cli/service/parse-mount.ts";
import { gpuText, parseGpus } from "../../../src/model/service/options/devices.ts";
import { csvPairs, csvText } from "../../../src/model/text/csv-pairs.ts";
import { assertProperty } from "../../support/properties.ts";

t.test("a flag loses no quote of a value", async t => {
  const optionOf = (word: string): string | undefined =>
    parseMount("mount", `src=a,${word},dst=/d`).VolumeOptions?.DriverConfig?.Options?.["o"];
  t.equal(optionOf('"volume-opt=o=password=a""b,ro"'), 'password=a"b,ro', "as docker reads it");
  t.equal(optionOf('volume-opt="o=addr=a,ro"'), "addr=a,ro");
  t.equal(optionOf('volume-opt=o="addr=a,ro"'), "addr=a,ro");
  t.equal(optionOf('volume-opt=o=password=a"b'), 'password=a"b');
  t.equal(optionOf('volume-opt=o={"a,b":""}'), '{"a,b":""}');
});

t.test("pairs come back from their text", async t => {
  const value = fc.string({ unit: fc.constantFrom(...'a",= ') });
  const pairs = fc.array(fc.tuple(fc.constantFrom("a", "b"), value));
  const comesBack = fc.property(pairs, all => {
    const read = csvPairs(csvText(all.map(pair => pair.join("="))));
    return JSON.stringify(read) === JSON.stringify(all);
  });
  await t.resolves(assertProperty(comesBack));
  const Options = { a: 'x"y', b: "1,2" };
  const request = { Driver: "", Count: 1, DeviceIDs: [], Capabilities: [["gpu"]], Options };
  t.strictSame(parseGpus(gpuText(request)), { DeviceRequests: [request] });
});
