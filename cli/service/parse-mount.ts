import { keyValue } from "../../src/base/text.ts";
import { MOUNT_TYPE } from "../../src/model/api/api-shapes.ts";
import type { Mount } from "../../src/model/api/service-spec.ts";
import { csvPairs } from "../../src/model/text/csv-pairs.ts";
import { type Mutable, parseBytes, parseFileMode, usage } from "./parse.ts";

type MountDraft = {
  mount: Mutable<Mount>;
  bind: Mutable<NonNullable<Mount["BindOptions"]>>;
  volume: Mutable<NonNullable<Mount["VolumeOptions"]>>;
  image: Mutable<NonNullable<Mount["ImageOptions"]>>;
  tmpfs: Mutable<NonNullable<Mount["TmpfsOptions"]>>;
  labels: Record<string, string>;
  options: Record<string, string>;
};

/** Whether the container sees mounts inside the bind-mounted folder, and may write to them. */
const RECURSION: ReadonlyMap<string, NonNullable<Mount["BindOptions"]>> = new Map([
  ["enabled", {}],
  ["disabled", { NonRecursive: true }],
  ["writable", { ReadOnlyNonRecursive: true }],
  ["readonly", { ReadOnlyForceRecursive: true }],
]);

function mountFields(
  flag: string,
  text: string,
): Readonly<Record<string, (draft: MountDraft, value: string) => void>> {
  return {
    type: ({ mount }, value) => {
      const known = MOUNT_TYPE.values.find(type => type === value.toLowerCase());
      if (known === undefined) throw usage(flag, text, `invalid mount type '${value}'`);
      mount.Type = known;
    },
    source: ({ mount }, value) => {
      mount.Source = value;
    },
    target: ({ mount }, value) => {
      mount.Target = value;
    },
    readonly: ({ mount }, value) => {
      mount.ReadOnly = bool(flag, text, value);
    },
    consistency: ({ mount }, value) => {
      mount.Consistency = value;
    },
    "bind-propagation": ({ bind }, value) => {
      bind.Propagation = value;
    },
    "bind-nonrecursive": ({ bind }, value) => {
      bind.NonRecursive = bool(flag, text, value);
    },
    "bind-recursive": ({ bind }, value) => {
      const set = RECURSION.get(value);
      if (set === undefined) {
        const known = [...RECURSION.keys()].join(", ");
        throw usage(flag, text, `invalid value for bind-recursive: '${value}' (${known})`);
      }
      Object.assign(bind, set);
    },
    "bind-create-src": ({ bind }, value) => {
      bind.CreateMountpoint = bool(flag, text, value);
    },
    "volume-nocopy": ({ volume }, value) => {
      volume.NoCopy = bool(flag, text, value);
    },
    "volume-subpath": ({ volume }, value) => {
      volume.Subpath = value;
    },
    "volume-driver": ({ volume }, value) => {
      volume.DriverConfig = { ...volume.DriverConfig, Name: value };
    },
    "volume-label": ({ labels }, value) => {
      const [key, label] = keyValue(value);
      labels[key] = label;
    },
    "volume-opt": ({ options }, value) => {
      const [key, option] = keyValue(value);
      options[key] = option;
    },
    "image-subpath": ({ image }, value) => {
      image.Subpath = value;
    },
    "tmpfs-size": ({ tmpfs }, value) => {
      tmpfs.SizeBytes = parseBytes(flag, value);
    },
    "tmpfs-mode": ({ tmpfs }, value) => {
      tmpfs.Mode = parseFileMode(flag, text, value);
    },
  };
}

const MOUNT_ALIASES: Readonly<Record<string, string>> = {
  src: "source",
  dst: "target",
  destination: "target",
  ro: "readonly",
};

/** `type=volume,source=data,target=/data,…`. */
export function parseMount(flag: string, text: string): Mutable<Mount> {
  const draft: MountDraft = {
    mount: { Type: "volume" },
    bind: {},
    volume: {},
    image: {},
    tmpfs: {},
    labels: {},
    options: {},
  };
  const fields = mountFields(flag, text);
  for (const [name, value] of csvPairs(text)) {
    const key = MOUNT_ALIASES[name.toLowerCase()] ?? name.toLowerCase();
    const set = fields[key];
    if (set === undefined)
      throw usage(flag, text, `unexpected key '${name}' in '${name}=${value}'`);
    set(draft, value);
  }
  if (draft.mount.Target === undefined) throw usage(flag, text, "target is required");
  const { mount, bind, volume, image, tmpfs, labels, options } = draft;
  if (Object.keys(labels).length > 0) volume.Labels = labels;
  if (Object.keys(options).length > 0) {
    volume.DriverConfig = { ...volume.DriverConfig, Options: options };
  }
  if (Object.keys(bind).length > 0) mount.BindOptions = bind;
  if (Object.keys(volume).length > 0) mount.VolumeOptions = volume;
  if (Object.keys(image).length > 0) mount.ImageOptions = image;
  if (Object.keys(tmpfs).length > 0) mount.TmpfsOptions = tmpfs;
  return mount;
}

function bool(flag: string, whole: string, value: string): boolean {
  if (["", "true", "1"].includes(value)) return true;
  if (["false", "0"].includes(value)) return false;
  throw usage(flag, whole, `invalid value '${value}': must be true or false`);
}
