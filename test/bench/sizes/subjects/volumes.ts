import { writeTree } from "../inputs.ts";
import { idle, type Subject, UP } from "../subject.ts";

/** The data of a project. Only the rows start backups. */

const APP = { volumes: ["data:/data"], labels: { "swarmd.backup": "@yearly" } };
const DAMAGE = "find $DATA -name '*.txt' -delete; sync -f .";
const BACKUP = "swarmd volume backup $VOLUME";
const M2 = "docker -H unix://$M2/docker.sock";
const MOVED = "$M2/docker/volumes/$VOLUME/_data";
const RSYNC = `rsync -aHAX --numeric-ids --delete $DATA/ ${MOVED}; sync -f .`;

const VOLUMES: Subject = {
  name: "volumes",
  sizes: [2_000, 20_000],
  unit: "files",
  hasFiles: true,
  hasBucket: true,
  // A constraint would forbid the move. The service starts where its volume is.
  project: scene => ({
    services: { app: idle(scene, { ...APP, deploy: {} }) },
    volumes: { data: {} },
  }),
  prepare: async scene => {
    await scene.run(`$ENGINE volume create $VOLUME; cp -a $FILES/. $DATA; ${UP}`);
    await scene.run({ own: BACKUP, plain: "cd $DATA; restic -q backup ." });
  },
  cleanUp: { plain: "DOCKER_HOST=unix://$M2/docker.sock $COMPOSE down -v" },
  rows: [
    {
      work: "`volume restore`",
      beside: "restic, `sync`, a restart",
      before: DAMAGE,
      run: {
        own: "swarmd volume restore -y $VOLUME",
        plain: `restic -q restore latest --target new; sync -f .
          $ENGINE stop $APP; mv $DATA old; mv new $DATA; $ENGINE start $APP`,
      },
      check: 'has_files $DATA; test -n "$APP"',
    },
    {
      work: "`volume export`",
      beside: "`tar`",
      before: { own: `${BACKUP}; $COMPOSE stop`, plain: "$COMPOSE stop" },
      run: { own: "swarmd volume export $VOLUME", plain: "tar -C $DATA -c ." },
      check: "mkdir exported; tar -C exported -xf out; has_files exported",
    },
    {
      work: "`volume import`",
      beside: "`tar`, `sync`",
      before: DAMAGE,
      run: {
        own: "swarmd volume import $VOLUME <$FILES.tar",
        plain: "mv $DATA replaced; mkdir $DATA; tar -C $DATA -xf $FILES.tar; sync -f .",
      },
      check: "has_files $DATA",
    },
    {
      work: "`volume move`",
      beside: "a local `rsync` before and after the stop, docker compose",
      before: { own: `$COMPOSE start; ${BACKUP}`, plain: "$COMPOSE start" },
      run: {
        own: "swarmd volume move -y $VOLUME m2",
        plain: `${M2} volume create $VOLUME; ${RSYNC}; $ENGINE stop $APP; ${RSYNC}
          DOCKER_HOST=unix://$M2/docker.sock ${UP}`,
      },
      check: `has_files ${MOVED}; ${M2} ps -q --filter volume=$VOLUME --filter name=app | grep .`,
    },
  ],
};

/** restic reads swarmd's volume, so that the disk has the files once less. */
const BOTH_BACKUPS = { own: BACKUP, plain: "cd $OWN_DATA; restic -q backup ." };
/** Fetches a path from the last backup. To fetch all would take longer than the rows. */
const hasPath = (path: string) => ({
  own: `rm -rf got; mkdir got; swarmd volume export $VOLUME --at 0s ${path} | tar -C got -x
    diff -r got/${path} $OWN_DATA/${path}`,
  plain: `rm -rf got; restic -q restore latest --include /${path} --target got
    diff -r got/${path} $OWN_DATA/${path}`,
});

function backups(name: string, large: number, pauseS: number): Subject {
  return {
    name,
    sizes: [large / 10, large],
    unit: "small files",
    hasBucket: true,
    project: scene => ({ services: { app: idle(scene, APP) }, volumes: { data: {} } }),
    prepare: async scene => {
      await scene.run({ own: `${UP}; ${BACKUP}` });
      writeTree(scene.dataOf("own"), scene.size - 100, "small");
      writeTree(`${scene.dataOf("own")}/sample`, 100, "small");
    },
    rows: [
      { work: "the first backup", beside: "restic", run: BOTH_BACKUPS, check: hasPath("sample") },
      {
        work: "a backup with one new file",
        beside: "restic",
        before: { own: "$ENGINE exec $APP sh -c 'date >/data/sample/new'; date +%s.%N >since" },
        run: BOTH_BACKUPS,
        check: hasPath("sample"),
      },
      {
        work: "its pause, by the Engine's events",
        beside: "`find`",
        printsSeconds: true,
        run: {
          own: `$ENGINE events --since $(cat since) --until $(date +%s.%N) --filter container=$APP \\
              --filter event=pause --filter event=unpause --format '{{.Action}} {{.TimeNano}}' |
            awk '$1 == "pause" { at = $2 } $1 == "unpause" { ns += $2 - at } END { print ns / 1e9 }'`,
          plain: "find $OWN_DATA -type f | wc -l",
        },
        check: { own: "grep -v '^0$' out", plain: "same $(cat out) $((N + 1))" },
        goalS: () => pauseS,
      },
    ],
  };
}

export const VOLUME_SUBJECTS: readonly Subject[] = [
  VOLUMES,
  backups("backups", 300_000, 0.5),
  { ...backups("million", 1_000_000, 1.5), isExtra: true },
];
