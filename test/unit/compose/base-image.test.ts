import t from "tap";
import { baseImageOf, pinnedBaseIn } from "../../../cli/compose/core/base-image.ts";

const DIGEST = `sha256:${"a".repeat(64)}`;
const STAGES = `# FROM comment
ARG VERSION=3.11
FROM --platform=$BUILDPLATFORM golang AS Tool
RUN make
from python:\${VERSION}-\${KIND:-slim} as base
ENV A=1
RUN a \\
  # RUN b
  run c
RUN python <<END
from os
END
FROM base
WORKDIR /app
COPY --from=tool / /
`;

function baseOf(text: string, more = {}, pinned: string[] = []): unknown {
  return baseImageOf(text, { context: ".", flags: [], environment: {}, tags: [], ...more }, pinned);
}

t.test("the base image is that of the target stage", async t => {
  t.strictSame(baseOf(STAGES), { name: "python:3.11-slim", addedLayers: 4 });
  t.strictSame(baseOf(STAGES.replaceAll("\n", "\r\n")), baseOf(STAGES));
  t.match(baseOf(STAGES, { environment: { VERSION: "3.12" } }), { name: "python:3.12-slim" });
  t.strictSame(baseOf(STAGES, { flags: ["--target", "tool"] }), { name: "golang", addedLayers: 1 });
  for (const text of ["", "FROM scratch", "FROM $UNSET"]) t.equal(baseOf(text), null, text);
});

t.test("the builder's output has its digest", async t => {
  const pinned = [
    `#4 [tool 1/2] FROM docker.io/library/golang:latest@${DIGEST}`,
    `#5 [base 1/3] FROM docker.io/library/python:3.11-slim@${DIGEST}`,
    "#6 [1/2] FROM docker.io/library/mine:1",
  ].flatMap(line => pinnedBaseIn(line) ?? []);
  t.equal(pinned.length, 2);
  t.match(baseOf(STAGES, {}, pinned), { name: `docker.io/library/python:3.11-slim@${DIGEST}` });
});
