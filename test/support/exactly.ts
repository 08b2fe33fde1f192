/**
 * A pattern for `t.match`: a list with these items, and no others. With a plain array,
 * tap compares only the beginning of the list, so `[]` accepts every list.
 */
export function exactly(items: readonly unknown[]): object {
  // The empty place after the last item makes a failure show the first extra one.
  return { ...items, [items.length]: undefined, length: items.length };
}
