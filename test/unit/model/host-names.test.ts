import t from "tap";
import { parseHostRoutes } from "../../../src/model/service/options/host-names.ts";

t.test("names, ports and paths are read", async t => {
  t.strictSame(parseHostRoutes("shop.example.com"), [
    { host: "shop.example.com", path: "", target: 80 },
  ]);
  t.strictSame(parseHostRoutes("Shop.Example.com.:8080/api/, intranet"), [
    { host: "shop.example.com", path: "/api", target: 8080 },
    { host: "intranet", path: "", target: 80 },
  ]);
});

t.test("other texts are refused", async t => {
  const wrong = [
    ...["", "shop.example.com,", "https://shop.example.com", "shop example.com", "-a.com"],
    ...["10.0.0.1", "shop.example.com:0", "shop.example.com:70000", "shop.example.com/a b"],
    ...["shop.example.com/../admin", "shop.example.com/a%2Fb", "*example.com", "a.com,a.com"],
    ...["a.com\nb.com", "a.com/x,A.com:81/x/", `${"a".repeat(64)}.com`, "a.com/x{}", "a.com/x:81"],
  ];
  const long = `${"a".repeat(63)}.${"b".repeat(63)}.${"c".repeat(63)}.${"d".repeat(59)}`;
  t.not(parseHostRoutes(long), null);
  t.equal(parseHostRoutes(`${long}d`), null, "the certificate could not be a file");
  for (const text of wrong) t.equal(parseHostRoutes(text), null, JSON.stringify(text));
});
