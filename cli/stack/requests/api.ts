import type { ApiObject } from "../../compose-file/core/api-object.ts";

export type Query = Readonly<Record<string, string | number>>;

/** The requests to the Docker API that a deployment needs. Errors have the daemon's text. */
export interface StackApi {
  get(path: string, query?: Query): Promise<unknown>;
  /** Null if the object does not exist. */
  find(path: string, headers?: Readonly<Record<string, string>>): Promise<unknown>;
  post(
    path: string,
    body: ApiObject,
    query?: Query,
    headers?: Readonly<Record<string, string>>,
  ): Promise<unknown>;
  remove(path: string): Promise<unknown>;
}
