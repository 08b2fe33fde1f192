import { MOUNT_PROPAGATION } from "../../../src/model/api/api-shapes.ts";
import { composeError } from "./errors.ts";
import type { ServiceVolume } from "./model.ts";

type Draft = { -readonly [K in keyof ServiceVolume]: ServiceVolume[K] };

const DRIVE = /^\p{L}$/u;

/** Reads [SOURCE:]TARGET[:OPTIONS]. Throws docker's error. */
export function parseVolume(spec: string): ServiceVolume {
  if (spec === "") throw composeError("invalid empty volume spec");
  if (spec.length <= 2) return { type: "volume", target: spec };
  const volume: Draft = {};
  const sections = sectionsOf(spec);
  sections.forEach((section, i) => {
    fill(volume, section, i === sections.length - 1, spec);
  });
  volume.type = typeOf(volume.source ?? "");
  return volume;
}

/** Splits the text at colons, except for the colon of a Windows drive. */
function sectionsOf(spec: string): string[] {
  const sections: string[] = [];
  let section = "";
  for (const char of spec) {
    if (char === ":" && !DRIVE.test(section)) {
      sections.push(section);
      section = "";
    } else section += char;
  }
  return [...sections, section];
}

function fill(volume: Draft, section: string, isLast: boolean, spec: string): void {
  if (section === "") {
    throw composeError(`invalid spec: ${spec}: empty section between colons`);
  }
  if (volume.source === undefined && isLast) volume.target = section;
  else if (volume.source === undefined) volume.source = section;
  else if (volume.target === undefined) volume.target = section;
  else if (!isLast) throw composeError(`invalid spec: ${spec}: too many colons`);
  else for (const option of section.split(",")) applyOption(volume, option);
}

/** Unknown options are ignored, as in docker. */
function applyOption(volume: Draft, option: string): void {
  if (option === "ro") volume.read_only = true;
  else if (option === "rw") volume.read_only = false;
  else if (option === "nocopy") volume.volume = { nocopy: true };
  else if (MOUNT_PROPAGATION.values.includes(option)) volume.bind = { propagation: option };
}

function typeOf(source: string): string {
  const isPath = /^[./~]/.test(source) || /^\\\\/.test(source) || /^\p{L}:/u.test(source);
  return isPath ? "bind" : "volume";
}
