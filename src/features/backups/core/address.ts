import { refusal } from "../../../model/api/validate-errors.ts";
import type { BucketAccess } from "../../../model/state/bucket-rows.ts";

/** Validates the addresses and credentials for restic. It runs as root, so no other variables are allowed. */

const S3_KEYS = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
const S3_VARIABLES = [...S3_KEYS, "AWS_SESSION_TOKEN", "AWS_DEFAULT_REGION"];

const S3 = /^s3:(?:https?:\/\/)?[\w.:[\]-]+(?:\/[\w.=+-]+)+$/;
const SFTP = /^sftp:(?:\/\/)?(?:\w[\w.-]*@)?[\w[][\w.:[\]-]*[:/][\w./=+-]+$/;
/** A port in the short form, which restic would mistake for the first directory of the path. */
const SFTP_WITH_PORT = /^sftp:[^/:]+:\d+[:/]/;
const FOLDER = /^(?:\/[\w.=+@-]+)+$/;
const LENGTH_MAX = 4_096;
const PASSWORD = /^[\w-]{32,256}$/;

/** Throws invalid_argument unless the access is valid. The messages quote nothing that may be secret. */
export function checkAccess({ address, credentials, password }: BucketAccess): void {
  if (address.length > LENGTH_MAX || ![S3, SFTP, FOLDER].some(form => form.test(address))) {
    throw refusal(
      "invalid bucket address: use s3:https://HOST/BUCKET, sftp:USER@HOST:PATH or the absolute " +
        "path of a directory, without a password in it",
    );
  }
  if (SFTP_WITH_PORT.test(address)) {
    throw refusal(
      "invalid bucket address: with a port, use sftp://USER@HOST:PORT/PATH for a path below the " +
        "user's home, or sftp://USER@HOST:PORT//PATH for an absolute one",
    );
  }
  if (!PASSWORD.test(password)) {
    throw refusal("invalid password: use 32 to 256 letters, digits, hyphens or underscores");
  }
  const isS3 = S3.test(address);
  for (const [name, value] of Object.entries(credentials)) {
    if (!isS3) throw refusal("only S3 takes credentials: sftp uses root's ssh key on each host");
    if (!S3_VARIABLES.includes(name)) {
      throw refusal(`the credentials may only have the variables ${S3_VARIABLES.join(", ")}`);
    }
    if (value.length > LENGTH_MAX || !/^[!-&(-~]+$/.test(value)) {
      throw refusal(`invalid value of ${name}: it must not be empty, or have spaces or quotes`);
    }
  }
  // Without keys, restic would ask the metadata service of the host's provider.
  if (isS3 && S3_KEYS.some(name => credentials[name] === undefined)) {
    throw refusal(`S3 needs credentials: add --credentials-file with ${S3_KEYS.join(" and ")}`);
  }
}

/** Replaces the secrets among the credentials in a message. */
export function withoutKeys(text: string, credentials: BucketAccess["credentials"]): string {
  const { AWS_DEFAULT_REGION: _, ...keys } = credentials;
  return Object.values(keys).reduce((rest, key) => rest.replaceAll(key, "***"), text);
}

export interface S3Place {
  readonly isSecure: boolean;
  /** With its port, if it has one. */
  readonly host: string;
  readonly bucket: string;
  /** Empty, or a path that ends with a slash. */
  readonly prefix: string;
}

/** Reads a valid address as restic does. */
export function s3PlaceOf(address: string): S3Place {
  const [host = "", bucket = "", ...rest] = address.replace(/^s3:(?:https?:\/\/)?/, "").split("/");
  const prefix = rest.map(part => `${part}/`).join("");
  return { isSecure: !address.startsWith("s3:http://"), host, bucket, prefix };
}

export interface SftpPlace {
  /** `USER@HOST`, or `HOST`. */
  readonly login: string;
  /** Empty if the address has no port, so that ssh's settings decide. */
  readonly port: string;
  /** Below the user's home, unless it is absolute. */
  readonly path: string;
}

/** Reads a valid address as restic does. */
export function sftpPlaceOf(address: string): SftpPlace {
  const url = /^sftp:\/\/(.+?)(?::(\d+))?\/(.*)$/.exec(address);
  const [, login = "", port = "", path = ""] = url ?? /^sftp:([^:]*)():(.*)$/.exec(address) ?? [];
  return { login, port, path };
}
