/** This part of node-forge alone saves memory on all nodes. Its types come with the whole. */
declare module "node-forge/lib/asn1.js" {
  import type { asn1 } from "node-forge";

  /** The published types lack the options of `fromDer`. */
  const part: typeof asn1 & {
    fromDer(bytes: string, options: { readonly decodeBitStrings: boolean }): asn1.Asn1;
  };
  export = part;
}
