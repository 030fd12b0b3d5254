/**
 * Calls the callback for every item, even if some calls throw. Otherwise one failure would leave
 * callers that wait on the remaining items hanging forever.
 *
 * @throws the first error, after all items have been processed
 */
export function forAll<Item>(items: Iterable<Item>, act: (item: Item) => void): void {
  const thrown: unknown[] = [] // bounded by the items
  for (const item of items) {
    try {
      act(item)
    } catch (error) {
      thrown.push(error)
    }
  }
  if (thrown.length > 0) throw thrown[0]
}
