import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { cacheMount } from "./core/undo-actions.ts";

const SHOP = join(import.meta.dirname, "shop");

export const DATABASES = ["db", "database"] as const;
/** Further mounts of the service `notes`. The last one needs Docker Engine 26. */
export const MOUNTS = [
  "./web:/web:ro",
  "./uploads:/public:ro",
  "./uploads/files:/uploads/files",
] as const;

export interface Edits {
  /** Its first word says how the release behaves: see `shop/web/start`. */
  readonly version: string;
  readonly database: string;
  readonly mount: string;
  readonly cache: string;
  readonly token: string;
  /** The label `swarmd.data` of the database. */
  readonly data: string;
}

/** One user's copy of the project. Nobody merges, so each deployment undoes the other user's edits. */
export class Checkout {
  readonly dir: string;
  edits: Edits = {
    version: "",
    database: DATABASES[0],
    mount: MOUNTS[0],
    cache: "tmpfs",
    token: "first",
    data: "keep",
  };

  private constructor(dir: string) {
    this.dir = dir;
  }

  static async create(dir: string, data: string): Promise<Checkout> {
    await cp(SHOP, dir, { recursive: true });
    const checkout = new Checkout(dir);
    await checkout.edit({ version: "good-0", data });
    return checkout;
  }

  async edit(edits: Partial<Edits>): Promise<void> {
    this.edits = { ...this.edits, ...edits };
    const file = await readFile(join(SHOP, "compose.yaml"), "utf8");
    await this.write(
      "compose.yaml",
      file
        .replace('"@cache@"', cacheMount(this.edits.cache))
        .replace(/@(\w+)@/g, (_, name: keyof Edits) => this.edits[name]),
    );
    await this.write("token", this.edits.token);
  }

  write(path: string, text: string): Promise<void> {
    return writeFile(join(this.dir, path), text);
  }
}
