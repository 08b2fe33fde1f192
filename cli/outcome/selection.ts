/** The services of an operation. Without any field, all services of the cluster. */
export interface Selection {
  readonly stack?: string;
  /** Names or ids. */
  readonly services?: readonly string[];
}

export function isSelected(
  { services }: Selection,
  { id, name }: { readonly id: string; readonly name: string },
): boolean {
  return services === undefined || services.includes(id) || services.includes(name);
}
