/**
 * Measures the items one at a time in a random order, and returns the results in the order of the items. In a fixed
 * order, each item would always inherit the caches, the disk queue and the garbage of the same predecessor.
 */
export async function measureShuffled<Item, Result>(
  items: Iterable<Item>,
  measure: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const left = [...items].map((item, position) => ({ item, position }))
  const results: Result[] = []
  while (left.length > 0) {
    const [{ item, position }] = left.splice(Math.floor(Math.random() * left.length), 1)
    results[position] = await measure(item)
  }
  return results
}
