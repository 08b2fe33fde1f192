import { join } from "node:path";
import { writeLayeredImage } from "../../../lab/images.ts";
import { tar } from "../../../lab/tar.ts";
import { treeOf } from "../inputs.ts";
import { type Scene, SUM } from "../scene.ts";
import { idle, type Row, START, type Subject, UP } from "../subject.ts";

/** The files and images of a project. */

const GIT = "git -c user.name=Ann -c user.email=ann@example.com -c gc.auto=0";
const COMMIT = `${GIT} add code; ${GIT} commit -qm release`;
const SERVE = `CODE=./served ${START}`;
const HAS_CODE = `same "$($ENGINE exec -w /code $APP sh -c '${SUM}')" "$(sum code)"`;
const SERVES_CODE = { own: `${HAS_CODE}; ${UP}`, plain: HAS_CODE };

const MOUNT: Subject = {
  name: "mount",
  sizes: [800, 8_000],
  unit: "files",
  hasFiles: true,
  project: scene => ({ services: { app: idle(scene, { volumes: [`\${CODE:-./code}:/code`] }) } }),
  prepare: async scene => {
    await scene.run("cp -a $FILES code");
    await scene.run({ own: `git init -q; ${COMMIT}` });
  },
  rows: [
    {
      work: "the first release of a writable mount",
      beside: "`cp -a`, `sync`, docker compose",
      run: { own: START, plain: `cp -a code served; sync -f .; ${SERVE}` },
      check: SERVES_CODE,
      goalS: () => 5,
    },
    {
      work: "`up` without a change",
      beside: "`rsync`, docker compose",
      run: { own: START, plain: `rsync -a --delete code/ served; ${SERVE}` },
      check: SERVES_CODE,
    },
    {
      work: "a later release that changes 1 % and removes 0.1 %",
      beside: "`rsync`, `sync`, docker compose",
      before: `find code -name '*01.txt' -exec sed -i '1s/^/new/' {} +; find code -name '*500.bin' -delete
        if [ -d .git ]; then ${COMMIT}; fi; sync -f .`,
      run: {
        own: START,
        plain: `rsync -a --delete code/ served; sync -f .; ${SERVE} --force-recreate`,
      },
      check: SERVES_CODE,
    },
  ],
};

const RUN: Subject = {
  name: "run",
  sizes: [200, 2_000],
  unit: "files",
  hasFiles: true,
  project: scene => ({ services: { app: idle(scene) } }),
  prepare: scene => scene.run(`cp -a $FILES work; ${UP}`),
  rows: [
    {
      work: "`compose run -v`",
      beside: "docker compose",
      run: `$COMPOSE run --rm -T -v ./work:/work -w /work app sh -c 'sum=$(${SUM}); echo "$sum" >sum'`,
      check: "cmp work/sum $FILES.sum",
      goalS: () => 2.5,
    },
  ],
};

const FILES_PER_LAYER = 200;

/** Gives m1 both versions of an image for each side. They differ in their last layer. */
async function loadImages(scene: Scene): Promise<void> {
  for (const side of ["own", "plain"] as const) {
    const name = scene.nameOf(side);
    const layer = (top: string): Buffer =>
      tar([...treeOf(FILES_PER_LAYER, "mixed", `var/${name}-${top}/`)]);
    const shared = Array.from({ length: scene.size - 2 }, (_, i) => layer(`${i}`));
    const file = join(scene.dir, "image.tar");
    for (const version of ["v1", "v2"]) {
      await writeLayeredImage(file, { tag: `${name}:${version}`, cmd: ["app"] }, [
        ...shared,
        layer(version),
      ]);
      await scene.lab.host("m1").docker(["load", "-q", "-i", file]);
    }
  }
}

const M1 = "docker -H unix://$M1/docker.sock";

function imageRow(work: string, version: string): Row {
  return {
    work,
    beside: "`docker save`, `load`, docker compose",
    before: `echo IMAGE=$NAME:${version} >.env`,
    run: { own: START, plain: `${M1} save $NAME:${version} | $ENGINE load; sync -f .; ${START}` },
    check: `same "$($ENGINE exec -w /var $APP sh -c '${SUM}')" \\
      "$(${M1} run --rm --network none -w /var $NAME:${version} sh -c '${SUM}')"; ${UP}`,
  };
}

const IMAGES: Subject = {
  name: "images",
  sizes: [5, 50],
  unit: "layers",
  host: "m2",
  project: scene => ({
    services: { app: idle(scene, { image: `\${IMAGE:-none}`, pull_policy: "never" }) },
  }),
  prepare: loadImages,
  rows: [
    imageRow("the first release of an image, to another host", "v1"),
    imageRow("a release that changes its last layer", "v2"),
  ],
};

export const FILE_SUBJECTS: readonly Subject[] = [MOUNT, RUN, IMAGES];
