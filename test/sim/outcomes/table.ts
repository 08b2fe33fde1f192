/** Each command that starts or replaces tasks, and what can happen while it waits. */

export const HAZARDS = [
  "all is well",
  "late crash",
  "500",
  "slow start",
  "lost leader",
  "other deployment",
] as const;
export type Hazard = (typeof HAZARDS)[number];

export interface Row {
  /** As in the help. */
  readonly command: string;
  /** `HOME` is the host of the database, `OTHER` another one, and `FRONT` that of the site. */
  readonly args?: string;
  /** Commands that come first. `deploy` makes a release with a new version. */
  readonly after?: readonly string[];
  /** Whether its compose file has a new version. */
  readonly isNewVersion?: true;
  /** Whether another user's deployment undoes its work. */
  readonly isSuperseded?: true;
  /** It starts a version that has worked, so it ends before a late crash. */
  readonly isProven?: true;
  /** Nobody knows whether its site would have answered, so it only warns of a slow start. */
  readonly wasStopped?: true;
  /** What it says if the site answers with 500 afterwards. Null: no site had worked before. */
  readonly wayBack: RegExp | null;
}

/** Like Docker's client, some commands wait through a crash loop. */
const LIMIT = "--timeout 5m";
const UPDATE = { isSuperseded: true, wayBack: /swarmd service rollback shop_db/ } as const;
const SCALE = {
  args: `${LIMIT} shop_web=2`,
  isSuperseded: true,
  wayBack: /scale shop_web=1/,
} as const;
const ROLLBACK = {
  after: ["deploy"],
  isSuperseded: true,
  wayBack: /swarmd stack rollback shop/,
} as const;
const CONTENT = { isSuperseded: true, wayBack: /give the earlier content/ } as const;
const UNDO = { wayBack: /The data is restored.\nTo undo this: swarmd compose/ } as const;
const ACTIVATE = /swarmd node update --availability active/;

export const ROWS: readonly Row[] = [
  {
    command: "service create",
    args: `${LIMIT} --name extra extra:1`,
    isSuperseded: true,
    wayBack: null,
  },
  { command: "service update", args: `${LIMIT} --force shop_db`, ...UPDATE },
  { command: "service rollback", args: `${LIMIT} shop_db`, after: ["deploy"], ...UPDATE },
  { command: "service scale", ...SCALE },
  { command: "scale", ...SCALE },
  {
    command: "service rebalance",
    args: "--yes",
    after: [
      "node drain --yes --wait OTHER",
      "scale shop_web=3",
      "node update --availability active OTHER",
    ],
    wayBack: /The tasks have moved/,
  },
  { command: "secret update", args: `${LIMIT} password -`, ...CONTENT },
  { command: "config update", args: `${LIMIT} settings -`, ...CONTENT },
  {
    command: "stack deploy",
    args: `${LIMIT} --resolve-image never -c - shop`,
    after: ["stack deploy --take-over --detach=false --resolve-image never -c - shop"],
    isNewVersion: true,
    isSuperseded: true,
    wayBack: /swarmd stack rollback shop/,
  },
  { command: "stack rollback", args: "shop", ...ROLLBACK },
  {
    command: "compose up",
    isNewVersion: true,
    isSuperseded: true,
    wayBack: /The release of db has failed.*logs shop_db$/s,
  },
  {
    command: "compose up",
    args: "--force-recreate db",
    isSuperseded: true,
    wayBack: /shop has started, but/,
  },
  { command: "compose rollback", ...ROLLBACK },
  { command: "compose rollback", args: "--data --yes", after: ["deploy"], ...UNDO },
  { command: "compose restore", args: "--yes", after: ["compose backup"], ...UNDO },
  {
    command: "compose restart",
    args: "db",
    isProven: true,
    isSuperseded: true,
    wayBack: /are restarted/,
  },
  {
    command: "compose start",
    after: ["compose stop"],
    wasStopped: true,
    isProven: true,
    isSuperseded: true,
    wayBack: /shop stop/,
  },
  {
    command: "compose scale",
    args: "web=2",
    isProven: true,
    isSuperseded: true,
    wayBack: /scale web=1/,
  },
  { command: "volume move", args: "--yes shop_data OTHER", wayBack: /To move it back/ },
  {
    command: "volume use",
    args: "HOME/shop_data",
    after: ["volume move --yes shop_data OTHER"],
    wayBack: /swarmd volume use NODE/,
  },
  {
    command: "volume restore",
    args: "--yes shop_data",
    after: ["compose backup"],
    wayBack: /volume export \S+before\S+ \| swarmd volume import m\d\/shop_data$/,
  },
  { command: "node drain", args: "--yes --wait FRONT", wayBack: ACTIVATE },
  { command: "node drain", args: "--yes --wait --move-data HOME", wayBack: ACTIVATE },
  { command: "host reboot", args: `${LIMIT} HOME`, wayBack: /All reboots are done/ },
  { command: "host rm", args: "--yes FRONT", wayBack: ACTIVATE },
];

/**
 * The simulator has no archives, second cluster or swarm mode, and its visitor reaches no fork. These files
 * run the commands on real Engines.
 */
export const ONLY_IN_LAB: Readonly<Record<string, string>> = {
  "volume import": "test/e2e/outcomes.test.ts",
  "bucket restore": "test/e2e/bucket-drill.test.ts",
  "compose fork": "test/e2e/fork.test.ts",
  up: "test/e2e/from-swarm.test.ts",
};

/**
 * The commands without an outcome, by their parent. They start no task of a service, return the exit code
 * of their own container, or only record a wish and return at once, as Docker's commands do.
 */
export const WITHOUT_OUTCOME: Readonly<Record<string, string>> = {
  "":
    "ps logs exec cp forward stats run events top status ui upgrade init join join-token leave update " +
    "unlock unlock-key ca backup restore info version dial-stdio daemon debug completion help",
  swarm: "init join join-token leave update unlock unlock-key ca",
  compose:
    "down ps logs exec run stop pull build cp top stats history backup config version " +
    "create images kill ls port rm volumes wait",
  stack: "ls services ps rm config history",
  service: "rm ls ps inspect logs release",
  plan: "create update drain",
  cron: "ls run suspend resume",
  edge: "ls on off logs maintenance retry import",
  image: "ls prune push",
  volume: "ls rm moves cancel lift-gate backup export",
  secret: "ls create inspect rm",
  config: "ls create inspect rm",
  network: "ls create inspect rm connect disconnect leases release prune doctor rotate-keys",
  host: "ssh",
  node: "ls inspect ps update promote demote rm",
  notify: "add ls rm test",
  access: "add ls rm log",
  bucket: "set status backup check resume recovery-file unset",
};

export interface CellResult {
  readonly code: number | null;
  readonly output: string;
  /** What a visitor gets when the command ends. */
  readonly status: number;
}
