import { join } from "node:path";
import { type ImageSpec, plainFile, script, writeImages } from "../lab/images.ts";
import type { Lab } from "../lab/lab.ts";

const IMAGES: readonly ImageSpec[] = [
  { tag: "nginx:alpine", cmd: ["web"], port: 80 },
  ...["1", "2", "3", "fail", "done"].map(version => ({
    tag: `compat/app:${version}`,
    cmd: ["app"],
    env: [`APPVER=${version}`],
  })),
];

/** The recorded results contain these messages. */
const APP = `#!/bin/sh
trap 'echo "app v$APPVER stop"; exit 0' TERM INT
echo "app v$APPVER start"
case "$APPVER" in
fail) echo 'app failing' >&2; sleep 0.2; exit 1 ;;
done) exit 0 ;;
esac
while :; do sleep 3600 & wait $!; done
`;

/** Gives each Engine the images that the cases need besides the lab's busybox. */
export async function loadImages(lab: Lab): Promise<void> {
  const archive = join(lab.dir, "compat-images.tar");
  const page = plainFile("www/index.html", Buffer.from("Welcome to nginx!\n"));
  await writeImages(archive, IMAGES, [script("bin/app", APP), page]);
  for (const host of lab.hosts()) await host.docker(["load", "--input", archive]);
}
