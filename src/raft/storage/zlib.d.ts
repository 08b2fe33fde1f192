/** Node.js has `crc32c` since 26.14, but its published types lack it. */
declare module "node:zlib" {
  /** CRC32C (Castagnoli, RFC 3720 B.4). `value` is the checksum of the bytes before `data`. */
  function crc32c(data: NodeJS.ArrayBufferView, value?: number): number;
}
