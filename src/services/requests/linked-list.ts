/** An entry of a `LinkedList`, which keeps its neighbours here. */
export interface Linked<Entry> {
  older: Entry | undefined
  newer: Entry | undefined
}

/** A queue from which any entry can be removed in constant time. */
export class LinkedList<Entry extends Linked<Entry>> {
  oldest: Entry | undefined
  newest: Entry | undefined

  add(entry: Entry): void {
    entry.older = this.newest
    if (this.newest === undefined) this.oldest = entry
    else this.newest.newer = entry
    this.newest = entry
  }

  delete(entry: Entry): void {
    const { older, newer } = entry
    if (older === undefined) this.oldest = newer
    else older.newer = newer
    if (newer === undefined) this.newest = older
    else newer.older = older
    entry.older = entry.newer = undefined
  }

  /** The entries from the oldest on, up to the first one that fails the test. */
  listWhile(isListed: (entry: Entry) => boolean = () => true): Entry[] {
    const entries = []
    for (let each = this.oldest; each !== undefined && isListed(each); each = each.newer) entries.push(each)
    return entries
  }
}
