// Copy this example's folder into a project that has next, react, react-dom and tutti, and run `npx next dev`.
// `curl -X PUT -d hello localhost:3000/note` then stores a note, which the page at localhost:3000 shows.
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

/** Next.js evaluates this module once for pages and once for routes, and again after each edit. */
export function shop() {
  globalThis.shop ??= join('shop', { receive: false }).then(async group => ({
    group,
    notes: await ReplicatedMap.open(group, 'notes'),
  }))
  return globalThis.shop
}
