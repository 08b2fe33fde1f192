import { SwarmError } from "../base/errors.ts";

/**
 * A program for Linux that only sleeps, for a container that must run without an image from a registry and
 * without files of its host. It is one endless loop, so it is written here as machine code.
 */

const PROCESSORS: Readonly<Record<string, { readonly machine: number; readonly code: string }>> = {
  amd64: {
    machine: 62,
    code: [
      "b822000000", // mov eax, 34 (pause)
      "0f05", // syscall
      "ebf7", // jmp to the start
    ].join(""),
  },
  arm64: {
    machine: 183,
    code: [
      "000080d2", // mov x0, 0 (no files)
      "010080d2", // mov x1, 0
      "020080d2", // mov x2, 0 (no time limit)
      "030080d2", // mov x3, 0
      "280980d2", // mov x8, 73 (ppoll)
      "010000d4", // svc 0
      "faffff17", // b to the start
    ].join(""),
  },
};

const LOAD_ADDRESS = 0x400000;
const FILE_HEADER_BYTES = 64;
const SEGMENT_HEADER_BYTES = 56;
const CODE_OFFSET = FILE_HEADER_BYTES + SEGMENT_HEADER_BYTES;

/** The program as an ELF file. `architecture` is the Engine's name for the processor. */
export function idleProgram(architecture: string): Buffer {
  const processor = PROCESSORS[architecture];
  if (processor === undefined)
    throw new SwarmError("unimplemented", `swarmd does not support the processor ${architecture}`);
  const file = Buffer.concat([Buffer.alloc(CODE_OFFSET), Buffer.from(processor.code, "hex")]);
  file.write("\x7fELF\x02\x01\x01", "latin1"); // 64 bits, little-endian, version 1
  file.writeUInt16LE(2, 16); // e_type: an executable
  file.writeUInt16LE(processor.machine, 18); // e_machine
  file.writeUInt32LE(1, 20); // e_version
  file.writeUInt32LE(LOAD_ADDRESS + CODE_OFFSET, 24); // e_entry
  file.writeUInt32LE(FILE_HEADER_BYTES, 32); // e_phoff
  file.writeUInt16LE(FILE_HEADER_BYTES, 52); // e_ehsize
  file.writeUInt16LE(SEGMENT_HEADER_BYTES, 54); // e_phentsize
  file.writeUInt16LE(1, 56); // e_phnum
  const segment = file.subarray(FILE_HEADER_BYTES);
  segment.writeUInt32LE(1, 0); // p_type: load the whole file
  segment.writeUInt32LE(5, 4); // p_flags: read and execute
  segment.writeUInt32LE(LOAD_ADDRESS, 16); // p_vaddr
  segment.writeUInt32LE(file.length, 32); // p_filesz
  segment.writeUInt32LE(file.length, 40); // p_memsz
  segment.writeUInt32LE(0x10000, 48); // p_align: the largest page size
  return file;
}
