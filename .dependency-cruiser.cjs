/** The architecture as rules: a rule that nothing enforces decays. See docs/architecture.md. */
const CORE = "^(src/.+|cli/(compose|compose-file|from-swarm|hosts|outcome))/core/";
const FOUNDATION = "^src/(base|model)/";
const COMPOSE_READER = "^cli/(compose-file|stack/requests)/";
const MANAGER = "raft|state|orchestrator|scheduler|allocator|dispatcher|control";
/** A feature may import those before it. */
const FEATURES = [
  "project-files",
  "volumes",
  "standby",
  "backups",
  "edge",
  "releases",
  "forks",
  "status",
];

module.exports = {
  forbidden: [
    {
      name: "core-is-pure",
      comment: "core/, base/ and model/ do no I/O: no Node module, no npm package.",
      severity: "error",
      from: { path: [CORE, FOUNDATION] },
      to: { dependencyTypes: ["core", "npm", "npm-dev", "npm-no-pkg", "npm-unknown"] },
    },
    {
      name: "core-stays-low",
      comment: "core/ sees base, model, other cores and the types of the API's answers only.",
      severity: "error",
      from: { path: CORE },
      to: { path: "^(src|cli)/", pathNot: [CORE, FOUNDATION, "^cli/types\\.ts$"] },
    },
    {
      name: "base-is-the-bottom",
      severity: "error",
      from: { path: "^src/base/" },
      to: { path: "^src/", pathNot: "^src/base/" },
    },
    {
      name: "model-above-base-only",
      severity: "error",
      from: { path: "^src/model/" },
      to: { path: "^src/", pathNot: FOUNDATION },
    },
    {
      name: "pki-without-network",
      comment: "Keys, certificates and tokens are formats; who asks whom for them stands above.",
      severity: "error",
      from: { path: "^src/pki/" },
      to: { path: "^src/", pathNot: [FOUNDATION, "^src/pki/"] },
    },
    {
      name: "rpc-below-its-users",
      severity: "error",
      from: { path: "^src/rpc/" },
      to: { path: "^src/", pathNot: [FOUNDATION, "^src/(pki|rpc)/"] },
    },
    {
      name: "planners-know-no-planner",
      comment:
        "Each part of the leader plans for itself; model/state/planner.ts is what they share.",
      severity: "error",
      from: { path: "^src/(scheduler|allocator)/" },
      to: { path: "^src/", pathNot: [FOUNDATION, "^src/(scheduler|allocator)/"] },
    },
    {
      name: "worker-knows-no-manager",
      comment: "An agent can be reasoned about, and attacked, without the managers' code.",
      severity: "error",
      from: { path: ["^src/worker/", "^src/features/[^/]+/host/"] },
      to: { path: `^src/(${MANAGER}|api|daemon)/` },
    },
    {
      name: "data-path-behind-its-interface",
      comment:
        "Other parts know overlay/data-path.ts; the daemon also builds its classes and the stand-in.",
      severity: "error",
      from: { path: "^src/", pathNot: "^src/(overlay|migrations/host)/" },
      to: {
        path: "^src/overlay/",
        pathNot: [
          "^src/overlay/(data-path|early-socket|host-probe|overlay)\\.ts$",
          "^src/overlay/stand-in/",
        ],
      },
    },
    {
      name: "manager-knows-no-worker",
      severity: "error",
      from: { path: `^src/(${MANAGER})/` },
      to: { path: "^src/(worker|api|daemon)/" },
    },
    {
      name: "only-the-wiring-runs-migrations",
      comment: "Today's code must not depend on what earlier releases have stored.",
      severity: "error",
      from: { path: "^(src|cli|ui)/", pathNot: "^src/(daemon|migrations)/" },
      to: { path: "^src/migrations/" },
    },
    {
      name: "row-migrations-are-pure",
      comment: "A step for rows is a function from the state to changes.",
      severity: "error",
      from: { path: "^src/migrations/rows/" },
      to: { pathNot: [FOUNDATION, "^src/migrations/rows/"] },
    },
    {
      name: "history-knows-no-control",
      severity: "error",
      from: { path: "^src/features/status/history/" },
      to: { path: "^src/control/" },
    },
    {
      name: "only-the-wiring-imports-features",
      comment:
        "Swarm mode can be read alone. What it needs of a feature is an interface of its own.",
      severity: "error",
      from: { path: "^(src|cli|ui)/", pathNot: "^src/(daemon|features)/" },
      to: { path: "^src/features/" },
    },
    ...FEATURES.map((feature, index) => ({
      name: `${feature}-imports-no-later-feature`,
      severity: "error",
      from: { path: `^src/features/${feature}/` },
      to: {
        path: "^src/features/",
        pathNot: `^src/features/(${FEATURES.slice(0, index + 1).join("|")})/`,
      },
    })),
    {
      name: "dockerode-with-deadlines",
      comment: "Clients come from DockerEngine, which ends each call. Others import only types.",
      severity: "error",
      from: { path: "^(src|cli)/", pathNot: "^src/engine/" },
      to: { path: "node_modules/dockerode/", dependencyTypesNot: ["type-only"] },
    },
    {
      name: "cron-expressions-in-one-place",
      severity: "error",
      from: { path: "^(src|cli)/", pathNot: "^src/orchestrator/due-times\\.ts$" },
      to: { path: "node_modules/croner" },
    },
    {
      name: "cli-is-a-client",
      comment:
        "The command line talks to the API; from src it takes pure helpers and types, and starts the daemon.",
      severity: "error",
      from: { path: "^cli/" },
      to: {
        path: "^src/",
        pathNot: [
          "^src/(base|model|system)/",
          "^src/state/feed/core/",
          "^src/daemon/(main|config|routes)\\.ts$",
          "^src/images/(content|archive-(index|writer)|tar-entries|core/archive-filter)\\.ts$",
          "^src/rpc/tunnel/stream\\.ts$",
          "^src/api/route\\.ts$",
        ],
      },
    },
    {
      name: "page-is-a-client",
      comment: "The page of `swarmd ui` runs in a browser: it takes pure code only.",
      severity: "error",
      from: { path: "^ui/" },
      to: {
        path: "^(src|cli)/",
        pathNot: [
          FOUNDATION,
          "^src/state/feed/core/",
          "^src/orchestrator/core/policy\\.ts$",
          "^cli/types\\.ts$",
          "^cli/own-request\\.ts$",
        ],
      },
    },
    {
      name: "clients-load-no-route",
      comment: "Commands and the page take only types from the routes.",
      severity: "error",
      from: { path: "^cli/own-request\\.ts$" },
      to: { dependencyTypesNot: ["type-only"] },
    },
    {
      name: "page-core-is-pure",
      comment:
        "ui/core/ turns the cluster into what is drawn; unit tests run it without a browser.",
      severity: "error",
      from: { path: "^ui/core/" },
      to: { path: "^(ui|node_modules)/", pathNot: "^ui/core/" },
    },
    {
      name: "compose-reader-stands-alone",
      comment: "Compose files become requests to the API, without the rest of the command line.",
      severity: "error",
      from: { path: COMPOSE_READER },
      to: { path: "^(src|cli)/", pathNot: [FOUNDATION, COMPOSE_READER] },
    },
    {
      name: "system-at-the-edge",
      comment: "Real clocks and randomness come in through the composition root.",
      severity: "error",
      from: { path: "^src/", pathNot: "^src/(system|daemon)/" },
      to: { path: "^src/system/", pathNot: "^src/system/(files|sockets)/" },
    },
    {
      name: "no-cycles",
      severity: "error",
      from: { path: "^(src|cli|ui)/" },
      to: { circular: true },
    },
    {
      name: "no-cycles-of-folders",
      comment: "Move what both need to a lower folder, or to the folder that contains both.",
      severity: "error",
      scope: "folder",
      from: { path: "^(src|cli|ui)/" },
      to: { circular: true },
    },
    {
      name: "src-not-to-test",
      severity: "error",
      from: { path: "^(src|cli)/" },
      to: { path: "^test/" },
    },
    {
      name: "front-door",
      comment: "Only the composition root builds the daemon's parts.",
      severity: "error",
      from: { path: "^src/", pathNot: "^src/daemon/" },
      to: { path: "^src/daemon/" },
    },
  ],
  options: {
    doNotFollow: { path: "node_modules" },
    exclude: { path: "^src/rpc/gen/" },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: "tsconfig.json" },
    enhancedResolveOptions: {
      extensions: [".ts", ".tsx", ".js", ".json"],
      exportsFields: ["exports"],
      conditionNames: ["import", "node"],
    },
  },
};
