import t from "tap";
import { plural, rounded } from "../../../src/model/text/amounts.ts";

t.test("numbers are written as in English", async t => {
  for (const value of [0, 1, 0.04, 0.96, 12.5, 999, 999.96, 1_000, 1_234.56, -1_234_567, 2 ** 53])
    t.equal(rounded(value), value.toLocaleString("en", { maximumFractionDigits: 1 }));
  t.strictSame([plural(1, "file"), plural(20_000, "file")], ["1 file", "20,000 files"]);
});
