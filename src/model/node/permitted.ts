declare const PERMIT: unique symbol;
/**
 * The name of a volume whose data may be overwritten or removed. Only `mayDestroy` returns this type, so
 * the compiler ensures that each destructive job has passed that check.
 */
export type Permitted = string & { readonly [PERMIT]: true };
