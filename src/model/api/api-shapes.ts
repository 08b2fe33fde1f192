import {
  BOOL,
  BYTES,
  DURATION,
  FILE_MODE,
  FLOAT32,
  INT,
  INT64,
  integer,
  list,
  named,
  oneOf,
  pointer,
  type Shape,
  STRING,
  STRING_MAP,
  STRINGS,
  shown,
  since,
  struct,
  type TypeOf,
  UINT32,
  UINT64,
  unused,
  usually,
  type Words,
} from "./shape.ts";

/**
 * The objects of Docker's API, each field described once (docker-api-v1.56.yaml; Go names of moby).
 * Durations are nanoseconds, memory is bytes, CPU is 10^-9 CPUs.
 *
 * The first argument of `struct`, `named` and `oneOf` is the type's name in Go, which errors quote. These
 * wrappers from shape.ts annotate a field:
 * - `since(44, …)`: it came with API version 1.44.
 * - `pointer`: zero differs from an absent field.
 * - `shown`: answers contain it even if it is zero.
 * - `usually(VALUE, …)`: this value means the same as an absent field.
 * - `unused`: it is checked, but has no effect.
 */

export const DRIVER = struct("swarm.Driver", { Name: STRING, Options: STRING_MAP });

export const MOUNT_TYPE = oneOf("mount.Type", [
  "bind",
  "volume",
  "tmpfs",
  "npipe",
  "cluster",
  "image",
]);

/** Accepted in upper or lower case, and stored as it was written. */
export const MOUNT_PROPAGATION: Shape<string> & Words = oneOf("mount.Propagation", [
  "rprivate",
  "private",
  "rshared",
  "shared",
  "rslave",
  "slave",
]);

export const MOUNT = struct("mount.Mount", {
  Type: MOUNT_TYPE,
  Source: STRING,
  Target: STRING,
  ReadOnly: BOOL,
  Consistency: named("mount.Consistency"),
  BindOptions: struct("mount.BindOptions", {
    Propagation: MOUNT_PROPAGATION,
    NonRecursive: BOOL,
    CreateMountpoint: BOOL,
    ReadOnlyNonRecursive: BOOL,
    ReadOnlyForceRecursive: BOOL,
  }),
  VolumeOptions: struct("mount.VolumeOptions", {
    NoCopy: BOOL,
    Labels: STRING_MAP,
    Subpath: STRING,
    DriverConfig: struct("mount.Driver", { Name: STRING, Options: STRING_MAP }),
  }),
  ImageOptions: struct("mount.ImageOptions", { Subpath: STRING }),
  TmpfsOptions: struct("mount.TmpfsOptions", {
    SizeBytes: INT64,
    Mode: FILE_MODE,
    Options: since(46, list(STRINGS)),
  }),
});

const HEALTH_CONFIG = struct("container.HealthConfig", {
  Test: STRINGS,
  Interval: DURATION,
  Timeout: DURATION,
  StartPeriod: DURATION,
  StartInterval: since(44, DURATION),
  Retries: INT,
});

export const PRIVILEGES = struct("swarm.Privileges", {
  CredentialSpec: struct("swarm.CredentialSpec", {
    Config: since(40, STRING),
    File: STRING,
    Registry: STRING,
  }),
  SELinuxContext: struct("swarm.SELinuxContext", {
    Disable: BOOL,
    User: STRING,
    Role: STRING,
    Type: STRING,
    Level: STRING,
  }),
  Seccomp: since(
    44,
    struct("swarm.SeccompOpts", { Mode: named("swarm.SeccompMode"), Profile: BYTES }),
  ),
  AppArmor: since(44, struct("swarm.AppArmorOpts", { Mode: named("swarm.AppArmorMode") })),
  NoNewPrivileges: since(44, shown(BOOL)),
});

const FILE_TARGET = {
  Name: STRING,
  UID: shown(STRING),
  GID: shown(STRING),
  Mode: shown(FILE_MODE),
};

const SECRET_REFERENCE = struct("swarm.SecretReference", {
  File: struct("swarm.SecretReferenceFileTarget", FILE_TARGET),
  SecretID: STRING,
  SecretName: STRING,
});

const CONFIG_REFERENCE = struct("swarm.ConfigReference", {
  File: struct("swarm.ConfigReferenceFileTarget", FILE_TARGET),
  Runtime: since(40, struct("swarm.ConfigReferenceRuntimeTarget", {})),
  ConfigID: STRING,
  ConfigName: STRING,
});

const ULIMIT = struct("units.Ulimit", {
  Name: STRING,
  Hard: shown(INT64),
  Soft: shown(INT64),
});

const CONTAINER_FIELDS = struct("swarm.ContainerSpec", {
  Image: STRING,
  Labels: STRING_MAP,
  Command: STRINGS,
  Args: STRINGS,
  Hostname: STRING,
  Env: STRINGS,
  Dir: STRING,
  User: STRING,
  Groups: STRINGS,
  Privileges: PRIVILEGES,
  Init: pointer(BOOL),
  StopSignal: STRING,
  TTY: BOOL,
  OpenStdin: BOOL,
  ReadOnly: BOOL,
  Mounts: list(MOUNT),
  StopGracePeriod: pointer(DURATION),
  Healthcheck: HEALTH_CONFIG,
  Hosts: STRINGS,
  DNSConfig: struct("swarm.DNSConfig", {
    Nameservers: STRINGS,
    Search: STRINGS,
    Options: STRINGS,
  }),
  Secrets: list(SECRET_REFERENCE, "[]*swarm.SecretReference"),
  Configs: list(CONFIG_REFERENCE, "[]*swarm.ConfigReference"),
  Isolation: usually("default", named("container.Isolation")),
  Sysctls: since(40, STRING_MAP),
  CapabilityAdd: since(41, STRINGS),
  CapabilityDrop: since(41, STRINGS),
  Ulimits: since(41, list(ULIMIT, "[]*units.Ulimit")),
  OomScoreAdj: since(46, INT64),
});

/** The spec with a field that only swarmd stores. Clients can neither send nor read it. */
export type ContainerSpec = TypeOf<typeof CONTAINER_FIELDS> & {
  /** Credentials for the image, as base64 of Docker's X-Registry-Auth. */
  readonly PullOptions?: { readonly RegistryAuth?: string };
};

export const CONTAINER_SPEC: Shape<ContainerSpec> = CONTAINER_FIELDS;

export const GENERIC_RESOURCE = struct("swarm.GenericResource", {
  NamedResourceSpec: struct("swarm.NamedGenericResource", { Kind: STRING, Value: STRING }),
  DiscreteResourceSpec: struct("swarm.DiscreteGenericResource", { Kind: STRING, Value: INT64 }),
});

const LIMITS = struct("swarm.Limit", {
  NanoCPUs: INT64,
  MemoryBytes: INT64,
  Pids: since(41, INT64),
});

const RESERVATIONS = struct("swarm.Resources", {
  NanoCPUs: INT64,
  MemoryBytes: INT64,
  GenericResources: list(GENERIC_RESOURCE),
});

const RESOURCES = struct("swarm.ResourceRequirements", {
  Limits: LIMITS,
  Reservations: RESERVATIONS,
  SwapBytes: since(52, pointer(INT64)),
  MemorySwappiness: since(52, pointer(INT64)),
});

export const PLACEMENT = struct("swarm.Placement", {
  Constraints: STRINGS,
  Preferences: list(
    struct("swarm.PlacementPreference", {
      Spread: struct("swarm.SpreadOver", { SpreadDescriptor: STRING }),
    }),
  ),
  MaxReplicas: since(40, UINT64),
  Platforms: list(struct("swarm.Platform", { Architecture: STRING, OS: STRING })),
});

export const NETWORK_ATTACHMENT = struct("swarm.NetworkAttachmentConfig", {
  Target: STRING,
  Aliases: STRINGS,
  DriverOpts: STRING_MAP,
});

/** For runtimes other than containers, which are refused. */
const PLUGIN_SPEC = struct("runtime.PluginSpec", {
  name: STRING,
  remote: STRING,
  privileges: list(
    struct("runtime.PluginPrivilege", { name: STRING, description: STRING, value: STRINGS }),
    "[]*runtime.PluginPrivilege",
  ),
  disabled: BOOL,
  env: STRINGS,
});

export const RESTART_CONDITION = oneOf("swarm.RestartPolicyCondition", [
  "none",
  "on-failure",
  "any",
]);

const RESTART_POLICY = struct("swarm.RestartPolicy", {
  Condition: RESTART_CONDITION,
  Delay: pointer(DURATION),
  MaxAttempts: pointer(UINT64),
  Window: pointer(DURATION),
});

export const TASK_SPEC = struct("swarm.TaskSpec", {
  ContainerSpec: CONTAINER_SPEC,
  PluginSpec: unused(PLUGIN_SPEC),
  NetworkAttachmentSpec: unused(struct("swarm.NetworkAttachmentSpec", { ContainerID: STRING })),
  Resources: RESOURCES,
  RestartPolicy: RESTART_POLICY,
  Placement: PLACEMENT,
  Networks: list(NETWORK_ATTACHMENT),
  LogDriver: DRIVER,
  ForceUpdate: shown(UINT64),
  Runtime: usually("container", named("swarm.RuntimeType")),
});

const MODE = struct("swarm.ServiceMode", {
  Replicated: struct("swarm.ReplicatedService", { Replicas: pointer(UINT64) }),
  Global: struct("swarm.GlobalService", {}),
  ReplicatedJob: since(
    41,
    struct("swarm.ReplicatedJob", {
      MaxConcurrent: pointer(UINT64),
      TotalCompletions: pointer(UINT64),
    }),
  ),
  GlobalJob: since(41, struct("swarm.GlobalJob", {})),
});

export const FAILURE_ACTION = oneOf("string", ["pause", "continue", "rollback"]);
export const UPDATE_ORDER = oneOf("string", ["start-first", "stop-first"]);

const UPDATE_CONFIG = struct("swarm.UpdateConfig", {
  Parallelism: shown(UINT64),
  Delay: DURATION,
  FailureAction: usually("pause", FAILURE_ACTION),
  Monitor: DURATION,
  MaxFailureRatio: shown(FLOAT32),
  Order: usually("stop-first", UPDATE_ORDER),
});

export const PORT_PROTOCOL = oneOf("swarm.PortConfigProtocol", ["tcp", "udp", "sctp"]);

export const PORT = struct("swarm.PortConfig", {
  Name: STRING,
  Protocol: PORT_PROTOCOL,
  TargetPort: UINT32,
  PublishedPort: UINT32,
  PublishMode: oneOf("swarm.PortConfigPublishMode", ["ingress", "host"]),
});

export const RESOLUTION_MODE = oneOf("swarm.ResolutionMode", ["vip", "dnsrr"]);

const ENDPOINT_SPEC = struct("swarm.EndpointSpec", {
  Mode: RESOLUTION_MODE,
  Ports: list(PORT),
});

export const SERVICE_SPEC_SHAPE = struct("swarm.ServiceSpec", {
  Name: STRING,
  Labels: STRING_MAP,
  TaskTemplate: TASK_SPEC,
  Mode: MODE,
  UpdateConfig: UPDATE_CONFIG,
  RollbackConfig: UPDATE_CONFIG,
  /** Deprecated in Docker's API in favour of TaskTemplate.Networks; accepted, merged on create. */
  Networks: list(NETWORK_ATTACHMENT),
  EndpointSpec: ENDPOINT_SPEC,
});

export const NODE_SPEC_SHAPE = struct("swarm.NodeSpec", {
  Name: STRING,
  Labels: STRING_MAP,
  Role: named("swarm.NodeRole"),
  Availability: named("swarm.NodeAvailability"),
});

export const SECRET_SPEC_SHAPE = struct("swarm.SecretSpec", {
  Name: STRING,
  Labels: STRING_MAP,
  Data: BYTES,
  Driver: DRIVER,
  Templating: DRIVER,
});

export const CONFIG_SPEC_SHAPE = struct("swarm.ConfigSpec", {
  Name: STRING,
  Labels: STRING_MAP,
  Data: BYTES,
  Templating: DRIVER,
});

const INT32_MAX = 2 ** 31 - 1;
const TICKS = integer("int", -INT32_MAX, INT32_MAX);

export const CA_CONFIG = struct("swarm.CAConfig", {
  NodeCertExpiry: DURATION,
  ExternalCAs: list(
    struct("swarm.ExternalCA", {
      Protocol: named("swarm.ExternalCAProtocol"),
      URL: STRING,
      Options: STRING_MAP,
      CACert: STRING,
    }),
    "[]*swarm.ExternalCA",
  ),
  SigningCACert: STRING,
  SigningCAKey: STRING,
  ForceRotate: UINT64,
});

export const TASK_DEFAULTS = struct("swarm.TaskDefaults", { LogDriver: DRIVER });

export const SWARM_SPEC_SHAPE = struct("swarm.Spec", {
  Name: STRING,
  Labels: STRING_MAP,
  Orchestration: struct("swarm.OrchestrationConfig", { TaskHistoryRetentionLimit: INT64 }),
  Raft: struct("swarm.RaftConfig", {
    SnapshotInterval: UINT64,
    KeepOldSnapshots: UINT64,
    LogEntriesForSlowFollowers: UINT64,
    ElectionTick: TICKS,
    HeartbeatTick: TICKS,
  }),
  Dispatcher: struct("swarm.DispatcherConfig", { HeartbeatPeriod: DURATION }),
  CAConfig: CA_CONFIG,
  TaskDefaults: TASK_DEFAULTS,
  EncryptionConfig: struct("swarm.EncryptionConfig", { AutoLockManagers: BOOL }),
});

export const NETWORK_SPEC_SHAPE = struct("types.NetworkCreateRequest", {
  Name: STRING,
  CheckDuplicate: BOOL,
  Driver: STRING,
  Scope: STRING,
  EnableIPv4: BOOL,
  EnableIPv6: BOOL,
  IPAM: struct("network.IPAM", {
    Driver: STRING,
    Options: STRING_MAP,
    Config: list(
      struct("network.IPAMConfig", {
        Subnet: STRING,
        IPRange: STRING,
        Gateway: STRING,
        AuxiliaryAddresses: STRING_MAP,
      }),
    ),
  }),
  Internal: BOOL,
  Attachable: BOOL,
  Ingress: BOOL,
  ConfigOnly: BOOL,
  ConfigFrom: struct("network.ConfigReference", { Network: STRING }),
  Options: STRING_MAP,
  Labels: STRING_MAP,
});
