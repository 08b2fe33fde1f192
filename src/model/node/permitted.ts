declare const PERMIT: unique symbol;
/** The name of a volume that may lose its data. Only `mayDestroy` makes one, so no order bypasses it. */
export type Permitted = string & { readonly [PERMIT]: true };
