/**
 * A resource or privilege outside its own containers that a service uses, such as a secret, a host name or
 * a bind mount. Access control checks for each claim whether the user may deploy it.
 */
export interface Claim {
  readonly kind: ClaimKind;
  /**
   * For `power`, the setting as users write it, such as "privileged" or "port 22". Otherwise the
   * object's name.
   */
  readonly name: string;
}

export type ClaimKind =
  /** A privilege on the hosts, such as a bind mount or an added capability (host-power.ts). */
  | "power"
  /** A name at which the edge serves the service, with its path if it has one. */
  | "host name"
  /** An image that no registry has. */
  | "image"
  | "secret"
  /** As in the label `swarmd.host.users`: in a stack, the secret may lack the name of the stack. */
  | "secret of users"
  | "config"
  | "volume"
  | "service"
  /** As in the label `swarmd.after`: in a stack, the service may lack the name of the stack. */
  | "dependency"
  | "stack";
