/**
 * Calls the callback for every item, even if some calls throw. Otherwise one failure would leave
 * callers that wait on the remaining items hanging forever.
 *
 * @throws the first error, after all items have been processed
 */
export function forEachDeferringErrors<Item>(
  items: Iterable<Item>,
  callback: (item: Item) => void,
): void {
  const errors: unknown[] = [] // bounded by the items
  for (const item of items) {
    try {
      callback(item)
    } catch (error) {
      errors.push(error)
    }
  }
  if (errors.length > 0) throw errors[0]
}
