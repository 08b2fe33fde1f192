import { createCipheriv, createHash, scryptSync } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The format is that of restic's design document: AES-256-CTR and Poly1305-AES, with keys from scrypt. */

const PRIME = 2n ** 130n - 5n;
const CLAMP = 0x0ffffffc0ffffffc0ffffffc0fffffffn;
const BLOCK = 16;

const numberOf = (bytes: Buffer): bigint =>
  BigInt(`0x0${Buffer.from(bytes).reverse().toString("hex")}`);

function macOf(key: Buffer, nonce: Buffer, message: Buffer): Buffer {
  const r = numberOf(key.subarray(BLOCK)) & CLAMP;
  let sum = 0n;
  for (let at = 0; at < message.length; at += BLOCK) {
    const block = Buffer.concat([message.subarray(at, at + BLOCK), Buffer.of(1)]);
    sum = ((sum + numberOf(block)) * r) % PRIME;
  }
  const pad = createCipheriv("aes-128-ecb", key.subarray(0, BLOCK), null).update(nonce);
  const mac = BigInt.asUintN(128, sum + numberOf(pad));
  return Buffer.from(mac.toString(16).padStart(2 * BLOCK, "0"), "hex").reverse();
}

/** Lets restic open the repository in this directory at once. It spends half a second on each password. */
export function weakenKey(dir: string, password: string): void {
  const [name = ""] = readdirSync(join(dir, "keys"));
  const file = JSON.parse(readFileSync(join(dir, "keys", name), "utf8"));
  const data = Buffer.from(file.data, "base64");
  const nonce = data.subarray(0, BLOCK);
  const derive = ({ N, r, p }: { N: number; r: number; p: number }): Buffer =>
    scryptSync(password, Buffer.from(file.salt, "base64"), 64, { N, r, p, maxmem: 2 ** 28 });
  const crypt = (key: Buffer, text: Buffer): Buffer =>
    createCipheriv("aes-256-ctr", key.subarray(0, 32), nonce).update(text);
  const weak = { N: 2, r: 1, p: 1 };
  const key = derive(weak);
  const sealed = crypt(key, crypt(derive(file), data.subarray(BLOCK, -BLOCK)));
  const all = Buffer.concat([nonce, sealed, macOf(key.subarray(32), nonce, sealed)]);
  const text = JSON.stringify({ ...file, ...weak, data: all.toString("base64") });
  rmSync(join(dir, "keys", name));
  writeFileSync(join(dir, "keys", createHash("sha256").update(text).digest("hex")), text);
}
