import * as fc from "fast-check";

/**
 * Generates compose files as people write them: short and long forms, scalars that YAML reads in
 * surprising ways, variables, anchors, and keys of all parts of a service. Some are invalid. There are no
 * forms of `docker compose` that `docker stack` refuses.
 */
/** The value has quotes, because braces have another meaning in a mapping on one line. */
function variable(expression: string, before = ""): string {
  return `'${before}\${${expression}}'`;
}

const usual = fc.constantFrom(
  ...["a", "b c", "''", "'1'", '"x\\ty"', "1", "0", "-3", "0400", "0o17", "0x1F", "1_000", "1.50"],
  ...["1e3", "yes", "off", "null", "~", "12345678901234567", "$$HOME", "'it''s'", '"\\u00e9"', "é"],
  ...["10:30", "60:30:1", ".5", "+1", "1.", "0b11", "=", "a#b", "9223372036854775807", "1.0", "-0"],
  ...[variable("SET"), variable("SET:-d"), variable("NONE-d"), variable("EMPTY:-d"), "a:b"],
);
const odd = fc.constantFrom("a: b", "- a", "#x", "a #b", "|x", "@a", variable("SET"), "");
const scalar = fc.oneof({ weight: 40, arbitrary: usual }, { weight: 1, arbitrary: odd });
const text = fc.constantFrom(
  "a",
  "'1'",
  '"b c"',
  "a-b.c",
  "'yes'",
  "$$x",
  variable("SET:-d"),
  "1:1",
);
const truth = fc.constantFrom("true", "false", "True", variable("NONE:-yes"));
const word = fc.constantFrom("a", "b1", "c-d", "e_f", "G", "a100", "a11", "a01");
const duration = fc.constantFrom("10s", "1m30s", "1h", "500ms", "0s", "5", "1.5s", "90s");
const size = fc.constantFrom("64M", "'1.5g'", "'1024'", "'100'", "10kb", "'0'");
const port = fc.constantFrom(
  ...["80", "'8080:80'", "'53:53/udp'", "'8000-8002:80-82'", "'127.0.0.1:81:81'", "'90-91'"],
  ...["{target: 80}", "{target: 80, published: 81, mode: host}", "{target: 1, protocol: udp}"],
);
const volume = fc.constantFrom(
  ...["'data:/d'", "'/h:/d:ro'", "./x:/d", "/only", "'data:/d:z,nocopy'", "~/x:/d", "'a:/b:rw'"],
  ...["{type: tmpfs, target: /t, tmpfs: {size: 100}}", "{type: bind, source: /a, target: /b}"],
  ...[
    "{type: volume, source: data, target: /v, volume: {nocopy: true}}",
    "{type: volume, target: /v}",
  ],
);

function list(item: fc.Arbitrary<string>): fc.Arbitrary<string> {
  return fc.uniqueArray(item, { maxLength: 3 }).map(items => `[${items.join(", ")}]`);
}

function mapping(value: fc.Arbitrary<string>): fc.Arbitrary<string> {
  const pairs = fc.uniqueArray(fc.tuple(word, value), { selector: ([key]) => key, maxLength: 3 });
  return pairs.map(all => `{${all.map(([key, one]) => `${key}: ${one}`).join(", ")}}`);
}

/** The number of absent keys for each present one, so that most files are valid. */
const LEFT_OUT = 4;

/** Returns a mapping with some of the keys. */
function some(keys: Readonly<Record<string, fc.Arbitrary<string>>>): fc.Arbitrary<string> {
  const entries = Object.entries(keys).map(([key, value]) =>
    fc.oneof(
      { weight: LEFT_OUT, arbitrary: fc.constant("") },
      { weight: 1, arbitrary: value.map(text => `${key}: ${text}`) },
    ),
  );
  return fc.tuple(...entries).map(all => `{${all.filter(text => text !== "").join(", ")}}`);
}

const pairs = fc.oneof(mapping(scalar), list(fc.constantFrom("A=1", "B", "C=", "'D=x=y'", "E=2")));
const command = fc.constantFrom(
  ...["sh -c 'a b'", "[a, 'b c']", "'echo \"x y\"'", "''", "[]", "'a\\ b'"],
);
const updateConfig = some({
  parallelism: fc.constantFrom("0", "2"),
  delay: duration,
  order: fc.constantFrom("start-first", "stop-first"),
  max_failure_ratio: fc.constantFrom("0.1", "1", "0.333"),
});
const deploy = some({
  mode: fc.constantFrom("replicated", "global"),
  replicas: fc.constantFrom("0", "3"),
  labels: pairs,
  update_config: updateConfig,
  rollback_config: updateConfig,
  resources: some({
    limits: some({
      cpus: fc.constantFrom("'0.5'", "'1'"),
      memory: size,
      pids: fc.constantFrom("0", "5"),
    }),
    reservations: some({ memory: size }),
  }),
  restart_policy: some({
    condition: word,
    delay: duration,
    max_attempts: fc.constantFrom("0", "3"),
  }),
  placement: some({
    constraints: list(fc.constant("node.role==worker")),
    preferences: fc.constant("[{spread: node.labels.x}]"),
    max_replicas_per_node: fc.constantFrom("1", "0"),
  }),
});

const service = some({
  image: fc.constantFrom("a", "b:1", variable("TAG:-2", "c/d:")),
  command,
  entrypoint: command,
  environment: pairs,
  labels: pairs,
  ports: list(port),
  volumes: list(volume),
  deploy,
  healthcheck: some({
    test: command,
    interval: duration,
    retries: fc.constantFrom("0", "3", "1.5"),
    disable: truth,
  }),
  logging: some({ driver: word, options: mapping(scalar) }),
  networks: fc.oneof(list(word), mapping(fc.constantFrom("null", "{aliases: [x]}"))),
  extra_hosts: list(fc.constantFrom("'a:1.2.3.4'", "b=::1", "'c:[::1]'")),
  dns: fc.constantFrom("1.1.1.1", "[1.1.1.1, 8.8.8.8]"),
  tmpfs: fc.constantFrom("/t", "[/t, '/u:size=1m']"),
  depends_on: list(word),
  ulimits: fc.constantFrom("{nofile: 10}", "{nofile: {soft: 1, hard: 2}}"),
  stop_grace_period: duration,
  sysctls: pairs,
  user: text,
  hostname: text,
  init: fc.constantFrom("true", "False"),
  read_only: truth,
  "x-own": scalar,
});

const common = fc
  .tuple(pairs, deploy)
  .map(([environment, settings]) =>
    ["x-common: &common", `  environment: ${environment}`, `  deploy: ${settings}`].join("\n"),
  );

/** The text of a file with one to three services. The last one uses an anchor. */
export const composeText: fc.Arbitrary<string> = fc
  .tuple(
    fc.constantFrom(
      "",
      "version: '3.8'\n",
      "version: '3.4'\n",
      "version: '3'\n",
      "version: '3.13'\n",
    ),
    common,
    fc.uniqueArray(fc.tuple(word, service), {
      selector: ([name]) => name,
      minLength: 1,
      maxLength: 2,
    }),
    fc.boolean(),
  )
  .map(([version, shared, services, merges]) => {
    const lines = services.map(([name, text]) => `  ${name}: ${text}`);
    if (merges) lines.push("  z:", "    <<: *common", "    image: z");
    return `${version}${merges ? `${shared}\n` : ""}services:\n${lines.join("\n")}\n`;
  });

export const COMPOSE_ENVIRONMENT = { SET: "s t", EMPTY: "", HOME: "/home/me" } as const;
